/** Schemas of the query parameters that several routes share, and readers of their values. */
import { headers, prefixEnd } from "@kvcluster/protocol";
import Type, { type TUnsafe } from "typebox";
import { ApiError, type StaleLimit, type StateAge } from "../../../service/index.ts";
import { binary, type QueryOf } from "../route.ts";

const STALENESS_MS_MAX = 86_400_000;

type StalenessParameters = {
  readonly consistency: TUnsafe<"linearizable" | "stale">;
  readonly maxStaleness: Type.TInteger;
};

/** The query parameters that specify how fresh a read must be. */
export const stalenessParameters: StalenessParameters = {
  consistency: Type.Unsafe({
    type: "string",
    enum: ["linearizable", "stale"],
    description: "linearizable (the default), or stale to read this node's own state",
  }),
  maxStaleness: Type.Integer({
    minimum: 0,
    maximum: STALENESS_MS_MAX,
    description: "With consistency=stale: maximum age of the data, in milliseconds",
  }),
};

/** The query parameter for reading at a past revision. */
export const revisionParameter: Type.TInteger = Type.Integer({
  minimum: 1,
  description: "Revision to read at. Defaults to the current one",
});

/**
 * Returns a read's staleness limit; null if linearizable.
 * @throws ApiError INVALID_PARAMETER
 */
export function readStaleLimit(query: QueryOf<StalenessParameters>): StaleLimit | null {
  const maxAgeMs = query.maxStaleness ?? null;
  if (query.consistency === "stale") return { maxAgeMs };
  if (maxAgeMs === null) return null;
  throw new ApiError("INVALID_PARAMETER", "maxStaleness needs consistency=stale");
}

const noHeaders: readonly string[] = [];

/**
 * The response header of a stale read.
 * @param age null for a linearizable read
 */
export function ageHeaders(age: StateAge | null): readonly string[] {
  return age === null ? noHeaders : [headers.staleness, String(age)];
}

type RangeParameters = Readonly<Record<"prefix" | "start" | "end", TUnsafe<Uint8Array>>>;

/** A range of keys: a prefix, or a start and an end. */
export const rangeParameters: RangeParameters = {
  prefix: binary("Keys with this prefix. Empty means all keys"),
  start: binary("First key, inclusive"),
  end: binary("Last key, exclusive. Empty means no upper bound"),
};

/** The keys from `start` up to but not including `end`. An empty `end` means no upper bound. */
export interface ListRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/**
 * Reads a key range from the query.
 * @throws ApiError INVALID_PARAMETER, INVALID_KEY
 */
export function readRange({ prefix, start, end }: QueryOf<RangeParameters>): ListRange {
  if (prefix !== undefined) {
    if (start !== undefined || end !== undefined) {
      throw new ApiError("INVALID_PARAMETER", "prefix cannot be combined with start or end");
    }
    return { start: prefix, end: prefixEnd(prefix) };
  }
  if (start === undefined && end === undefined) {
    throw new ApiError(
      "INVALID_PARAMETER",
      "name a range: prefix= (empty for all), or start and end",
    );
  }
  const range = { start: start ?? new Uint8Array(0), end: end ?? new Uint8Array(0) };
  if (range.end.length > 0 && Buffer.compare(range.start, range.end) >= 0) {
    throw new ApiError("INVALID_KEY", "the range is empty: start must be before end");
  }
  return range;
}
