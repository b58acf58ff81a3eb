/**
 * Turns responses into typed documents. They come from the node that served this page, so
 * their form isn't checked again: a schema checker would be larger than the console.
 */
import type { Problem } from "@kvcluster/protocol";
import { PROBLEM_MEDIA_TYPE } from "@kvcluster/protocol";

/**
 * Parses a response without validating its schema.
 * @throws SyntaxError if it isn't JSON
 */
export function decodeJson<T>(text: string): T {
  return JSON.parse(text) as T;
}

/** Reads a response's problem document. Returns null if it has none, as from a proxy. */
export async function readProblem(response: Response): Promise<Problem | null> {
  const isProblem = response.headers.get("content-type")?.startsWith(PROBLEM_MEDIA_TYPE) === true;
  return isProblem ? decodeJson<Problem>(await response.text()) : null;
}
