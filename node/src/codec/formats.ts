/**
 * Builds a binary format from the formats of its parts, so that its writer and its reader can't
 * disagree. Fields and variants are numbered by their order: append to them, and never reorder.
 */
import { type ByteReader, DecodeError } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

export interface Format<T> {
  readonly write: (writer: ByteWriter, value: T) => unknown;
  /** Decodes one value. @throws DecodeError */
  readonly read: (reader: ByteReader) => T;
}

export const nothing: Format<null> = { write: () => undefined, read: () => null };
export const u8: Format<number> = { write: (to, value) => to.u8(value), read: (from) => from.u8() };
export const u64: Format<number> = {
  write: (to, value) => to.u64(value),
  read: (from) => from.u64(),
};
export const big64: Format<bigint> = {
  write: (to, value) => to.big64(value),
  read: (from) => from.big64(),
};
export const text: Format<string> = {
  write: (to, value) => to.text(value),
  read: (from) => from.text(),
};
/** The format of a byte string. Decoding returns a view of the input, not a copy. */
export const bytes: Format<Uint8Array> = {
  write: (to, value) => to.bytes(value),
  read: (from) => from.bytes(),
};
export const flag: Format<boolean> = oneOf([false, true]);

/** Returns the format of an enumeration of at most 256 constants. */
export function oneOf<const T>(values: readonly T[]): Format<T> {
  return {
    write: (writer, value) => writer.u8(values.indexOf(value)),
    read: (reader) => {
      const value = values[reader.u8()];
      if (value === undefined)
        throw new DecodeError(`unknown constant before byte ${reader.offset}`);
      return value;
    },
  };
}

/** Returns the format of an optional value, which decodes to `none` if it's absent. */
export function or<T, None extends null | undefined>(
  format: Format<T>,
  none: None,
): Format<T | None> {
  return {
    write: (writer, value) => (value == null ? writer.u8(0) : format.write(writer.u8(1), value)),
    read: (reader) => (flag.read(reader) ? format.read(reader) : none),
  };
}

/** Returns a list format. Items must take at least one byte, so the input bounds their count. */
export function list<T>(format: Format<T>): Format<readonly T[]> {
  return {
    write: (writer, items) => {
      writer.u32(items.length);
      for (const item of items) format.write(writer, item);
    },
    read: (reader) => {
      const items: T[] = [];
      for (let left = reader.u32(); left > 0; left -= 1) items.push(format.read(reader));
      return items;
    },
  };
}

/** The format of each field of `T`. An optional field needs `or(format, undefined)`. */
export type Fields<T> = { readonly [Name in keyof T & string]: Format<T[Name]> };

export function struct<T>(fields: NoInfer<Fields<T>>): Format<T> {
  const entries = Object.entries(fields) as [keyof T, Format<T[keyof T]>][];
  return {
    write: (writer, value) => {
      for (const [name, format] of entries) format.write(writer, value[name]);
    },
    read: (reader) => {
      const value = {} as T;
      for (const [name, format] of entries) {
        const field = format.read(reader);
        if (field !== undefined) value[name] = field;
      }
      return value;
    },
  };
}

type Variants<T extends { readonly type: string }> = {
  readonly [Type in T["type"]]: Fields<Omit<Extract<T, { readonly type: Type }>, "type">>;
};

/** Returns the format of a union that is discriminated by its `type` field. */
export function union<T extends { readonly type: string }>(
  variants: NoInfer<Variants<T>>,
): Format<T> {
  const entries = Object.entries(variants) as [T["type"], Fields<T>][];
  const types = oneOf(entries.map(([type]) => type));
  const formats = {} as Record<T["type"], Format<T>>;
  for (const [type, fields] of entries) formats[type] = struct(fields);
  return {
    write: (writer, value) => {
      const type: T["type"] = value.type;
      types.write(writer, type);
      formats[type].write(writer, value);
    },
    read: (reader) => {
      const type = types.read(reader);
      return Object.assign(formats[type].read(reader), { type });
    },
  };
}
