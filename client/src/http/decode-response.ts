/**
 * Turns bytes of a response into typed documents, checked against the protocol's schemas. Fields
 * that a newer server adds are accepted. No other file of the client casts.
 */
import {
  type JsonSchema,
  PROBLEM_MEDIA_TYPE,
  type Problem,
  problemSchema,
  type Readiness,
  readinessSchema,
} from "@kvcluster/protocol";
import { Compile, type Validator } from "typebox/compile";
import type { HttpResponse } from "./transport.ts";

/** Decodes bytes into a document, or returns null if they don't match its schema. */
export type Decoder<T> = (bytes: Uint8Array) => T | null;

const utf8 = new TextDecoder("utf-8", { fatal: true });

export function decoderOf<T>(schema: JsonSchema<T>): Decoder<T> {
  // The schema is compiled on first use, because a run of `kv` needs only one or two.
  let validator: Validator | null = null;
  return (bytes) => {
    const document = parseJson(bytes);
    validator ??= Compile(schema);
    return document !== undefined && validator.Check(document) ? (document as T) : null;
  };
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8.decode(bytes));
  } catch {
    // The bytes aren't UTF-8 or aren't JSON. Valid JSON never decodes to undefined.
    return undefined;
  }
}

const decodeProblemBytes: Decoder<Problem> = decoderOf(problemSchema);

/** Returns an error response's problem document, or null if it has none, as from a proxy. */
export function decodeProblem(response: Pick<HttpResponse, "headers" | "body">): Problem | null {
  const mediaType = String(response.headers["content-type"] ?? "").split(";")[0];
  return mediaType?.trim().toLowerCase() === PROBLEM_MEDIA_TYPE
    ? decodeProblemBytes(response.body)
    : null;
}

export const decodeReadiness: Decoder<Readiness> = decoderOf(readinessSchema);

/** Returns a header's value as a non-negative integer, or null if it isn't one. */
export function decodeNumberHeader(response: HttpResponse, name: string): number | null {
  const text = response.headers[name];
  return typeof text === "string" && /^\d{1,16}$/.test(text) ? Number(text) : null;
}
