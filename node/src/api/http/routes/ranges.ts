/** The range routes: one page of keys at one revision, and range delete. */
import {
  deleteResponseSchema,
  headers,
  type ListItem,
  type ListPage,
  listPageSchema,
  prefixEnd,
  revisionAtTimeSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import { nextKey } from "../../../kv/index.ts";
import {
  ApiError,
  type KeyOfRange,
  keyToJson,
  type RangePage,
  rangeLimitsOf,
} from "../../../service/index.ts";
import {
  type ContinuePoint,
  decodeContinue,
  encodeContinue,
  type TokenScope,
} from "../request/continue-token.ts";
import { idempotencyHeaders } from "../request/idempotency.ts";
import {
  ageHeaders,
  type ListRange,
  rangeParameters,
  readRange,
  readStaleLimit,
  revisionParameter,
  stalenessParameters,
} from "../request/parameters.ts";
import { jsonPieces, type Lazy } from "../response/json-pieces.ts";
import {
  binary,
  type Call,
  jsonHeaders,
  jsonResponse,
  type QueryOf,
  type Response,
  type Route,
  route,
} from "../route.ts";

const listParameters = {
  ...rangeParameters,
  delimiter: binary("With prefix: groups keys that contain the delimiter after it into `prefixes`"),
  limit: Type.Integer({ minimum: 1, description: "Maximum number of items in the page" }),
  continue: Type.String({ description: "The `continue` token of the previous page" }),
  keysOnly: Type.Boolean({ description: "Omits the values" }),
  count: Type.Boolean({ description: "Counts the keys in the range" }),
  revision: revisionParameter,
  ...stalenessParameters,
};
type ListQuery = QueryOf<typeof listParameters>;

const deleteParameters = {
  prefix: binary("Keys with this prefix. Must not be empty"),
  start: binary("First key, inclusive"),
  end: binary("Last key, exclusive"),
  all: Type.Boolean({ description: "Deletes every key in the store" }),
};
type DeleteQuery = QueryOf<typeof deleteParameters>;

/**
 * Converts a key to an item of a list response.
 * @throws ApiError VALUE_UNREADABLE
 */
export function toItem({ key, metadata, value }: KeyOfRange, keysOnly: boolean): ListItem {
  const { modRevision, createRevision, version, lease } = metadata;
  const leased = lease === 0n ? null : { lease: String(lease) };
  const item = { ...keyToJson(key), modRevision, createRevision, version, ...leased };
  if (keysOnly) return item;
  const bytes = value();
  return {
    ...item,
    value: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64"),
  };
}

/** Returns the start key of the next page, or null if this page is the last. */
function nextStart({ rows, groups, more }: RangePage): Uint8Array | null {
  if (!more) return null;
  const key = rows.at(-1)?.key;
  const group = groups.at(-1);
  if (group !== undefined && (key === undefined || Buffer.compare(group, key) > 0)) {
    return prefixEnd(group);
  }
  return key === undefined ? null : nextKey(key);
}

/** Maximum size of a delimiter. Searching for one takes quadratic time on the event loop. */
const DELIMITER_BYTES_MAX = 64;

/**
 * Reads a list's delimiter from the query.
 * @throws ApiError INVALID_PARAMETER
 */
function readDelimiter({ delimiter, prefix, count }: ListQuery): Uint8Array | null {
  if (delimiter === undefined) return null;
  if (delimiter.length === 0) throw new ApiError("INVALID_PARAMETER", "delimiter is empty");
  if (delimiter.length > DELIMITER_BYTES_MAX) {
    const detail = `delimiter has ${delimiter.length} bytes, the limit is ${DELIMITER_BYTES_MAX}`;
    throw new ApiError("INVALID_PARAMETER", detail);
  }
  if (prefix === undefined) {
    throw new ApiError("INVALID_PARAMETER", "delimiter needs a prefix, which may be empty");
  }
  if (count !== true) return delimiter;
  throw new ApiError("INVALID_PARAMETER", "delimiter cannot be combined with count");
}

/** Where a page begins, and the revision that all pages of its list show. */
function readPosition(
  query: ListQuery,
  list: Omit<TokenScope, "clusterId">,
  clusterId: string | null,
): { readonly from: Uint8Array; readonly revision: number | null } {
  const { continue: token, revision = null } = query;
  if (token === undefined) return { from: list.start, revision };
  if (revision !== null) {
    throw new ApiError("INVALID_PARAMETER", "revision cannot be combined with continue");
  }
  // Ignore the continue token on a node without a cluster, which rejects the list anyway.
  if (clusterId === null) return { from: list.start, revision: null };
  const point: ContinuePoint = decodeContinue(token, { ...list, clusterId });
  return { from: point.start, revision: point.revision };
}

async function respondToList({ context, service, query }: Call<ListQuery>): Promise<Response> {
  const list = { ...readRange(query), delimiter: readDelimiter(query) };
  const keysOnly = query.keysOnly ?? false;
  const clusterId = service.facts.clusterId();
  const request = {
    ...list,
    ...readPosition(query, list, clusterId),
    stale: readStaleLimit(query),
    limit: query.limit ?? null,
    keysOnly,
    counts: query.count ?? false,
  };
  return await service.keys.range(context, request, async (found) => {
    const { rows, groups, revision, count, age } = found;
    const next = nextStart(found);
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
    const pieces = await jsonPieces(page, service.scheduler.bodies);
    return { type: "pieces", headers: about, pieces };
  });
}

/**
 * Reads the range of a delete. Unlike a list, it must name its range completely, so that an unset
 * variable in a script doesn't delete the store.
 * @throws ApiError INVALID_PARAMETER
 */
function readRangeToDelete(query: DeleteQuery): ListRange {
  const given = (["prefix", "start", "end"] as const).filter((name) => query[name] !== undefined);
  if (query.all === true) {
    if (given.length === 0) return { start: new Uint8Array(0), end: new Uint8Array(0) };
    throw new ApiError("INVALID_PARAMETER", `all cannot be combined with ${given.join(" and ")}`);
  }
  const isNamed = given.length > 0 && given.every((name) => query[name]?.length !== 0);
  if (isNamed && (query.prefix !== undefined || given.length === 2)) return readRange(query);
  throw new ApiError(
    "INVALID_PARAMETER",
    "name what to delete: prefix=, or start= and end=, none of them empty, or all=true",
  );
}

async function respondToDeleteRange({
  context,
  service,
  query,
  limits,
}: Call<DeleteQuery>): Promise<Response> {
  const write = {
    type: "deleteRange",
    ...readRangeToDelete(query),
    ...rangeLimitsOf(limits),
  } as const;
  const { revision, count } = await service.keys.write(context, write);
  return jsonResponse({ revision, deleted: count }, 200, [headers.revision, String(revision)]);
}

/** The routes of `/v1/kv`, and the one that finds a revision to read at. */
export const rangeRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: "/v1/kv",
    kind: "list",
    access: "read",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "List the keys of a range. All pages are read at one revision",
      querystring: listParameters,
      response: { 200: listPageSchema },
      responseHeaders: ["X-KV-Revision", "X-KV-Staleness", "X-KV-Cluster-Id"],
    },
    handler: respondToList,
  }),
  route({
    method: "DELETE",
    url: "/v1/kv",
    kind: "write",
    access: "write",
    inNamespace: true,
    mutates: true,
    schema: {
      summary: "Delete all keys of a range, in one revision",
      querystring: deleteParameters,
      headers: idempotencyHeaders,
      response: { 200: deleteResponseSchema },
      responseHeaders: ["X-KV-Revision"],
    },
    handler: respondToDeleteRange,
  }),
  route({
    method: "GET",
    url: "/v1/revision",
    kind: "admin",
    access: "token",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Get the last revision that this node saw at or before a time",
      querystring: { timeMs: Type.Integer({ minimum: 0, description: "In Unix ms. Required" }) },
      response: { 200: revisionAtTimeSchema },
    },
    handler: async ({ context, service, query: { timeMs } }) => {
      // Rejects a token without any permission.
      service.gate.accessOf(context);
      if (timeMs === undefined) throw new ApiError("INVALID_PARAMETER", "timeMs is required");
      return jsonResponse(service.revisionClock.find(timeMs));
    },
  }),
];
