/** Converts the response to a rejected streaming request into an error. */
import type { Dispatcher } from "undici";
import { KVClientError } from "../errors.ts";
import { decodeProblem } from "./decode-response.ts";

const PROBLEM_BYTES_MAX = 65_536;

/**
 * Converts a failed streaming request's response to an error.
 * @param what names the request
 */
export async function rejectionOf(
  endpoint: string,
  what: string,
  response: Dispatcher.ResponseData,
): Promise<KVClientError> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body) {
    bytes += chunk.byteLength;
    if (bytes > PROBLEM_BYTES_MAX) break;
    chunks.push(chunk);
  }
  const problem = decodeProblem({ headers: response.headers, body: Buffer.concat(chunks) });
  const status = response.statusCode;
  const why = problem === null ? `status ${status}` : `${problem.code}: ${problem.detail}`;
  return new KVClientError(problem?.code ?? "BAD_RESPONSE", {
    message: `${what} at ${endpoint}: ${why}`,
    status,
    problem,
    endpoint,
    retryable: problem?.retryable ?? false,
  });
}
