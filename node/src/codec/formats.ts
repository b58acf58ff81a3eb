/**
 * Builds a binary format from the formats of its parts, so that its writer and its reader can't
 * disagree. Fields and variants are numbered by their order: append to them, and never reorder.
 */
import { ByteReader, DecodeError } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";

export interface Format<T> {
  readonly write: (writer: ByteWriter, value: T) => unknown;
  /**
   * Decodes one value.
   * @throws DecodeError
   */
  readonly read: (reader: ByteReader) => T;
}

/** Encodes one value. Pass an empty `writer` to choose the buffer that it's written to. */
export function encode<T>(
  format: Format<T>,
  value: NoInfer<T>,
  writer: ByteWriter = new ByteWriter(64),
): Uint8Array {
  format.write(writer, value);
  return writer.finish();
}

/**
 * Decodes one value that fills the whole input.
 * @throws DecodeError
 */
export function decode<T>(format: Format<T>, input: Uint8Array): T {
  const reader = new ByteReader(input);
  const value = format.read(reader);
  reader.end();
  return value;
}

export const nothing: Format<null> = { write: () => undefined, read: () => null };
export const u8: Format<number> = { write: (to, value) => to.u8(value), read: (from) => from.u8() };
export const u32: Format<number> = {
  write: (to, value) => to.u32(value),
  read: (from) => from.u32(),
};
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

/**
 * Returns the format of a field that a later feature version has added at the end of a message or row.
 * While it's absent, it takes no bytes, so that earlier versions can read the rest.
 */
export function addedLast<T>(format: Format<T>): Format<T | undefined> {
  return {
    write: (writer, value) => value === undefined || format.write(writer, value),
    read: (reader) => (reader.remaining > 0 ? format.read(reader) : undefined),
  };
}

/** Like `addedLast`, for a field before a `flag`, an `or` or a short `text`. None starts with a 2. */
export function addedBefore<T>(format: Format<T>): Format<T | undefined> {
  const marker = 2;
  const marked = versioned(marker, format);
  return {
    write: (writer, value) => value === undefined || marked.write(writer, value),
    read: (reader) => (reader.peek() === marker ? marked.read(reader) : undefined),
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
      const count = reader.u32();
      if (count > reader.remaining)
        throw new DecodeError(`${count} items do not fit in ${reader.remaining} bytes`);
      const items: T[] = [];
      for (let left = count; left > 0; left -= 1) items.push(format.read(reader));
      return items;
    },
  };
}

/** The format of each field of `T`. An optional field needs `or(format, undefined)`. */
export type Fields<T> = { readonly [Name in keyof T & string]: Format<T[Name]> };

/**
 * Returns the format of an object, whose fields are stored in order. A field that decodes to
 * undefined is left out.
 *
 * Each struct gets functions of its own, as Ajv's schemas do. V8 can't optimize one loop that
 * accesses the fields of all structs by name, and every Raft message and command passes here.
 */
export function struct<T>(fields: NoInfer<Fields<T>>): Format<T> {
  const names = Object.keys(fields).map((name) => JSON.stringify(name));
  const each = (line: (name: string, at: number) => string): string => names.map(line).join("");
  const source = `
    ${each((name, at) => `const format${at} = fields[${name}];`)}
    return {
      write(writer, value) { ${each((name, at) => `format${at}.write(writer, value[${name}]);`)} },
      read(reader) {
        const value = {};
        let field;
        ${each((name, at) => `if ((field = format${at}.read(reader)) !== undefined) value[${name}] = field;`)}
        return value;
      },
    };`;
  return new Function("fields", source)(fields);
}

type Variant<T, Tag extends keyof T, Name> = T extends unknown
  ? Name extends T[Tag]
    ? Omit<T, Tag>
    : never
  : never;

/** The fields of each variant of the union `T`, by the value of its field `Tag`. */
type Variants<T, Tag extends keyof T> = {
  readonly [Name in T[Tag] & string]: Fields<Variant<T, Tag, Name>>;
};

/** Returns a format for each variant of a union. None of them stores which variant it is. */
export function variants<T, Tag extends keyof T>(
  tag: Tag,
  fieldsByName: NoInfer<Variants<T, Tag>>,
): Readonly<Record<T[Tag] & string, Format<T>>> {
  const formats = Object.entries<object>(fieldsByName).map(([name, fields]) => {
    const constant = { write: nothing.write, read: () => name };
    const withTag: object = { [tag]: constant, ...fields };
    return [name, struct<T>(withTag as Fields<T>)];
  });
  return Object.fromEntries(formats);
}

/** Returns the format of a union that is discriminated by its field `tag`. */
export function unionBy<T, Tag extends keyof T>(
  tag: Tag,
  fieldsByName: NoInfer<Variants<T, Tag>>,
): Format<T> {
  const formats = variants<T, Tag>(tag, fieldsByName);
  const byName = new Map<unknown, Format<T>>(Object.entries(formats));
  const choice = oneOf([...byName.values()]);
  return {
    write: (writer, value) => {
      const format = byName.get(value[tag]);
      if (format === undefined) throw new RangeError(`unknown variant ${String(value[tag])}`);
      choice.write(writer, format);
      format.write(writer, value);
    },
    read: (reader) => choice.read(reader).read(reader),
  };
}

/** Returns the format of a union that is discriminated by its `type` field. */
export function union<T extends { readonly type: string }>(
  fieldsByType: NoInfer<Variants<T, "type">>,
): Format<T> {
  return unionBy<T, "type">("type", fieldsByType);
}

/** Returns a binary format that converts values to the type `Stored` to write them, and back. */
export function convert<T, Stored>(
  format: Format<Stored>,
  toStored: (value: T) => Stored,
  fromStored: (stored: Stored) => T,
): Format<T> {
  return {
    write: (writer, value) => format.write(writer, toStored(value)),
    read: (reader) => fromStored(format.read(reader)),
  };
}

/**
 * Returns a format that passes each decoded value through `refine`, to brand or validate it.
 * A RangeError from `refine` becomes a DecodeError.
 */
export function refined<Raw, T extends Raw>(
  format: Format<Raw>,
  refine: (decoded: Raw) => T,
): Format<T> {
  return {
    write: format.write,
    read: (reader) => {
      const decoded = format.read(reader);
      try {
        return refine(decoded);
      } catch (cause) {
        throw cause instanceof RangeError ? new DecodeError(cause.message, { cause }) : cause;
      }
    },
  };
}

/** Returns a format that rejects invalid values: RangeError on writing, DecodeError on reading. */
export function checked<T>(
  format: Format<T>,
  isValid: (value: T) => boolean,
  problem: string,
): Format<T> {
  const check = (value: T): T => {
    if (!isValid(value)) throw new RangeError(problem);
    return value;
  };
  return { ...refined(format, check), write: (to, value) => format.write(to, check(value)) };
}

/** Returns a format that starts with a version byte, and rejects any other version. */
export function versioned<T>(version: number, format: Format<T>): Format<T> {
  return {
    write: (writer, value) => format.write(writer.u8(version), value),
    read: (reader) => {
      const found = reader.u8();
      if (found === version) return format.read(reader);
      throw new DecodeError(`format ${found} is unsupported (expected ${version})`);
    },
  };
}
