/**
 * The error table: each code's meaning, its HTTP status, whether the request can be retried, and
 * what to do. Nodes, the client and the reference docs all use it. A code is never renamed or given
 * another meaning.
 */

/** One row of the error table. */
export interface ErrorInfo {
  /** HTTP status of the response. */
  readonly status: number;
  /** A short summary that is the same for every occurrence (RFC 9457 `title`). */
  readonly title: string;
  /**
   * Whether the request had no effect and may succeed if it is sent again, perhaps to another node.
   * Never true for a write that may have taken effect.
   */
  readonly retryable: boolean;
  /** A description of when the error occurs. */
  readonly meaning: string;
  /** What the caller should do about the error. */
  readonly action: string;
}

const requestErrors = {
  BAD_REQUEST: {
    status: 400,
    title: "Malformed HTTP request",
    retryable: false,
    meaning: "The request isn't valid HTTP/1.1.",
    action: "Fix the HTTP client.",
  },
  INVALID_KEY: {
    status: 400,
    title: "Invalid key",
    retryable: false,
    meaning: "A key is empty or isn't valid percent-encoding or base64, or a range is empty.",
    action:
      "Send a key of at least 1 byte. In URLs, encode '%' as %25 and other special bytes as %XX.",
  },
  INVALID_PARAMETER: {
    status: 400,
    title: "Invalid query parameter",
    retryable: false,
    meaning:
      "A query or path parameter is unknown, repeated, out of range or conflicts with another.",
    action: "Fix the parameter named in `detail`.",
  },
  INVALID_HEADER: {
    status: 400,
    title: "Invalid header",
    retryable: false,
    meaning: "A request header has an invalid value.",
    action: "Fix the header named in `detail`.",
  },
  UNSUPPORTED_HEADER: {
    status: 400,
    title: "Unsupported header",
    retryable: false,
    meaning:
      "This route doesn't support a header that would change what the request does, such as a " +
      "condition. Nothing was changed.",
    action: "Remove the header, or use a route that supports it.",
  },
  INVALID_JSON: {
    status: 400,
    title: "Body is not JSON",
    retryable: false,
    meaning: "The body is empty, isn't UTF-8 or isn't valid JSON.",
    action: "Send one JSON object.",
  },
  INVALID_BODY: {
    status: 400,
    title: "Body does not match its schema",
    retryable: false,
    meaning: "The JSON body has a missing or unknown field, or a field of the wrong type.",
    action: "Fix the field named in `detail`. The schema is in docs/reference/openapi.yaml.",
  },
  INVALID_CONTINUE: {
    status: 400,
    title: "Invalid continue token",
    retryable: false,
    meaning: "The continue token was modified, or belongs to another range or cluster.",
    action:
      "Send the previous page's `continue` unchanged and with the same range, or restart the list.",
  },
  NOT_FOUND: {
    status: 404,
    title: "No such route",
    retryable: false,
    meaning: "No route has this path.",
    action: "See docs/reference/openapi.yaml for the routes.",
  },
  METHOD_NOT_ALLOWED: {
    status: 405,
    title: "Method not allowed",
    retryable: false,
    meaning: "The path doesn't support this method.",
    action: "Use one of the methods in the Allow header.",
  },
  REQUEST_TIMEOUT: {
    status: 408,
    title: "Request timeout",
    retryable: true,
    meaning: "The headers or the body didn't arrive within the server's time limit.",
    action: "Check the network connection and retry.",
  },
  BODY_TOO_LARGE: {
    status: 413,
    title: "Body too large",
    retryable: false,
    meaning: "The body exceeds the limit for this route.",
    action: "Send less in one request, or raise the limit in the node's configuration.",
  },
  KEY_TOO_LARGE: {
    status: 413,
    title: "Key too large",
    retryable: false,
    meaning: "A key is longer than `limits.keyBytesMax`.",
    action: "Use a shorter key.",
  },
  VALUE_TOO_LARGE: {
    status: 413,
    title: "Value too large",
    retryable: false,
    meaning: "A value is longer than `limits.valueBytesMax`.",
    action: "Split the value across several keys.",
  },
  BATCH_TOO_LARGE: {
    status: 413,
    title: "Batch too large",
    retryable: false,
    meaning: "A batch has more operations than `limits.batchOperationsMax`.",
    action: "Send smaller batches; each is atomic on its own.",
  },
  UNSUPPORTED_MEDIA_TYPE: {
    status: 415,
    title: "Unsupported media type",
    retryable: false,
    meaning: "This route requires the content type application/json.",
    action: "Send `Content-Type: application/json`.",
  },
  UNSUPPORTED_ENCODING: {
    status: 415,
    title: "Unsupported content encoding",
    retryable: false,
    meaning:
      "The body is compressed. The server stores values as it receives them and doesn't " +
      "decompress.",
    action: "Send the body without Content-Encoding.",
  },
  EXPECTATION_FAILED: {
    status: 417,
    title: "Expectation failed",
    retryable: false,
    meaning: "The Expect header has a value other than 100-continue.",
    action: "Remove the Expect header.",
  },
  HEADERS_TOO_LARGE: {
    status: 431,
    title: "Headers too large",
    retryable: false,
    meaning: "The request line and headers exceed 32 KiB (more if `limits.keyBytesMax` is raised).",
    action: "Send a shorter path, query or token.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
type RequestErrorCode = keyof typeof requestErrors;

const accessErrors = {
  UNAUTHENTICATED: {
    status: 401,
    title: "No token",
    retryable: false,
    meaning: "The request has no `Authorization: Bearer` header.",
    action: "Send a token.",
  },
  TOKEN_INVALID: {
    status: 401,
    title: "Token rejected",
    retryable: false,
    meaning:
      "The token is malformed, or its signature, algorithm, issuer or audience isn't accepted.",
    action: "Get a token from an issuer that this cluster trusts.",
  },
  TOKEN_EXPIRED: {
    status: 401,
    title: "Token expired",
    retryable: false,
    meaning: "The token's `exp` is in the past by more than the allowed clock skew.",
    action: "Get a new token.",
  },
  TOKEN_NOT_YET_VALID: {
    status: 401,
    title: "Token not yet valid",
    retryable: false,
    meaning: "The token's `nbf` or `iat` is in the future by more than the allowed clock skew.",
    action: "Check the clocks of the issuer and the nodes.",
  },
  LOGIN_FAILED: {
    status: 401,
    title: "Login failed",
    retryable: false,
    meaning: "The user doesn't exist, or the password is wrong.",
    action: "Check the name and the password. The node's log reports which one is wrong.",
  },
  FORBIDDEN: {
    status: 403,
    title: "Forbidden",
    retryable: false,
    meaning: "The token is valid, but doesn't grant the required verb on every requested key.",
    action: "Ask an administrator to grant the verb and prefix named in `detail`.",
  },
  LIMIT_REACHED: {
    status: 429,
    title: "Client limit reached",
    retryable: true,
    meaning:
      "The client has reached a limit that its access policies set for this node. The request " +
      "had no effect.",
    action: "Retry after the time in Retry-After, or ask an administrator to raise the limit.",
  },
  USER_NOT_FOUND: {
    status: 404,
    title: "No such user",
    retryable: false,
    meaning: "No user has this name.",
    action: "List the users with GET /v1/users.",
  },
  USER_EXISTS: {
    status: 409,
    title: "User exists",
    retryable: false,
    meaning: "A user with this name already exists. Nothing was changed.",
    action: "Choose another name, or change the existing user.",
  },
  ROLE_NOT_FOUND: {
    status: 404,
    title: "No such role",
    retryable: false,
    meaning: "No role has this name. Nothing was changed.",
    action: "Create the role before you grant it. GET /v1/roles lists the roles.",
  },
  ROLE_EXISTS: {
    status: 409,
    title: "Role exists",
    retryable: false,
    meaning: "A role with this name already exists.",
    action: "Choose another name, or change the existing role.",
  },
  ROLE_NOT_GRANTED: {
    status: 409,
    title: "Role not granted",
    retryable: false,
    meaning: "The user doesn't have the role to revoke. Only etcd's API returns this.",
    action: "List the user's roles with `etcdctl user get`.",
  },
  PERMISSION_NOT_GRANTED: {
    status: 409,
    title: "Permission not granted",
    retryable: false,
    meaning: "The role has no permission with exactly this range. Only etcd's API returns this.",
    action: "List the role's permissions with `etcdctl role get`.",
  },
  TOO_MANY_USERS: {
    status: 409,
    title: "Too many users or roles",
    retryable: false,
    meaning: "The users and roles would exceed their limit in number or size. Nothing was changed.",
    action: "Delete unused users, roles or permissions.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
type AccessErrorCode = keyof typeof accessErrors;

const dataErrors = {
  KEY_NOT_FOUND: {
    status: 404,
    title: "No such key",
    retryable: false,
    meaning: "The key doesn't exist at the requested revision, or there was nothing to delete.",
    action: "None needed. This is the normal result for a missing key.",
  },
  CONDITION_FAILED: {
    status: 412,
    title: "Condition failed",
    retryable: false,
    meaning:
      "The If-Match or If-None-Match condition is false. The ETag header has the key's current " +
      "ETag.",
    action: "Read the key again, then decide whether to write.",
  },
  DUPLICATE_KEY: {
    status: 422,
    title: "Duplicate key",
    retryable: false,
    meaning: "A batch contains the same key more than once.",
    action: "Include each key only once.",
  },
  IDEMPOTENCY_KEY_REUSED: {
    status: 422,
    title: "Idempotency key reused",
    retryable: false,
    meaning: "A different request has already used this Idempotency-Key.",
    action: "Use a new key for each request, and don't change a request when you retry it.",
  },
  RANGE_TOO_LARGE: {
    status: 422,
    title: "Range too large",
    retryable: false,
    meaning:
      "A write would delete or compare more keys than `limits.rangeDeleteKeysMax`, or the keys " +
      "to delete take more than a sixteenth of the node's memory. Or a response would be too " +
      "large. Nothing was changed.",
    action: "Give the nodes more memory, or split the range.",
  },
  LEASE_EXISTS: {
    status: 409,
    title: "Lease exists",
    retryable: false,
    meaning: "A lease with this ID already exists.",
    action: "Choose another ID, or omit it so that the node picks one.",
  },
  LEASE_NOT_FOUND: {
    status: 404,
    title: "No such lease",
    retryable: false,
    meaning: "The lease has expired, was revoked or never existed. Its keys are deleted.",
    action: "Create a new lease, and write its keys again if they are still needed.",
  },
  LEASE_FULL: {
    status: 422,
    title: "Too many keys in a lease",
    retryable: false,
    meaning:
      "A lease's keys are deleted together, so they are limited to 16 MiB: about 56,000 keys of " +
      "50 bytes. Nothing was written.",
    action: "Spread the keys across several leases.",
  },
  TOO_MANY_LEASES: {
    status: 409,
    title: "Too many leases",
    retryable: false,
    meaning:
      "The cluster has reached `limits.leasesMax`, or the rest is kept for clients that have " +
      "fewer leases. Each write with `ttl` also creates a lease. Nothing was written.",
    action:
      "Revoke unused leases (`kv lease list`), share one lease between keys, or raise " +
      "`limits.leasesMax`.",
  },
  QUOTA_EXCEEDED: {
    status: 409,
    title: "Quota exceeded",
    retryable: false,
    meaning:
      "The write would exceed the quota of a prefix; `detail` shows the usage. Nothing was " +
      "written. Deletes and writes that need no additional space still work.",
    action: "Delete keys, or raise the quota in the policies.",
  },
  REVISION_IN_FUTURE: {
    status: 400,
    title: "Revision in the future",
    retryable: false,
    meaning: "The requested revision hasn't been written yet.",
    action: "Use a revision that the cluster has returned.",
  },
  REVISION_COMPACTED: {
    status: 410,
    title: "Revision compacted",
    retryable: false,
    meaning: "The requested revision, or that of the continue token, has been compacted.",
    action: "Start over at the current revision.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
type DataErrorCode = keyof typeof dataErrors;

const clusterErrors = {
  MEMBER_NOT_FOUND: {
    status: 404,
    title: "No such member",
    retryable: false,
    meaning: "The cluster has no member with this ID or name.",
    action: "List the members with GET /v1/cluster/members.",
  },
  ALREADY_BOOTSTRAPPED: {
    status: 409,
    title: "Node already has an identity",
    retryable: false,
    meaning: "The node can't bootstrap or join, because it already belongs to a cluster.",
    action:
      "None needed if that is the intended cluster. Otherwise, start the node with an empty " +
      "data directory.",
  },
  STALE_ADMISSION: {
    status: 409,
    title: "Join request for another incarnation",
    retryable: false,
    meaning:
      "The join request is for another node, or for this node before it restarted or lost its " +
      "data.",
    action: "Remove the member, then add and join the node again.",
  },
  CHANGE_REJECTED: {
    status: 409,
    title: "Membership change rejected",
    retryable: false,
    meaning: "The leader rejected a membership change or a leadership transfer. See `reason`.",
    action:
      "Wait until the pending change is done or the learner has caught up, or fix the request.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
type ClusterErrorCode = keyof typeof clusterErrors;

const serverErrors = {
  INTERNAL: {
    status: 500,
    title: "Internal error",
    retryable: false,
    meaning: "The server hit an unexpected error. A write may or may not have taken effect.",
    action: "Report it with the request ID. The node's log has the cause.",
  },
  VALUE_UNREADABLE: {
    status: 500,
    title: "Stored value cannot be decrypted",
    retryable: false,
    meaning:
      "The value's encryption key isn't in the key ring, or its authentication tag doesn't match.",
    action: "Restore the key ring. If it is complete, treat the node as corrupt.",
  },
  NO_LEADER: {
    status: 503,
    title: "No leader",
    retryable: true,
    meaning: "The node found no leader before the deadline. The request had no effect.",
    action: "Retry on any node after the time in Retry-After.",
  },
  SHARD_UNAVAILABLE: {
    status: 503,
    title: "Shard unavailable",
    retryable: true,
    meaning:
      "A shard that the request needs is down, unreachable or rolled back. The request had no effect.",
    action: "Retry later. The detail has the shard's number, and `kv shards` shows its state.",
  },
  OVERLOADED: {
    status: 503,
    title: "Overloaded",
    retryable: true,
    meaning: "A queue or the memory budget is full. The request had no effect.",
    action: "Retry after the time in Retry-After, with fewer concurrent requests.",
  },
  SHUTTING_DOWN: {
    status: 503,
    title: "Shutting down",
    retryable: true,
    meaning: "The node is shutting down. The request had no effect.",
    action: "Use another node.",
  },
  NOT_BOOTSTRAPPED: {
    status: 503,
    title: "Node has no identity",
    retryable: true,
    meaning: "The node hasn't bootstrapped or joined a cluster yet.",
    action: "Use another node, or bootstrap the cluster.",
  },
  STARTING: {
    status: 503,
    title: "Node is starting",
    retryable: true,
    meaning: "The node is still recovering its data from disk.",
    action: "Retry after the time in Retry-After, or use another node.",
  },
  REMOVED: {
    status: 503,
    title: "Node was removed",
    retryable: true,
    meaning: "This node is no longer a member of the cluster.",
    action: "Use another node.",
  },
  CORRUPT: {
    status: 503,
    title: "Node is corrupt",
    retryable: true,
    meaning: "This replica has diverged or its disk is damaged, so it serves no requests.",
    action: "Use another node, and replace this one.",
  },
  ROLLED_BACK: {
    status: 503,
    title: "Node was rolled back",
    retryable: true,
    meaning:
      "This node's history lacks committed writes, for example because volumes were restored " +
      "from snapshots. The node serves no requests and leaves its data intact.",
    action: "Use another node. If none serves, recover the store.",
  },
  NEWER_VERSION: {
    status: 503,
    title: "Node is older than its data",
    retryable: true,
    meaning:
      "A newer version of KVCluster wrote this node's data. The node serves no requests and " +
      "leaves the data intact.",
    action: "Use another node. Upgrade this one and keep its volume.",
  },
  IMPORT_IN_PROGRESS: {
    status: 503,
    title: "An import is in progress",
    retryable: true,
    meaning: "The store is importing the data of an etcd, and serves clients only afterwards.",
    action:
      "Finish `kv copy-etcd` or `kv snapshot import-etcd`. If the command was interrupted, run " +
      "it again, or end the import with `kv copy-etcd --abandon`.",
  },
  DEMOTED: {
    status: 409,
    title: "The store is read-only",
    retryable: false,
    meaning: "The store was demoted, so that a standby can take over. It still serves reads.",
    action: "Send writes to the new primary. If there is none, `kv promote` undoes the demotion.",
  },
  BACKUP_DISABLED: {
    status: 409,
    title: "Continuous backups are off",
    retryable: false,
    meaning: "The store has no archive to write a full backup to.",
    action: "Set `spec.backup`, or `backup.url` on all nodes. `kv snapshot save` needs no archive.",
  },
  SHARDING_INVALID: {
    status: 400,
    title: "Invalid prefixes, shard or move",
    retryable: false,
    meaning: "A prefix is malformed, or a shard is unknown. Nothing changed.",
    action: "Correct what the detail names. `kv shards` lists the prefixes and shards.",
  },
  SHARDING_CONFLICT: {
    status: 409,
    title: "Shards can't be changed now",
    retryable: false,
    meaning: "Another move is running, a disk is too full, or a node isn't set up for its shard.",
    action: "Fix what the detail names, and repeat the request.",
  },
  IMPORT_CONFLICT: {
    status: 409,
    title: "Import conflicts with another writer",
    retryable: false,
    meaning: "A second import is running, or the store has had other writes. Nothing was changed.",
    action: "Run one import at a time, into a new store.",
  },
  IMPORT_SHARDED: {
    status: 409,
    title: "Can't import into a sharded store",
    retryable: false,
    meaning: "Only an unsharded store can keep the revisions of an etcd. Nothing changed.",
    action: "Import into an unsharded store, and add the shards afterwards.",
  },
  IMPORT_INVALID: {
    status: 422,
    title: "Imported data is invalid",
    retryable: false,
    meaning:
      "The data exceeds a limit, or doesn't continue what was imported before, for example " +
      "because etcd was restored meanwhile. Nothing was changed.",
    action: "Raise the limit that the message names and retry, or import into a new store.",
  },
  UPGRADE_PENDING: {
    status: 503,
    title: "Upgrade is not complete",
    retryable: true,
    meaning: "The request needs a feature that not all members support yet.",
    action:
      "Finish the upgrade. `pendingChanges` in the leader's GET /v1/status lists the remaining " +
      "members. If the nodes have the setting `replica.featureVersionMax`, remove it.",
  },
  SEALING_KEY_MISSING: {
    status: 503,
    title: "Encryption key is missing",
    retryable: true,
    meaning:
      "The node can't encrypt the value. Either its key ring lacks the cluster's current " +
      "encryption key, or that key has just changed. The request had no effect.",
    action:
      "Use another node. If the error persists, add the key named in `detail` to this node's " +
      "key ring.",
  },
  STALENESS_EXCEEDED: {
    status: 503,
    title: "Replica too stale",
    retryable: true,
    meaning:
      "This node hasn't caught up with the cluster. Its data is older than maxStaleness, too " +
      "old for a watch or, after a restart, possibly older than what it served before. For a " +
      "stale backup, its log has entries that it can't apply without a leader. For a user, its " +
      "copy of the users and roles may be outdated.",
    action: "Use another node, or raise maxStaleness. For a backup, use kv snapshot salvage.",
  },
  DEADLINE_EXCEEDED: {
    status: 504,
    title: "Deadline exceeded",
    retryable: true,
    meaning:
      "A read timed out, or a write timed out before it was proposed. The request had no effect.",
    action: "Retry, with a longer timeout if the cluster is busy.",
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    title: "Outcome unknown",
    retryable: false,
    meaning: "The write timed out after it was proposed. It may or may not take effect.",
    action:
      "Wait until two seconds after the request's timeout, read the key, and write again with " +
      "If-Match (If-None-Match: * if the key doesn't exist).",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
type ServerErrorCode = keyof typeof serverErrors;

type BalancerErrorCode = "NO_NODE" | "NODE_LOST";

/** The errors that a load balancer in front of the nodes returns. A node never does. */
const balancerErrors: Readonly<Record<BalancerErrorCode, ErrorInfo>> = {
  NO_NODE: {
    status: 503,
    title: "No node reachable",
    retryable: true,
    meaning: "The balancer can't reach any node. The request wasn't forwarded.",
    action: "Retry after the time in Retry-After. Check /balancer/status.",
  },
  NODE_LOST: {
    status: 502,
    title: "Node lost",
    retryable: true,
    meaning: "The node stopped responding during a read, and no other node could take over.",
    action: "Retry. A write gets OUTCOME_UNKNOWN in this case.",
  },
};

/** A stable error code. */
export type ErrorCode =
  | RequestErrorCode
  | AccessErrorCode
  | DataErrorCode
  | ClusterErrorCode
  | ServerErrorCode
  | BalancerErrorCode;

/** Maps every error code to its row of the error table. */
export const errorTable: Readonly<Record<ErrorCode, ErrorInfo>> = {
  ...requestErrors,
  ...accessErrors,
  ...dataErrors,
  ...clusterErrors,
  ...serverErrors,
  ...balancerErrors,
};

/** The sections of the error reference, in order. */
export const errorGroups: readonly {
  readonly title: string;
  readonly codes: readonly string[];
}[] = [
  { title: "The request", codes: Object.keys(requestErrors) },
  { title: "Access", codes: Object.keys(accessErrors) },
  { title: "Data", codes: Object.keys(dataErrors) },
  { title: "The cluster", codes: Object.keys(clusterErrors) },
  { title: "The server", codes: Object.keys(serverErrors) },
  { title: "The balancer", codes: Object.keys(balancerErrors) },
];

/** Reports whether a code is in the error table. A newer server may return others. */
export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === "string" && Object.hasOwn(errorTable, code);
}

/** True if the request was rejected because of the stored data, such as a failed condition. */
export function concernsData(code: string): boolean {
  return Object.hasOwn(dataErrors, code);
}

/** Codes that describe the node's own state. Another node may be able to serve the request. */
const nodeCodes: ReadonlySet<string> = new Set<ErrorCode>([
  "NO_LEADER",
  "SHUTTING_DOWN",
  "NOT_BOOTSTRAPPED",
  "STARTING",
  "REMOVED",
  "CORRUPT",
  "NEWER_VERSION",
  "ROLLED_BACK",
  "SEALING_KEY_MISSING",
  "STALENESS_EXCEEDED",
]);

/** True if the code is about the node rather than the request, so another node should be tried. */
export function concernsNode(code: string): boolean {
  return nodeCodes.has(code);
}

/** Returns the error table's row for a code. */
export function errorInfo(code: ErrorCode): ErrorInfo {
  return errorTable[code];
}

/** A problem document's `type`: the path at which every node explains the code. */
export function problemType(code: ErrorCode): string {
  return `/errors/${code}`;
}
