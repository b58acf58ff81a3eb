/**
 * Validates requests against the TypeBox schemas of their routes, for fastify and for the fast
 * path. Unknown, repeated and malformed parameters are rejected by name, so that a typo never
 * changes what a request means. A schema is compiled on first use, which keeps startup fast.
 */
import { isUtf8 } from "node:buffer";
import type { FastifySchemaCompiler } from "fastify";
import type { TProperties, TSchema } from "typebox";
import { Compile, type Validator } from "typebox/compile";
import { ApiError } from "../../../service/index.ts";
import { decodePercent } from "./keys.ts";

/** The schema of query parameters, path parameters or headers. All of them are optional. */
export interface FieldsSchema {
  readonly type: "object";
  readonly properties: TProperties;
}

/** Query parameters, path parameters or headers, by name. */
export type Fields = Readonly<Record<string, unknown>>;

const validators = new WeakMap<TSchema, Validator>();

/** Returns the compiled validator of a schema. */
export function validatorOf(schema: TSchema): Validator {
  let validator = validators.get(schema);
  if (validator === undefined) {
    validator = Compile(schema);
    validators.set(schema, validator);
  }
  return validator;
}

/** The keywords that decide how a field's text is converted, and how an error describes it. */
interface FieldSchema {
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  /** The text that follows "… must be" in the error for a value that violates `pattern`. */
  readonly patternErrorMessage?: string;
}

/** True for raw bytes, which no schema constrains. */
export function isBinary(schema: TSchema): boolean {
  return "format" in schema && schema.format === "binary";
}

/** Converts text to the schema's type. Text that isn't of that type stays a string. */
function convert(text: string, { type }: FieldSchema): unknown {
  if (type === "integer" && /^\d{1,16}$/.test(text)) {
    return Number.isSafeInteger(Number(text)) ? Number(text) : text;
  }
  // A boolean parameter without a value, as in `?name`, means true.
  if (type === "boolean" && (text === "" || text === "true")) return true;
  return type === "boolean" && text === "false" ? false : text;
}

function expectedBy(schema: FieldSchema): string {
  const { type, minimum = 0, maximum = Number.MAX_SAFE_INTEGER } = schema;
  if (type === "integer") return `a whole number from ${minimum} to ${maximum}`;
  if (type === "boolean") return "true or false";
  return schema.enum?.join(" or ") ?? schema.patternErrorMessage ?? "a string";
}

/**
 * Converts and validates one parameter.
 * @throws ApiError INVALID_PARAMETER
 */
function checkParameter(name: string, text: string, schema: TSchema): unknown {
  const value = convert(text, schema);
  if (validatorOf(schema).Check(value)) return value;
  throw new ApiError("INVALID_PARAMETER", `parameter ${name} must be ${expectedBy(schema)}`);
}

/**
 * Decodes one query parameter.
 * @throws ApiError INVALID_KEY for bytes, else INVALID_PARAMETER
 */
function decodeParameter(name: string, encoded: string, schema: TSchema): unknown {
  const bytes = decodePercent(encoded, true);
  if (isBinary(schema)) {
    if (bytes !== null) return bytes;
    throw new ApiError("INVALID_KEY", `parameter ${name} is not valid percent-encoding`);
  }
  if (bytes !== null && isUtf8(bytes)) return checkParameter(name, bytes.toString("utf8"), schema);
  throw new ApiError("INVALID_PARAMETER", `parameter ${name} is not percent-encoded UTF-8`);
}

const noParameters: Fields = Object.freeze({});

/**
 * Decodes a query string. The schema is needed for that, because keys are bytes and not text.
 * @throws ApiError INVALID_PARAMETER, INVALID_KEY
 */
export function parseQuery(raw: string, { properties }: FieldsSchema): Fields {
  if (raw === "") return noParameters;
  const query: Record<string, unknown> = {};
  for (const pair of raw.split("&")) {
    if (pair === "") continue;
    const at = pair.indexOf("=");
    const name = at === -1 ? pair : pair.slice(0, at);
    const schema = Object.hasOwn(properties, name) ? properties[name] : undefined;
    if (schema === undefined) {
      const shown = JSON.stringify(name.slice(0, 64));
      const known = Object.keys(properties).join(", ");
      throw new ApiError("INVALID_PARAMETER", `unknown parameter ${shown}; expected: ${known}`);
    }
    if (query[name] !== undefined) {
      throw new ApiError("INVALID_PARAMETER", `parameter ${name} is given twice`);
    }
    query[name] = decodeParameter(name, at === -1 ? "" : pair.slice(at + 1), schema);
  }
  return query;
}

/** Returns a check of the declared headers, which throws ApiError INVALID_HEADER. */
export function headersCheck({ properties }: FieldsSchema): (headers: Fields) => void {
  const declared = Object.entries(properties).map(([name, schema]) => ({
    name,
    lowerCase: name.toLowerCase(),
    schema,
  }));
  return (headers) => {
    for (const { name, lowerCase, schema } of declared) {
      const text = headers[lowerCase];
      if (text === undefined || validatorOf(schema).Check(convert(String(text), schema))) continue;
      throw new ApiError("INVALID_HEADER", `${name} must be ${expectedBy(schema)}`);
    }
  };
}

/**
 * Validates a body.
 * @throws ApiError INVALID_BODY with the first mismatch's JSON pointer
 */
export function checkBody(body: unknown, schema: TSchema): void {
  if (isBinary(schema) || validatorOf(schema).Check(body)) return;
  const [first] = validatorOf(schema).Errors(body);
  const pointer = first === undefined || first.instancePath === "" ? "/" : first.instancePath;
  throw new ApiError("INVALID_BODY", `${pointer.slice(0, 128)} ${first?.message ?? "is invalid"}`);
}

/**
 * Validates path parameters.
 * @throws ApiError INVALID_PARAMETER
 */
function checkParams(params: Fields, { properties }: FieldsSchema): void {
  for (const [name, schema] of Object.entries(properties)) {
    if (params[name] !== undefined) checkParameter(name, String(params[name]), schema);
  }
}

/** A validator for fastify. If `validate` returns a value, it replaces that part of the request. */
function toFastify<T>(validate: (data: T) => unknown): ReturnType<typeof validatorCompiler> {
  return (data: T) => {
    try {
      const value = validate(data);
      return value === undefined ? true : { value };
    } catch (error) {
      return { error: error instanceof Error ? error : new Error(String(error)) };
    }
  };
}

/** Builds fastify's validator for one part of a request, such as its query string or headers. */
export const validatorCompiler: FastifySchemaCompiler<FieldsSchema> = ({ schema, httpPart }) => {
  switch (httpPart) {
    case "querystring":
      return toFastify((raw: string) => parseQuery(raw, schema));
    case "headers":
      return toFastify(headersCheck(schema));
    case "params":
      return toFastify((params: Fields) => checkParams(params, schema));
    default:
      return toFastify((body) => checkBody(body, schema));
  }
};
