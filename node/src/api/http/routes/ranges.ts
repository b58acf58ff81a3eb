/** The range routes: one page of keys at one revision, and range delete. */
import {
  deleteResponseSchema,
  headers,
  type ListItem,
  type ListPage,
  listPageSchema,
  prefixEnd,
} from "@kvcluster/protocol";
import { ApiError, type KeyOfRange, keyToJson, type RangePage } from "../../../service/index.ts";
import { consistencyParameters, rangeParameters, timeoutParameters } from "../parameter-docs.ts";
import { ageHeaders, readRevision, readStaleLimit } from "../request/consistency.ts";
import {
  type ContinuePoint,
  decodeContinue,
  encodeContinue,
  type ListRange,
  type TokenScope,
} from "../request/continue-token.ts";
import type { Query } from "../request/query.ts";
import { jsonPieces, type Lazy } from "../response/json-pieces.ts";
import { type Call, jsonHeaders, jsonResponse, type Response, type Route } from "../route.ts";

/** The range that `prefix`, or `start` and `end`, name. @throws ApiError */
export function readRange(query: Query): ListRange {
  const prefix = query.key("prefix");
  const start = query.key("start");
  const end = query.key("end");
  if (prefix !== null) {
    if (start !== null || end !== null) {
      throw new ApiError("INVALID_PARAMETER", "prefix cannot be combined with start or end");
    }
    return { start: prefix, end: prefixEnd(prefix) };
  }
  if (start === null && end === null) {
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

/** A key for a response. @throws ApiError VALUE_UNREADABLE */
export function toItem({ key, metadata, value }: KeyOfRange, keysOnly: boolean): ListItem {
  const { modRevision, createRevision, version, lease } = metadata;
  const leased = lease === 0n ? null : { lease: String(lease) };
  const place = { ...keyToJson(key), modRevision, createRevision, version, ...leased };
  if (keysOnly) return place;
  const bytes = value();
  return {
    ...place,
    value: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64"),
  };
}

/** The key right after `key`. */
function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

/** Where the page after this one starts; null: this is the last one. */
function nextPlace({ rows, groups, more }: RangePage): Uint8Array | null {
  if (!more) return null;
  const key = rows.at(-1)?.key;
  const group = groups.at(-1);
  if (group !== undefined && (key === undefined || Buffer.compare(group, key) > 0)) {
    return prefixEnd(group);
  }
  return key === undefined ? null : successor(key);
}

/** The search for a much longer one takes quadratic time: a page would hold up the event loop. */
const DELIMITER_BYTES_MAX = 64;

/** @throws ApiError INVALID_PARAMETER */
function readDelimiter(query: Query): Uint8Array | null {
  const delimiter = query.key("delimiter");
  if (delimiter === null) return null;
  if (delimiter.length === 0) throw new ApiError("INVALID_PARAMETER", "delimiter is empty");
  if (delimiter.length > DELIMITER_BYTES_MAX) {
    const detail = `delimiter has ${delimiter.length} bytes, the limit is ${DELIMITER_BYTES_MAX}`;
    throw new ApiError("INVALID_PARAMETER", detail);
  }
  if (!query.has("prefix")) {
    throw new ApiError("INVALID_PARAMETER", "delimiter needs a prefix, which may be empty");
  }
  if (!query.flag("count")) return delimiter;
  throw new ApiError("INVALID_PARAMETER", "delimiter cannot be combined with count");
}

/** Where a page begins, and the revision that all pages of its list show. */
function readPlace(
  query: Query,
  list: Omit<TokenScope, "clusterId">,
  clusterId: string | null,
): { readonly from: Uint8Array; readonly revision: number | null } {
  const token = query.text("continue");
  const revision = readRevision(query);
  if (token === null) return { from: list.start, revision };
  if (revision !== null) {
    throw new ApiError("INVALID_PARAMETER", "revision cannot be combined with continue");
  }
  // A node without a cluster can't tell whether the token is valid. It rejects the list anyway.
  if (clusterId === null) return { from: list.start, revision: null };
  const point: ContinuePoint = decodeContinue(token, { ...list, clusterId });
  return { from: point.start, revision: point.revision };
}

async function respondToList({ caller, service, query }: Call): Promise<Response> {
  const list = { ...readRange(query), delimiter: readDelimiter(query) };
  const keysOnly = query.flag("keysOnly");
  const clusterId = service.facts.clusterId();
  const request = {
    ...list,
    ...readPlace(query, list, clusterId),
    stale: readStaleLimit(query),
    limit: query.integer("limit", 1, Number.MAX_SAFE_INTEGER),
    keysOnly,
    counts: query.flag("count"),
  };
  return await service.keys.range(caller, request, async (found) => {
    const { rows, groups, revision, count, age } = found;
    const next = nextPlace(found);
    const page: Lazy<ListPage> = {
      revision,
      items: rows.map((row) => () => toItem(row, keysOnly)),
      ...(list.delimiter === null
        ? {}
        : { prefixes: groups.map((group) => () => keyToJson(group)) }),
      ...(next === null || clusterId === null
        ? {}
        : { continue: encodeContinue({ revision, start: next }, { ...list, clusterId }) }),
      ...(count === null ? {} : { count: count.keys }),
      ...(count?.isTruncated === true ? { countTruncated: true } : {}),
    };
    const about = [...jsonHeaders, headers.revision, String(revision), ...ageHeaders(age)];
    about.push(headers.clusterId, clusterId ?? "");
    const pieces = await jsonPieces(page, service.jsonTurns);
    return { type: "pieces", headers: about, pieces };
  });
}

/**
 * A list without an end goes to the last key. A delete must name its range completely, so that an
 * unset variable in a script doesn't delete the store. @throws ApiError INVALID_PARAMETER
 */
function readRangeToDelete(query: Query): ListRange {
  const given = ["prefix", "start", "end"].filter((name) => query.has(name));
  if (query.flag("all")) {
    if (given.length === 0) return { start: new Uint8Array(0), end: new Uint8Array(0) };
    throw new ApiError("INVALID_PARAMETER", `all cannot be combined with ${given.join(" and ")}`);
  }
  const isNamed = given.length > 0 && given.every((name) => query.key(name)?.length !== 0);
  if (isNamed && (query.has("prefix") || given.length === 2)) return readRange(query);
  throw new ApiError(
    "INVALID_PARAMETER",
    "name what to delete: prefix=, or start= and end=, none of them empty, or all=true",
  );
}

async function respondToDeleteRange({ caller, service, query, limits }: Call): Promise<Response> {
  const { revision, count } = await service.keys.write(caller, {
    type: "deleteRange",
    ...readRangeToDelete(query),
    keysMax: limits.rangeDeleteKeysMax,
  });
  return jsonResponse({ revision, deleted: count }, 200, [headers.revision, String(revision)]);
}

/** The routes of `/v1/kv`. */
export const rangeRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "/v1/kv",
    access: "read",
    body: "none",
    mutates: false,
    query: [
      "prefix",
      "start",
      "end",
      "delimiter",
      "limit",
      "continue",
      "keysOnly",
      "count",
      "revision",
      "consistency",
      "maxStaleness",
    ],
    conditions: [],
    doc: {
      summary: "List keys of a range, in pages at one revision",
      parameters: [
        ...rangeParameters,
        {
          name: "delimiter",
          in: "query",
          description: "With prefix: list keys that have it further on as one of `prefixes`",
          type: "string",
        },
        { name: "limit", in: "query", description: "Items of the page at most", type: "integer" },
        {
          name: "continue",
          in: "query",
          description: "As the page before gave it",
          type: "string",
        },
        { name: "keysOnly", in: "query", description: "Leave values out", type: "boolean" },
        { name: "count", in: "query", description: "Count the keys of the range", type: "boolean" },
        ...consistencyParameters,
        ...timeoutParameters,
      ],
      responses: { 200: listPageSchema },
    },
    respond: respondToList,
  },
  {
    method: "DELETE",
    path: "/v1/kv",
    access: "write",
    body: "none",
    mutates: true,
    query: ["prefix", "start", "end", "all"],
    conditions: ["idempotency-key"],
    doc: {
      summary: "Delete all keys of a range, in one revision",
      parameters: [
        { name: "prefix", in: "query", description: "Keys that start so", type: "string" },
        { name: "start", in: "query", description: "First key, inclusive", type: "string" },
        { name: "end", in: "query", description: "Last key, exclusive", type: "string" },
        { name: "all", in: "query", description: "Every key of the store", type: "boolean" },
        ...timeoutParameters,
      ],
      responses: { 200: deleteResponseSchema },
    },
    respond: respondToDeleteRange,
  },
];
