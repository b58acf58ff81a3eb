// Exports of the codec layer: bounds-checked reading and writing of our binary formats.

export { ByteReader, DecodeError, NewerVersionError } from "./byte-reader.ts";
export { ByteWriter } from "./byte-writer.ts";
export {
  big64,
  bytes,
  type Fields,
  type Format,
  flag,
  list,
  nothing,
  oneOf,
  or,
  struct,
  text,
  u8,
  u64,
  union,
} from "./formats.ts";
