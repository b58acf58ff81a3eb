/** Errors in words for people. */
import { KVClientError } from "@kvcluster/client/browser";

/** What went wrong: the node's own explanation if it gave one. */
export function messageOf(error: unknown): string {
  if (error instanceof KVClientError) return error.problem?.detail ?? error.message;
  return error instanceof Error ? error.message : String(error);
}
