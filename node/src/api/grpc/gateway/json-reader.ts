/**
 * Converts JSON requests to Protocol Buffers (https://protobuf.dev/programming-guides/json/).
 * `fromJson` of @bufbuild/protobuf can't ignore unknown fields and still reject unknown enum names.
 */
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { etcdError, etcdErrors, GrpcError, statusCodes } from "../../rpc/index.ts";
import { DelimitedReader } from "../framing.ts";
import { definitionOf, type JsonField, schemaOf } from "./schema.ts";

/** Maximum nesting of objects and arrays. It's enough for any message that gRPC accepts. */
const DEPTH_MAX = 400;
const [QUOTE, BACKSLASH, COMMA, OPEN_BRACE, CLOSE_BRACE, OPEN_BRACKET, CLOSE_BRACKET] =
  Buffer.from('"\\,{}[]');
const whitespace: ReadonlySet<number | undefined> = new Set(Buffer.from(" \t\r\n"));

/** Builds the error for invalid JSON. `detail` must not quote the request, which may be secret. */
export function invalidJson(detail: string): GrpcError {
  return new GrpcError(statusCodes.invalidArgument, `kvcluster: INVALID_JSON: ${detail}`);
}

/** Splits a body into JSON objects, and bounds the cost of parsing each. */
export class JsonReader extends DelimitedReader {
  readonly #bytesMax: number;
  readonly #partsMax: number;
  #scanned = 0;
  #depth = 0;
  #parts = 0;
  #isInString = false;

  /**
   * Creates a reader of JSON messages.
   * @param partsMax limit on the JSON elements in each
   */
  constructor(bytesMax: number, partsMax: number) {
    super(0);
    this.#bytesMax = bytesMax;
    this.#partsMax = partsMax;
  }

  /** Whether the reader is in the middle of a JSON object. */
  get isInMessage(): boolean {
    return this.#depth > 0;
  }

  protected override measure(buffer: Buffer, bytes: number): number {
    const end = Math.min(bytes, this.#bytesMax);
    while (this.#scanned < end) {
      const byte = buffer[this.#scanned];
      this.#scanned += 1;
      if (byte === BACKSLASH && this.#isInString) this.#scanned += 1;
      else if (this.#isInString) this.#isInString = byte !== QUOTE;
      else if (this.#endsMessage(byte)) {
        const length = this.#scanned;
        [this.#scanned, this.#parts] = [0, 0];
        return length;
      }
    }
    if (bytes > end) throw etcdError(etcdErrors.tooLarge);
    return 0;
  }

  #endsMessage(byte: number | undefined): boolean {
    if (this.#depth === 0 && byte !== OPEN_BRACE && !whitespace.has(byte)) {
      throw invalidJson("a request must be a JSON object");
    }
    if (byte === CLOSE_BRACE || byte === CLOSE_BRACKET) {
      this.#depth -= 1;
      return this.#depth === 0;
    }
    const opens = byte === OPEN_BRACE || byte === OPEN_BRACKET;
    this.#isInString = byte === QUOTE;
    if (opens) this.#depth += 1;
    if (opens || byte === COMMA) this.#parts += 1;
    if (this.#depth <= DEPTH_MAX && this.#parts <= this.#partsMax) return false;
    throw etcdError(etcdErrors.tooLarge);
  }
}

/** Parses a JSON number with an integer value, such as `30.0` or `1e3`. Otherwise returns null. */
function parseInteger(text: string): bigint | null {
  const found = /^(-?(?:0|[1-9]\d{0,39}))(?:\.(\d{1,40}))?(?:e([+-]?\d{1,2}))?$/i.exec(text);
  if (found === null) return null;
  const [, whole = "", fraction = "", exponent = "0"] = found;
  const digits = BigInt(whole + fraction);
  const shift = Number(exponent) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(shift));
  if (shift >= 0) return digits * scale;
  return digits % scale === 0n ? digits / scale : null;
}

/** Reads integers from their source text: a double would round a lease ID of 19 digits. */
function revive(_: string, value: unknown, context?: { readonly source: string }): unknown {
  return typeof value === "number" ? (parseInteger(context?.source ?? "") ?? value) : value;
}

function invalidValue({ protoName, type, isRepeated }: JsonField): GrpcError {
  const expected = `${isRepeated ? "a list of " : ""}${type === "bytes" ? "base64" : type}`;
  return invalidJson(`invalid value for ${protoName}: expected ${expected}`);
}

function toInteger(value: unknown, field: JsonField): bigint {
  const integer = typeof value === "string" ? parseInteger(value) : value;
  const bits = field.type.endsWith("64") ? 64 : 32;
  const wrap = field.type.startsWith("u") ? BigInt.asUintN : BigInt.asIntN;
  if (typeof integer !== "bigint" || wrap(bits, integer) !== integer) throw invalidValue(field);
  return integer;
}

/** Rejects an unknown enum name. etcd reads it as the first value, so typos change the meaning. */
function toEnum(value: unknown, field: JsonField): number {
  if (typeof value !== "string") return Number(toInteger(value, field));
  const values = definitionOf(field);
  if (Object.hasOwn(values, value)) return Reflect.get(values, value);
  throw invalidJson(`${field.protoName} must be one of ${Object.keys(values).join(", ")}`);
}

/** Decodes standard or URL-safe base64. Rejects invalid characters, which `Buffer` would skip. */
function toBytes(value: unknown, field: JsonField): Uint8Array {
  if (typeof value !== "string") throw invalidValue(field);
  const padding = Number(value.endsWith("=")) + Number(value.endsWith("=="));
  const hasValidLength = padding > 0 ? value.length % 4 === 0 : value.length % 4 !== 1;
  if (!hasValidLength || /[^\w+/-]/.test(value.slice(0, value.length - padding))) {
    throw invalidValue(field);
  }
  return Buffer.from(value, "base64");
}

function writeValue(writer: BinaryWriter, field: JsonField, value: unknown): BinaryWriter {
  const { number, type } = field;
  switch (type) {
    case "int64":
      return writer.tag(number, WireType.Varint).int64(toInteger(value, field));
    case "uint32":
    case "uint64":
      return writer.tag(number, WireType.Varint).uint64(toInteger(value, field));
    case "enum":
      return writer.tag(number, WireType.Varint).int32(toEnum(value, field));
    case "bool":
      if (typeof value !== "boolean") throw invalidValue(field);
      return writer.tag(number, WireType.Varint).bool(value);
    case "string":
      if (typeof value !== "string") throw invalidValue(field);
      return writer.tag(number, WireType.LengthDelimited).string(value);
    case "bytes":
      return writer.tag(number, WireType.LengthDelimited).bytes(toBytes(value, field));
    case "message":
      if (!(value instanceof Object) || Array.isArray(value)) throw invalidValue(field);
      writer.tag(number, WireType.LengthDelimited).fork();
      return writeFields(writer, definitionOf(field), value).join();
  }
}

function writeFields(writer: BinaryWriter, codec: object, message: object): BinaryWriter {
  const { byName } = schemaOf(codec);
  const seen = new Map<string, string>();
  for (const [name, value] of Object.entries(message)) {
    const field = byName.get(name);
    if (field === undefined || value === null) continue;
    const other = seen.get(field.oneof ?? field.name);
    if (other !== undefined) throw invalidJson(`set either ${other} or ${name}, not both`);
    seen.set(field.oneof ?? field.name, name);
    const items: unknown = field.isRepeated ? value : [value];
    if (!Array.isArray(items)) throw invalidValue(field);
    for (const item of items) writeValue(writer, field, item);
  }
  return writer;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

function parse(json: Uint8Array): object {
  try {
    return JSON.parse(utf8.decode(json), revive);
  } catch {
    throw invalidJson("the request isn't valid JSON");
  }
}

/**
 * Encodes one object from a `JsonReader` as a message. Ignores unknown fields and nulls.
 * @throws GrpcError INVALID_ARGUMENT
 */
export function toProtobuf(json: Uint8Array, codec: object): Uint8Array {
  return writeFields(new BinaryWriter(), codec, parse(json)).finish();
}
