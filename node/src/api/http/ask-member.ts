/**
 * Asks another member about itself, at the address that clients use. An administrator may have
 * pointed that address anywhere, so the request carries nothing but a token for this one question,
 * and the response is bounded and checked like a stranger's.
 */
import type { JsonSchema } from "@kvcluster/protocol";
import { Compile } from "typebox/compile";
import type { MemberAddress } from "../../service/index.ts";

/** Members that are slower count as silent: the others' stats shouldn't wait. */
const SILENCE_MS = 2_000;
/** Several times the longest history. */
export const responseBytesMax: number = 1024 * 1024;

/** `fetch` says why only in the cause, which has no words when a name has several addresses. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const cause = error.cause instanceof Error ? error.cause : error;
  return cause.message || String(Reflect.get(cause, "code"));
}

async function readJson(response: Response): Promise<unknown> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of response.body ?? []) {
    bytes += part.length;
    if (bytes > responseBytesMax)
      throw new Error(`its response has more than ${responseBytesMax} bytes`);
    parts.push(part);
  }
  const text = Buffer.concat(parts).toString("utf8");
  try {
    return JSON.parse(text);
  } catch {
    // The parser repeats the text. It may be of a server that the administrator can't reach.
    throw new Error("its response isn't JSON");
  }
}

/** A request to another member. */
export interface MemberRequest {
  readonly method?: "GET" | "POST";
  /** With its query, from `/v1` on. */
  readonly path: string;
  readonly responseMsMax?: number;
}

/**
 * A question whose responses have this form. It rejects with an error that says why in one line.
 */
export function memberQuestion<T>(
  schema: JsonSchema<T>,
): (member: MemberAddress, request: MemberRequest) => Promise<T> {
  const validator = Compile(schema);
  const isResponse = (document: unknown): document is T => validator.Check(document);
  return async ({ clientAddress, token }, { method = "GET", path, ...limits }) => {
    try {
      const response = await fetch(`${clientAddress}${path}`, {
        method,
        headers: { authorization: `Bearer ${token}` },
        redirect: "error",
        signal: AbortSignal.timeout(limits.responseMsMax ?? SILENCE_MS),
      });
      if (!response.ok) throw new Error(`it responded with status ${response.status}`);
      const document = await readJson(response);
      if (isResponse(document)) return document;
      throw new Error("it responded with something else");
    } catch (error) {
      throw new Error(describe(error), { cause: error });
    }
  };
}
