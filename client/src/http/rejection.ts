/** Converts the response to a rejected streaming request into an error. */

import { KVClientError } from "../errors.ts";
import { decodeProblem } from "./decode-response.ts";
import { readBody } from "./read-body.ts";
import type { StreamResponse } from "./transport.ts";

const PROBLEM_BYTES_MAX = 65_536;

/**
 * Converts a failed streaming request's response to an error.
 * @param what names the request
 */
export async function rejectionOf(
  endpoint: string,
  what: string,
  response: StreamResponse,
): Promise<KVClientError> {
  const { status, headers } = response;
  const body = await readBody(response.body, PROBLEM_BYTES_MAX);
  const problem = body && decodeProblem({ headers, body });
  const why = problem === null ? `status ${status}` : `${problem.code}: ${problem.detail}`;
  return new KVClientError(problem?.code ?? "BAD_RESPONSE", {
    message: `${what} at ${endpoint}: ${why}`,
    status,
    problem,
    endpoint,
    retryable: problem?.retryable ?? false,
  });
}
