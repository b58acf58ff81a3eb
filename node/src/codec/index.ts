// Exports of the codec layer: bounds-checked reading and writing of our binary formats.

export { ByteReader, DecodeError, NewerVersionError } from "./byte-reader.ts";
export { ByteWriter } from "./byte-writer.ts";
export {
  addedBefore,
  addedLast,
  big64,
  bytes,
  checked,
  convert,
  decode,
  encode,
  type Fields,
  type Format,
  flag,
  list,
  nothing,
  oneOf,
  or,
  refined,
  struct,
  text,
  u8,
  u32,
  u64,
  union,
  unionBy,
  variants,
  versioned,
} from "./formats.ts";
