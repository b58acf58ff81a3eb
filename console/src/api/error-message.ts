/** Converts errors to messages for the user. */
import { KVClientError } from "@kvcluster/client/browser";

/** Returns an error's message, preferring the node's own explanation. */
export function messageOf(error: unknown): string {
  if (error instanceof KVClientError) return error.problem?.detail ?? error.message;
  return error instanceof Error ? error.message : String(error);
}
