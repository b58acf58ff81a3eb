/** The binary format of a compare-and-set guard: its type, and for an ETag also the revision. */
import { type ByteReader, type ByteWriter, DecodeError } from "../../codec/index.ts";
import { type Condition, toRevision } from "../types.ts";

export const CONDITION_BYTES_MAX = 9;

const CONDITION_NUMBERS = {
  none: 0,
  absent: 1,
  exists: 2,
  modRevision: 3,
} as const satisfies Record<Condition["type"], number>;

export function writeCondition(writer: ByteWriter, condition: Condition): void {
  writer.u8(CONDITION_NUMBERS[condition.type]);
  if (condition.type === "modRevision") writer.u64(condition.revision);
}

/** @throws DecodeError */
export function readCondition(reader: ByteReader): Condition {
  const number = reader.u8();
  switch (number) {
    case CONDITION_NUMBERS.none:
      return { type: "none" };
    case CONDITION_NUMBERS.absent:
      return { type: "absent" };
    case CONDITION_NUMBERS.exists:
      return { type: "exists" };
    case CONDITION_NUMBERS.modRevision:
      return { type: "modRevision", revision: toRevision(reader.u64()) };
    default:
      throw new DecodeError(`unknown condition ${number}`);
  }
}
