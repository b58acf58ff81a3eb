/** Converts conditional request headers (RFC 9110 §13) to the condition of a write or a read. */

import type { IncomingHttpHeaders } from "node:http";
import { formatEtag, parseEtag } from "@kvcluster/protocol";
import Type, { type TProperties } from "typebox";
import { type Condition, toRevision } from "../../../kv/index.ts";
import { ApiError } from "../../../service/index.ts";

/** The schema of If-Match, for a compare-and-set or a conditional delete. */
export const ifMatchHeaders: TProperties = {
  "If-Match": Type.String({
    description: 'Only if the key exists (*) or has this ETag ("1a2b3c4d-42") or revision ("42")',
  }),
};

/** The schemas of If-Match and If-None-Match. */
export const conditionHeaders: TProperties = {
  ...ifMatchHeaders,
  "If-None-Match": Type.String({
    description:
      'Only if the key does not exist (*); for a read, unless it has this ETag ("1a2b3c4d-42")',
  }),
};

const none: Condition = { type: "none" };
const absent: Condition = { type: "absent" };
const exists: Condition = { type: "exists" };

function reject(header: string, why: string): ApiError {
  return new ApiError("INVALID_HEADER", `${header}: ${why}`);
}

/** A revision that no key has, for a condition that must fail. */
const neverRevision = toRevision(0);

/**
 * Converts one ETag of this API to a condition.
 * @throws ApiError INVALID_HEADER otherwise
 */
function readEtag(value: string, clusterId: string | null): Condition {
  const etag = parseEtag(value);
  if (etag === null || etag.modRevision === 0) {
    throw reject("If-Match", 'must be * or one ETag of this API, such as "1a2b3c4d-42"');
  }
  const { modRevision } = etag;
  const isOurs = etag.clusterId === null || value === formatEtag(clusterId, modRevision);
  // For another cluster's ETag, use a condition that always fails. The write is still proposed, so
  // that the error can report the key's current revision.
  return { type: "modRevision", revision: isOurs ? toRevision(modRevision) : neverRevision };
}

/**
 * Returns the condition that a write's headers specify.
 * @param clusterId null on a node without a cluster, which rejects the write anyway
 * @throws ApiError INVALID_HEADER
 */
export function writeCondition(headers: IncomingHttpHeaders, clusterId: string | null): Condition {
  const ifMatch = headers["if-match"];
  const ifNoneMatch = headers["if-none-match"];
  if (ifMatch === undefined && ifNoneMatch === undefined) return none;
  if (ifMatch !== undefined && ifNoneMatch !== undefined) {
    throw reject("If-Match", "cannot be combined with If-None-Match");
  }
  if (ifMatch !== undefined) return ifMatch === "*" ? exists : readEtag(ifMatch, clusterId);
  if (ifNoneMatch === "*") return absent;
  throw reject("If-None-Match", "only * is supported for a write");
}

/** The value of a conditional header: `*`, or a non-empty list of ETags as they were sent. */
type EtagList = "*" | readonly string[];

/** What a read is conditional on. */
export interface ReadConditions {
  readonly ifMatch: EtagList | null;
  readonly ifNoneMatch: EtagList | null;
}

const ETAG_PATTERN = /(?:W\/)?"[\x21\x23-\x7e\x80-\xff]*"/;
const etagListPattern = new RegExp(
  `^${ETAG_PATTERN.source}(?:[ \\t]*,[ \\t]*${ETAG_PATTERN.source})*$`,
);

/**
 * Parses `*` or a list of ETags.
 * @throws ApiError INVALID_HEADER for anything else
 */
function readEtagList(header: string, value: string | undefined): EtagList | null {
  if (value === undefined) return null;
  if (value === "*") return value;
  if (!etagListPattern.test(value)) throw reject(header, "must be * or ETags in quotes");
  return value.match(new RegExp(ETAG_PATTERN, "g")) ?? [];
}

/**
 * Returns a read's conditions, or null if it has none.
 * @throws ApiError INVALID_HEADER
 */
export function readConditions(headers: IncomingHttpHeaders): ReadConditions | null {
  const ifMatch = readEtagList("If-Match", headers["if-match"]);
  const ifNoneMatch = readEtagList("If-None-Match", headers["if-none-match"]);
  return ifMatch === null && ifNoneMatch === null ? null : { ifMatch, ifNoneMatch };
}

/** A weak ETag never matches `If-Match` (§13.1.1): it doesn't name exactly these bytes. */
function matchesStrongly(list: EtagList, etags: readonly string[]): boolean {
  return list === "*" || etags.some((etag) => list.includes(etag));
}

function matchesWeakly(list: EtagList, etags: readonly string[]): boolean {
  return matchesStrongly(list, etags) || etags.some((etag) => list.includes(`W/${etag}`));
}

/** Evaluates a read's conditions (RFC 9110 §13.2.2) for a key that exists at `modRevision`. */
export function evaluateRead(
  { ifMatch, ifNoneMatch }: ReadConditions,
  clusterId: string | null,
  modRevision: number,
): "proceed" | "notModified" | "failed" {
  const etags = [formatEtag(clusterId, modRevision), formatEtag(null, modRevision)];
  if (ifMatch !== null && !matchesStrongly(ifMatch, etags)) return "failed";
  if (ifNoneMatch !== null && matchesWeakly(ifNoneMatch, etags)) return "notModified";
  return "proceed";
}
