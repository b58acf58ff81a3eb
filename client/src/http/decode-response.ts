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
import type { HttpResponse } from "./exchange.ts";

/** Gives the document, or null when the bytes are not one of it. */
export type Decoder<T> = (bytes: Uint8Array) => T | null;

const utf8 = new TextDecoder("utf-8", { fatal: true });

export function decoderOf<T>(schema: JsonSchema<T>): Decoder<T> {
  // Compiled when it is first needed: a run of `kv` needs one or two of them.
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
    // Not UTF-8 or not JSON. No JSON text decodes to undefined.
    return undefined;
  }
}

const decodeProblemBytes: Decoder<Problem> = decoderOf(problemSchema);

/** The problem document of an error response; null when it has none (a proxy's own page). */
export function decodeProblem(response: Pick<HttpResponse, "headers" | "body">): Problem | null {
  const mediaType = String(response.headers["content-type"] ?? "").split(";")[0];
  return mediaType?.trim().toLowerCase() === PROBLEM_MEDIA_TYPE
    ? decodeProblemBytes(response.body)
    : null;
}

export const decodeReadiness: Decoder<Readiness> = decoderOf(readinessSchema);

/** A header that holds a non-negative integer, or null. */
export function decodeNumberHeader(response: HttpResponse, name: string): number | null {
  const text = response.headers[name];
  return typeof text === "string" && /^\d{1,16}$/.test(text) ? Number(text) : null;
}
