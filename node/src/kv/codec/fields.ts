/** The binary formats of the fields that many commands and rows have. */
import { bytes, checked, type Format, oneOf, refined, u64 } from "../../codec/index.ts";
import { type Revision, toRevision } from "../types.ts";

export const revision: Format<Revision> = refined(u64, toRevision);

export const key: Format<Uint8Array> = checked(
  bytes,
  ({ length }) => length > 0,
  "a key must have at least one byte",
);

const leaseKind = oneOf(["none", "kept", "id"]);

/** The format of a put's lease: none, the key's current lease, or a lease ID. */
export const leaseOfPut: Format<bigint | "kept" | undefined> = {
  write: (writer, lease) => {
    leaseKind.write(writer, typeof lease === "bigint" ? "id" : (lease ?? "none"));
    if (typeof lease === "bigint") writer.big64(lease);
  },
  read: (reader) => {
    const kind = leaseKind.read(reader);
    if (kind === "id") return reader.big64();
    return kind === "kept" ? kind : undefined;
  },
};
