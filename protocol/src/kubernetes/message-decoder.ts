/**
 * Converts one of Kubernetes' protobuf messages to the JSON that Go would write for it. The input
 * may be hostile: depth and work are limited, and malformed input throws.
 */
import { BinaryReader, base64Encode, WireType } from "@bufbuild/protobuf/wire";
import { DEPTH_MAX, fieldsOf, type Json, type JsonObject, VALUES_MAX } from "./json.ts";
import { type Field, type Message, messageOf } from "./schema-decoder.ts";
import { decodeUtf8 } from "./stored-format.ts";

/** A field as it's encoded: a varint, or the bytes of any other wire type. */
type Wire = bigint | Uint8Array;
type WireFields = ReadonlyMap<number, readonly Wire[]>;

/** Maximum number of fields to read or fill in. Most of them are empty, and JSON omits those. */
const STEPS_MAX = 5 * VALUES_MAX;
const EMPTY = new Uint8Array();

export function bytesOf(wire: Wire = EMPTY): Uint8Array {
  if (typeof wire === "bigint") throw new TypeError("a field has the wrong type");
  return wire;
}

export function textOf(wire: Wire | undefined): string {
  return decodeUtf8(bytesOf(wire));
}

function integerOf(wire: Wire = 0n): bigint {
  if (typeof wire !== "bigint") throw new TypeError("a field has the wrong type");
  return wire;
}

/** Formats nanoseconds as Go's `Duration.String` does. */
function durationOf(nanoseconds: bigint): string {
  if (nanoseconds < 0n) return `-${durationOf(-nanoseconds)}`;
  const decimal = (value: bigint, digits: number): string => {
    const text = String(value).padStart(digits + 1, "0");
    const fraction = text.slice(-digits).replace(/0{0,9}$/, "");
    return text.slice(0, -digits) + (fraction === "" ? "" : `.${fraction}`);
  };
  if (nanoseconds === 0n) return "0s";
  if (nanoseconds < 1_000n) return `${nanoseconds}ns`;
  if (nanoseconds < 1_000_000n) return `${decimal(nanoseconds, 3)}µs`;
  if (nanoseconds < 1_000_000_000n) return `${decimal(nanoseconds, 6)}ms`;
  const minutes = nanoseconds / 60_000_000_000n;
  const start = minutes >= 60n ? `${minutes / 60n}h${minutes % 60n}m` : `${minutes}m`;
  return `${minutes === 0n ? "" : start}${decimal(nanoseconds % 60_000_000_000n, 9)}s`;
}

function doubleOf(bytes: Uint8Array): number {
  return bytes.length === 0 ? 0 : new BinaryReader(bytes).double();
}

const SCALARS = new Map<string, (wire: Wire | undefined) => Json>([
  ["string", textOf],
  ["bytes", (wire) => base64Encode(bytesOf(wire))],
  ["bool", (wire) => integerOf(wire) !== 0n],
  ["int32", (wire) => Number(BigInt.asIntN(32, integerOf(wire)))],
  ["int64", (wire) => Number(integerOf(wire))],
  ["double", (wire) => doubleOf(bytesOf(wire))],
]);

export class MessageDecoder {
  /** The fields that had a value but aren't in the schema, such as `PodSpec field 99`. */
  readonly unknownFields = new Set<string>();
  #steps = 0;

  #step(count: number): void {
    this.#steps += count;
    if (this.#steps > STEPS_MAX) throw new RangeError("it has too many fields");
  }

  /** Splits a message into its fields, by number. */
  split(bytes: Uint8Array): WireFields {
    const fields = new Map<number, Wire[]>();
    const reader = new BinaryReader(bytes);
    while (reader.pos < reader.len) {
      this.#step(1);
      const [number, type] = reader.tag();
      const wires = fields.get(number) ?? [];
      fields.set(number, wires);
      if (type === WireType.Varint) wires.push(BigInt(reader.int64()));
      else if (type === WireType.LengthDelimited) wires.push(reader.bytes());
      else if (type === WireType.Bit64 || type === WireType.Bit32) wires.push(reader.skip(type));
      else throw new TypeError("a field has an unsupported wire type");
    }
    return fields;
  }

  /** Decodes a value of any type. An absent value has Go's zero value. */
  decode(type: string, wire: Wire | undefined, depth: number): Json {
    if (depth > DEPTH_MAX) throw new RangeError(`it has more than ${DEPTH_MAX} levels`);
    const scalar = SCALARS.get(type);
    if (scalar !== undefined) return scalar(wire);
    const fields = this.split(bytesOf(wire));
    const message = messageOf(type);
    if (message === null) return this.#custom(type, fields);
    const name = type.slice(type.lastIndexOf(".") + 1);
    for (const [number, wires] of fields) {
      // Older API servers write empty values for fields that have been removed since.
      const hasValue = wires.some((one) => (typeof one === "bigint" ? one : one.length));
      if (!message.has(number) && hasValue) this.unknownFields.add(`${name} field ${number}`);
    }
    const object = this.#object(message, fields, depth);
    if (!name.startsWith("JSONSchemaPropsOr")) return object;
    // These unions hold a schema, or else a list or a boolean.
    const { Schema = null, JSONSchemas, Property, Allows } = object;
    return JSONSchemas ?? Property ?? Schema ?? Allows ?? null;
  }

  #object(message: Message, fields: WireFields, depth: number): JsonObject {
    const object: Record<string, Json> = {};
    for (const [number, field] of message) {
      const value = this.#field(field, fields.get(number) ?? [], depth + 1);
      if (value === undefined) continue;
      this.#step(1);
      if (field.name === "") Object.assign(object, fieldsOf(value));
      else object[field.name] = value;
    }
    return object;
  }

  /** Returns undefined for a field that JSON omits. */
  #field({ shape, type, omit }: Field, wires: readonly Wire[], depth: number): Json | undefined {
    const isNil = wires.length === 0 && (shape !== "" || type === "bytes");
    if (isNil) return omit === "" ? null : undefined;
    if (shape === "[]") return wires.map((wire) => this.decode(type, wire, depth));
    if (shape === "{}") {
      const entries = wires.map((wire) => this.split(bytesOf(wire)));
      const pairOf = (entry: WireFields): [string, Json] => [
        textOf(entry.get(1)?.at(-1)),
        this.decode(type, entry.get(2)?.at(-1), depth),
      ];
      return Object.fromEntries(entries.map(pairOf));
    }
    const value = this.decode(type, wires.at(-1), depth);
    if (shape === "*" || omit === "") return value;
    if (SCALARS.has(type)) return value || undefined;
    // Go's omitempty never omits a struct.
    if (omit === "?" && type !== "strings") return value;
    const zero = this.decode(type, undefined, depth);
    return JSON.stringify(value) === JSON.stringify(zero) ? undefined : value;
  }

  /** Decodes a type that has its own `MarshalJSON` in Go. */
  #custom(type: string, fields: WireFields): Json {
    const [first, second, third] = [1, 2, 3].map((number) => fields.get(number)?.at(-1));
    switch (type) {
      case "Time":
      case "MicroTime": {
        if (fields.size === 0) return null;
        const seconds = new Date(Number(integerOf(first)) * 1_000).toISOString().slice(0, -5);
        const micros = String(integerOf(second) / 1_000n).padStart(6, "0");
        return type === "Time" ? `${seconds}Z` : `${seconds}.${micros}Z`;
      }
      case "Duration":
        return durationOf(integerOf(first));
      case "Quantity":
        return textOf(first) || "0";
      case "IntOrString":
        return integerOf(first) === 0n ? this.decode("int32", second, 0) : textOf(third);
      case "strings":
        return (fields.get(1) ?? []).map(textOf);
      case "RawExtension":
      case "FieldsV1":
      case "JSON":
        return JSON.parse(textOf(first) || "null");
      default:
        throw new Error(`the schema has no type ${type}`);
    }
  }
}
