/** How current a read has to be, as query parameters say it; and how old it was, in a header. */
import { headers } from "@kvcluster/protocol";
import { ApiError, type StaleLimit, type StateAge } from "../../../service/index.ts";
import type { Query } from "./query.ts";

const MAX_STALENESS_MS = 86_400_000;

/** null: linearizable, the default. @throws ApiError INVALID_PARAMETER */
export function readStaleLimit(query: Query): StaleLimit | null {
  const consistency = query.choice("consistency", ["linearizable", "stale"]);
  const maxAgeMs = query.integer("maxStaleness", 0, MAX_STALENESS_MS);
  if (consistency === "stale") return { maxAgeMs };
  if (maxAgeMs === null) return null;
  throw new ApiError("INVALID_PARAMETER", "maxStaleness needs consistency=stale");
}

/** null: the newest. @throws ApiError INVALID_PARAMETER */
export function readRevision(query: Query): number | null {
  return query.integer("revision", 1, Number.MAX_SAFE_INTEGER);
}

const none: readonly string[] = [];

/** @param age null for a linearizable read */
export function ageHeaders(age: StateAge | null): readonly string[] {
  return age === null ? none : [headers.staleness, String(age)];
}
