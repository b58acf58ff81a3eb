/**
 * Protocol Buffers without generated code: a message is defined once, as an object with the type
 * and the number of each field, and its TypeScript type follows from that. Reads and writes what
 * etcd's API needs: no maps, groups or extensions.
 */
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";

/** Maximum nesting depth. etcd nests transactions 129 deep, with two messages for each level. */
const DEPTH_MAX = 264;
const VARINT = 0;
const LENGTH_DELIMITED = 2;

type Read<T> = (reader: BinaryReader, before: T) => T;

/** The description of a field that gRPC reflection reports. */
export interface FieldSchema {
  readonly name: string;
  readonly number: number;
  readonly type: "int64" | "uint64" | "uint32" | "bool" | "string" | "bytes" | "enum" | "message";
  /** Returns the definition of the field's enum or message type. */
  readonly definition?: () => object;
  readonly isRepeated?: boolean;
  readonly oneof?: string;
}

/** The codec of one field of a message. */
export interface Field<T> {
  readonly describe: (name: string) => readonly FieldSchema[];
  /** The field's default value, for a message that omits the field. */
  readonly absent: T;
  readonly isAbsent: (value: T) => boolean;
  readonly write: (writer: BinaryWriter, value: T) => void;
  /** The field's decoders, by Protocol Buffers tag (field number and wire type). */
  readonly reads: ReadonlyMap<number, Read<T>>;
}

type Fields = Readonly<Record<string, unknown>>;

/** The codec of a message, in the Protocol Buffers binary format. */
export interface Message<T> {
  encode(message: T): Uint8Array;
  /**
   * Decodes a message.
   * @param partsMax limits nested messages and list items, to bound memory
   */
  decode(input: Uint8Array, partsMax?: number): T;
  /** Encodes the message as part of an enclosing message. */
  write(writer: BinaryWriter, message: T): BinaryWriter;
  read(reader: BinaryReader, length: number): T;
  describe(): readonly FieldSchema[];
}

/** The type of the messages that a definition describes. */
export type MessageOf<M> = M extends Message<infer T> ? T : never;

interface Kind<T> extends Pick<FieldSchema, "type" | "definition"> {
  readonly absent: T;
  readonly wireType: number;
  readonly read: (reader: BinaryReader) => T;
  readonly write: (writer: BinaryWriter, value: T) => unknown;
}

function scalar<T>({ absent, wireType, read, write, ...schema }: Kind<T>) {
  return (number: number): Field<T> => {
    const tag = number * 8 + wireType;
    return {
      describe: (name) => [{ name, number, ...schema }],
      absent,
      isAbsent: (value) => value === absent,
      write: (writer, value) => write(writer.uint32(tag), value),
      reads: new Map([[tag, read]]),
    };
  };
}

/** An `int64` field with the given field number. */
export const int64: (number: number) => Field<bigint> = scalar({
  type: "int64",
  absent: 0n,
  wireType: VARINT,
  read: (reader) => BigInt(reader.int64()),
  write: (writer, value) => writer.int64(value),
});

/** A `uint64` field with the given field number. */
export const uint64: (number: number) => Field<bigint> = scalar({
  type: "uint64",
  absent: 0n,
  wireType: VARINT,
  read: (reader) => BigInt(reader.uint64()),
  write: (writer, value) => writer.uint64(value),
});

/** A `uint32` field with the given field number. */
export const uint32: (number: number) => Field<number> = scalar({
  type: "uint32",
  absent: 0,
  wireType: VARINT,
  read: (reader) => reader.uint32(),
  write: (writer, value) => writer.uint32(value),
});

/** A `bool` field with the given field number. */
export const bool: (number: number) => Field<boolean> = scalar({
  type: "bool",
  absent: false,
  wireType: VARINT,
  read: (reader) => reader.bool(),
  write: (writer, value) => writer.bool(value),
});

/** A `string` field with the given field number. */
export const text: (number: number) => Field<string> = scalar({
  type: "string",
  absent: "",
  wireType: LENGTH_DELIMITED,
  read: (reader) => reader.string(),
  write: (writer, value) => writer.string(value),
});

/** A `bytes` field with the given field number. */
export function bytes(number: number): Field<Uint8Array> {
  return {
    ...scalar({
      type: "bytes",
      absent: new Uint8Array(0),
      wireType: LENGTH_DELIMITED,
      read: (reader) => reader.bytes(),
      write: (writer, value) => writer.bytes(value),
    })(number),
    isAbsent: ({ length }) => length === 0,
  };
}

/** An enum field. Unknown values, such as those of newer versions, are accepted. */
export function choice<T extends number>(
  number: number,
  values: Readonly<Record<string, T>>,
): Field<T> {
  return scalar({
    type: "enum",
    definition: () => values,
    absent: Object.values(values)[0] as T,
    wireType: VARINT,
    read: (reader) => reader.int32() as T,
    write: (writer, value) => writer.int32(value),
  })(number);
}

/**
 * A nested message field.
 * @param inner a function, since definitions can refer to each other
 */
export function nested<T>(number: number, inner: () => Message<T>): Field<T | undefined> {
  return scalar<T | undefined>({
    type: "message",
    definition: inner,
    absent: undefined,
    wireType: LENGTH_DELIMITED,
    read: (reader) => inner().read(reader, reader.uint32()),
    write: (writer, value) => value !== undefined && inner().write(writer.fork(), value).join(),
  })(number);
}

/** The decoder's current nesting depth, and how many more parts the message may have. */
let [depth, partsLeft] = [0, 0];

function countPart(): void {
  if (partsLeft === 0) throw new RangeError("the message has too many parts");
  partsLeft -= 1;
}

type Items<T> = readonly NonNullable<T>[];

/** A repeated field. Numbers may arrive one by one, or packed into one value. */
export function repeated<T>({ describe, absent, write, reads }: Field<T>): Field<Items<T>> {
  const none: Items<T> = [];
  const add = (before: Items<T>, item: T): Items<T> => {
    // Count list items toward the decoder's size limit. Nested messages are already counted.
    if (typeof item !== "object" || item instanceof Uint8Array) countPart();
    const items = before === none ? [] : (before as NonNullable<T>[]);
    items.push(item as NonNullable<T>);
    return items;
  };
  const each = [...reads].flatMap(([tag, read]): [number, Read<Items<T>>][] => {
    const one: Read<Items<T>> = (reader, before) => add(before, read(reader, absent));
    const packed: Read<Items<T>> = (reader, before) => {
      const end = reader.uint32() + reader.pos;
      let items = before;
      while (reader.pos < end) items = one(reader, items);
      return items;
    };
    return tag % 8 === VARINT
      ? [
          [tag, one],
          [tag + LENGTH_DELIMITED, packed],
        ]
      : [[tag, one]];
  });
  return {
    describe: (name) => describe(name).map((one) => ({ ...one, isRepeated: true })),
    absent: none,
    isAbsent: ({ length }) => length === 0,
    write: (writer, items) => {
      for (const item of items) write(writer, item);
    },
    reads: new Map(each),
  };
}

type Case<F> = {
  readonly [K in keyof F]: F[K] extends Field<infer T>
    ? { readonly $case: K; readonly value: NonNullable<T> }
    : never;
}[keyof F];

/** A `oneof` field, which holds at most one of several fields. */
export function oneof<F extends Fields>(cases: F): Field<Case<F> | undefined> {
  const fields = cases as Readonly<Record<string, Field<unknown>>>;
  const reads = Object.entries(fields).flatMap(([$case, field]) =>
    [...field.reads].map(([tag, read]) => {
      const readCase: Read<Case<F> | undefined> = (reader) =>
        ({ $case, value: read(reader, field.absent) }) as Case<F>;
      return [tag, readCase] as const;
    }),
  );
  return {
    describe: (name) =>
      message(cases)
        .describe()
        .map((one) => ({ ...one, oneof: name })),
    absent: undefined,
    isAbsent: (value) => value === undefined,
    write: (writer, value) => {
      const { $case, value: inner } = value as { readonly $case: string; readonly value: unknown };
      fields[$case]?.write(writer, inner);
    },
    reads: new Map(reads),
  };
}

/** A reusable writer, because growing a new writer's buffer takes longer than encoding. */
let spareWriter: BinaryWriter | null = null;
const SPARE_BYTES_MAX = 2 * 1024 * 1024;

type Values<F> = { readonly [K in keyof F]: F[K] extends Field<infer T> ? T : never };

/**
 * Generates the function that reads a message's fields up to the offset `end`. One function for all
 * messages would see too many kinds of objects for V8 to optimize it. Only field names and tags
 * from the schema go into its source.
 */
function compileReader(
  fields: readonly (readonly [string, Field<unknown>])[],
): (reader: BinaryReader, end: number) => object {
  const reads = fields.flatMap(([, field], at) =>
    Array.from(field.reads, ([tag, read]) => ({ at, tag, read })),
  );
  const source = `
    ${fields.map((_, at) => `const absent${at} = fields[${at}][1].absent;`).join("")}
    ${reads.map(({ tag }, at) => `const read${tag} = reads[${at}].read;`).join("")}
    return (reader, end) => {
      ${fields.map((_, at) => `let value${at} = absent${at};`).join("")}
      while (reader.pos < end) {
        const tag = reader.uint32();
        switch (tag) {
          ${reads.map(({ at, tag }) => `case ${tag}: value${at} = read${tag}(reader, value${at}); break;`).join("")}
          default: reader.skip(tag % 8);
        }
      }
      return { ${fields.map(([name], at) => `${JSON.stringify(name)}: value${at}`).join(", ")} };
    };`;
  return new Function("fields", "reads", source)(fields, reads);
}

/** Defines a message by its fields, and returns its codec. */
export function message<F extends Fields>(definition: F): Message<Values<F>> {
  const fields = Object.entries(definition as Readonly<Record<string, Field<unknown>>>);
  const readFields = compileReader(fields);
  const read = (reader: BinaryReader, length: number): Values<F> => {
    if (depth === DEPTH_MAX) throw new RangeError(`messages are more than ${DEPTH_MAX} deep`);
    depth += 1;
    countPart();
    const end = reader.pos + length;
    const values = readFields(reader, end);
    if (reader.pos > end) throw new RangeError("a field is longer than its message");
    depth -= 1;
    return values as Values<F>;
  };
  const write = (writer: BinaryWriter, values: Values<F>): BinaryWriter => {
    for (const [name, field] of fields) {
      const value = values[name];
      if (!field.isAbsent(value)) field.write(writer, value);
    }
    return writer;
  };
  return {
    encode: (values) => {
      const writer = spareWriter ?? new BinaryWriter();
      spareWriter = null;
      const encoded = write(writer, values).finish();
      if (encoded.length <= SPARE_BYTES_MAX) spareWriter = writer;
      return encoded;
    },
    write,
    decode: (input, partsMax = Number.POSITIVE_INFINITY) => {
      [depth, partsLeft] = [0, partsMax];
      return read(new BinaryReader(input), input.length);
    },
    read,
    describe: () => fields.flatMap(([name, field]) => field.describe(name)),
  };
}
