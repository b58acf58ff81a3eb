/**
 * From any error to one of the table. Errors that nobody expected become INTERNAL, without their
 * text: it belongs into the log, not to a caller.
 */
import { ReplicaError } from "../replica/index.ts";
import { ApiError } from "./api-error.ts";

function fromReplica(error: ReplicaError): ApiError {
  return new ApiError(error.code, error.message, {
    cause: error,
    ...(error.code === "OUTCOME_UNKNOWN" ? { outcome: "unknown" as const } : {}),
    ...(error.reason === null ? {} : { reason: error.reason }),
  });
}

/** Returns an error's `code` property, or "" if it has none. */
export function codeOf(error: unknown): string {
  return error instanceof Error ? String(Reflect.get(error, "code") ?? "") : "";
}

/**
 * Converts any error to an `ApiError`. An unexpected one becomes INTERNAL and loses its message,
 * which belongs in the log and not in a response.
 *
 * @param mutates whether the call writes, so that an unexpected error leaves its outcome unknown
 */
export function toApiError(error: unknown, mutates: boolean): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof ReplicaError) return fromReplica(error);
  // Encryption failed, before anything was proposed.
  if (error instanceof Error && codeOf(error) === "SEALING_KEY_MISSING") {
    return new ApiError("SEALING_KEY_MISSING", error.message, { cause: error });
  }
  const extras = { cause: error, ...(mutates ? ({ outcome: "unknown" } as const) : {}) };
  // Storage failed while it read for this call.
  if (["CORRUPT", "IO"].includes(codeOf(error))) {
    return new ApiError("CORRUPT", "the disk of this node is damaged", extras);
  }
  return new ApiError("INTERNAL", "internal error; see the node's log for the cause", extras);
}
