/**
 * Simulated future releases, made by editing the source. The next one raises the feature version,
 * writes its local files in new formats at once, and writes new command formats only once the
 * cluster has that feature version. The others break this rule, to show what it prevents.
 */
import { FEATURE_VERSION } from "../../../node/src/kv/index.ts";
import type { Edit } from "../mutants/mutant.test-kit.ts";

const SETTINGS = "kv/cluster-settings.ts";
const COMMAND = "kv/codec/command.ts";
const REPLICA = "replica/replica.ts";
const RECORD = "kv/codec/record.ts";
const SEGMENT = "storage/log/segment-header.ts";
const MEMBER = "storage/data-dir/member-files.ts";

/** The feature version of the next release. */
export const NEXT_VERSION: number = FEATURE_VERSION + 1;

/** Edits that add the next version's command format, which ends with one more byte. */
const knowsNextCommands: readonly Edit[] = [
  {
    file: SETTINGS,
    find: `export const FEATURE_VERSION = ${FEATURE_VERSION};`,
    replace: `export const FEATURE_VERSION = ${NEXT_VERSION};`,
  },
  {
    file: COMMAND,
    find: "  const command = commandFormat.read(reader);\n",
    replace:
      "  const command = commandFormat.read(reader);\n" +
      `  if (data[0] === ${NEXT_VERSION}) reader.u8();\n`,
  },
  {
    file: COMMAND,
    find: "writer.u8(neededFeatureVersion(command))",
    replace: "writer.u8(header.featureVersion)",
  },
  {
    file: COMMAND,
    find: "  commandFormat.write(writer, command);\n  return writer.finish();",
    replace:
      "  commandFormat.write(writer, command);\n" +
      `  if (header.featureVersion === ${NEXT_VERSION}) writer.u8(0x55);\n` +
      "  return writer.finish();",
  },
];

function writesCommands(featureVersion: string): Edit {
  return {
    file: REPLICA,
    find: "encodeCommand({ origin: options.origin, sequence, timestampMs: 0 }, command)",
    replace:
      "encodeCommand({ origin: options.origin, sequence, timestampMs: 0, " +
      `featureVersion: ${featureVersion} }, command)`,
  };
}

/**
 * Edits that change the formats of the files that only the node itself reads. They test reading two
 * formats. A real release must wait for its feature version, or users couldn't go back.
 */
const writesOwnFiles: readonly Edit[] = [
  {
    file: SEGMENT,
    find: "export const LOG_FORMAT_VERSION = 1;",
    replace: "export const LOG_FORMAT_VERSION = 2;",
  },
  {
    file: SEGMENT,
    find: "  if (version !== LOG_FORMAT_VERSION) {",
    replace: "  if (version > LOG_FORMAT_VERSION) {",
  },
  { file: MEMBER, find: "const FORMAT = 1;", replace: "const FORMAT = 2;" },
  {
    file: MEMBER,
    find: '    if (value["format"] !== FORMAT) throw',
    replace: '    if (Number(value["format"]) > FORMAT) throw',
  },
];

/** Source edits for a next release that changes only the command format, allowing downgrades. */
export const nextCommands: readonly Edit[] = [
  ...knowsNextCommands,
  writesCommands("this.#applier.summary.settings.featureVersion"),
];

/** A source edit that makes `deleteRange` need the next feature version, like a new command. */
export const nextDeleteRange: Edit = {
  file: "kv/codec/command.ts",
  find: "deleteRange: 1,",
  replace: `deleteRange: ${NEXT_VERSION},`,
};

export const nextRelease: readonly Edit[] = [...nextCommands, ...writesOwnFiles];

/** A buggy release that writes new commands before every member can read them. */
export const hastyCommands: readonly Edit[] = [
  ...knowsNextCommands,
  writesCommands(String(NEXT_VERSION)),
];

/** Source edits for a buggy release whose nodes write a new record format without agreeing. */
export const hastyRecords: readonly Edit[] = [
  { file: RECORD, find: "const FORMAT_VERSION = 1;", replace: "const FORMAT_VERSION = 2;" },
  {
    file: RECORD,
    find: "  if (bytes[0] !== FORMAT_VERSION) throw",
    replace: "  if (bytes[0] !== 1 && bytes[0] !== 2) throw",
  },
];
