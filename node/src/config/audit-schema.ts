/** The settings of the audit log. */
import Type from "typebox";
import { bytes, gibibyte, mebibyte, number, oneOf, section, text } from "./fields.ts";

export const auditSchema = section({
  file: text(
    "File of the audit log, one for each node. `-`: standard output. Empty: no audit log.",
    { default: "" },
  ),
  fileBytesMax: bytes("Size at which the file is rotated.", {
    min: mebibyte,
    max: 64 * gibibyte,
    default: 100 * mebibyte,
  }),
  filesMax: number("Maximum number of files, including the current one.", {
    min: 2,
    max: 10_000,
    default: 10,
    unit: "count",
  }),
  whenFull: oneOf(
    "What happens when the log can't be written. `drop`: entries that find no room in memory " +
      "are left out, and the log says how many. `block`: writes and everything else that has " +
      "to be recorded are OVERLOADED.",
    { values: ["block", "drop"], default: "drop" },
  ),
  readPrefixes: Type.Array(Type.String({ maxLength: 4096 }), {
    description:
      "Prefixes of keys whose reads are recorded. As JSON in the environment and in a flag.",
    maxItems: 64,
    default: [],
    unit: "",
    reloads: false,
  }),
});
