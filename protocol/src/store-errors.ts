/** Rows of the error table that the state of data, cluster or node causes. */
import type { ErrorInfo } from "./error-info.ts";

export const dataErrors = {
  KEY_NOT_FOUND: {
    status: 404,
    title: "No such key",
    retryable: false,
    meaning: "The key does not exist (at the revision asked for), or there was nothing to delete.",
    action: "None: this is a response.",
  },
  CONDITION_FAILED: {
    status: 412,
    title: "Condition failed",
    retryable: false,
    meaning: "If-Match or If-None-Match did not hold; the ETag header has the key's ETag now.",
    action: "Read the key again, then decide whether to write.",
  },
  DUPLICATE_KEY: {
    status: 422,
    title: "The same key twice",
    retryable: false,
    meaning: "A batch names one key more than once.",
    action: "Name each key once.",
  },
  IDEMPOTENCY_KEY_REUSED: {
    status: 422,
    title: "Idempotency key reused",
    retryable: false,
    meaning: "An earlier request had the same Idempotency-Key, but asked for something else.",
    action: "Choose a new key for each request, and send the same request when you repeat it.",
  },
  RANGE_TOO_LARGE: {
    status: 422,
    title: "Range too large",
    retryable: false,
    meaning:
      "A range delete would delete more keys than `limits.rangeDeleteKeysMax`, or more than " +
      "16 MiB of keys and small values. Nothing was deleted.",
    action: "List the range with `keysOnly=true` and delete it page by page.",
  },
  LEASE_EXISTS: {
    status: 409,
    title: "Lease exists",
    retryable: false,
    meaning: "There is a lease with the ID that was chosen.",
    action: "Choose another ID, or none.",
  },
  LEASE_NOT_FOUND: {
    status: 404,
    title: "No such lease",
    retryable: false,
    meaning: "The lease has expired, was revoked or never existed. Its keys are deleted.",
    action: "Create a new lease, and write its keys again if they are still true.",
  },
  LEASE_FULL: {
    status: 422,
    title: "Too many keys in a lease",
    retryable: false,
    meaning:
      "All keys of a lease are deleted at once, so it takes at most 16 MiB: about 13,000 keys of " +
      "50 bytes. Nothing was written.",
    action: "Use several leases.",
  },
  TOO_MANY_LEASES: {
    status: 409,
    title: "Too many leases",
    retryable: false,
    meaning:
      "The cluster has as many leases as `limits.leasesMax` allows. Each write with `ttl` " +
      "creates one, too. Nothing was written.",
    action:
      "Revoke leases that nobody needs (`kv lease list`), give several keys one lease, or raise " +
      "`limits.leasesMax`.",
  },
  QUOTA_EXCEEDED: {
    status: 409,
    title: "Quota exceeded",
    retryable: false,
    meaning:
      "The write would store more under a prefix than its quota allows; `detail` has the " +
      "stats. Nothing was written. Deletes, and writes that need no more room, still work.",
    action: "Delete keys, or raise the quota in the policies.",
  },
  REVISION_IN_FUTURE: {
    status: 400,
    title: "Revision in the future",
    retryable: false,
    meaning: "The revision asked for has not been written yet.",
    action: "Ask for a revision that a node has responded before.",
  },
  REVISION_COMPACTED: {
    status: 410,
    title: "Revision compacted",
    retryable: false,
    meaning: "History at the revision asked for, or of the page to continue, is forgotten.",
    action: "Start over at the current revision.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
export type DataErrorCode = keyof typeof dataErrors;

export const clusterErrors = {
  MEMBER_NOT_FOUND: {
    status: 404,
    title: "No such member",
    retryable: false,
    meaning: "The cluster has no member with this id or name.",
    action: "See GET /v1/cluster/members.",
  },
  ALREADY_BOOTSTRAPPED: {
    status: 409,
    title: "Node already has an identity",
    retryable: false,
    meaning: "Bootstrap or join was asked of a node that belongs to a cluster.",
    action: "None when it is the intended cluster; else give the node an empty data directory.",
  },
  STALE_ADMISSION: {
    status: 409,
    title: "Join request for another incarnation",
    retryable: false,
    meaning:
      "The join request admits another node, or this node before it restarted or lost its data.",
    action: "Remove the member that was admitted, then add the node again and let it join.",
  },
  CHANGE_REJECTED: {
    status: 409,
    title: "Membership change rejected",
    retryable: false,
    meaning: "The leader rejected a membership change or a transfer; `reason` says why.",
    action: "Wait for a pending change or a lagging learner, or correct the request.",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
export type ClusterErrorCode = keyof typeof clusterErrors;

export const serverErrors = {
  INTERNAL: {
    status: 500,
    title: "Internal error",
    retryable: false,
    meaning: "A fault of this server. A write may or may not have taken effect.",
    action: "Report it with the request id; the node's log has the cause.",
  },
  VALUE_UNREADABLE: {
    status: 500,
    title: "Stored value cannot be decrypted",
    retryable: false,
    meaning: "The value's key id is not in the key ring, or its authentication tag does not match.",
    action: "Restore the key ring; if it is complete, treat the node as corrupt.",
  },
  NO_LEADER: {
    status: 503,
    title: "No leader",
    retryable: true,
    meaning: "No leader was known within the deadline; nothing was proposed.",
    action: "Try again after Retry-After, on any node.",
  },
  OVERLOADED: {
    status: 503,
    title: "Overloaded",
    retryable: true,
    meaning: "A queue is at its limit; nothing was proposed.",
    action: "Try again after Retry-After, with fewer requests in flight.",
  },
  SHUTTING_DOWN: {
    status: 503,
    title: "Shutting down",
    retryable: true,
    meaning: "The node is going down; nothing was proposed.",
    action: "Use another node.",
  },
  NOT_BOOTSTRAPPED: {
    status: 503,
    title: "Node has no identity",
    retryable: true,
    meaning: "The node is blank: it waits for bootstrap or join.",
    action: "Use another node, or bootstrap the cluster.",
  },
  STARTING: {
    status: 503,
    title: "Node is starting",
    retryable: true,
    meaning: "The node is still recovering what is on its disk.",
    action: "Try again after Retry-After, or use another node.",
  },
  REMOVED: {
    status: 503,
    title: "Node was removed",
    retryable: true,
    meaning: "This node is no longer a member of its cluster.",
    action: "Use another node.",
  },
  CORRUPT: {
    status: 503,
    title: "Node is corrupt",
    retryable: true,
    meaning: "This replica has diverged or its disk is damaged; it serves nothing.",
    action: "Use another node; replace this one.",
  },
  NEWER_VERSION: {
    status: 503,
    title: "Node is older than its data",
    retryable: true,
    meaning:
      "The node runs an older program than the one that wrote its data. It serves nothing and " +
      "changes nothing. The data is whole.",
    action: "Use another node. Upgrade this one and keep its volume.",
  },
  UPGRADE_PENDING: {
    status: 503,
    title: "Upgrade is not complete",
    retryable: true,
    meaning: "The request needs a feature that some member does not support yet.",
    action:
      "Finish the upgrade. `pendingChanges` in GET /v1/status of the leader names the members.",
  },
  SEALING_KEY_MISSING: {
    status: 503,
    title: "Encryption key is missing",
    retryable: true,
    meaning:
      "The node cannot encrypt the value: its key ring lacks the key that the cluster uses, or " +
      "the node did not know yet that the cluster uses another one. Nothing was changed.",
    action: "Use another node. If it lasts, add the key that the message names to its key ring.",
  },
  STALENESS_EXCEEDED: {
    status: 503,
    title: "Replica too stale",
    retryable: true,
    meaning:
      "This node hasn't caught up with its cluster. Its data is older than maxStaleness, too " +
      "old for a watch, or, after a restart, possibly older than what it served before. " +
      "For a stale backup: its log has entries that it can't apply without a leader.",
    action: "Use another node, or raise maxStaleness. For a backup, use kv snapshot salvage.",
  },
  DEADLINE_EXCEEDED: {
    status: 504,
    title: "Deadline exceeded",
    retryable: true,
    meaning: "The deadline of a read passed, or of a write before it was proposed.",
    action: "Try again, with a longer timeout if the cluster is busy.",
  },
  OUTCOME_UNKNOWN: {
    status: 504,
    title: "Outcome unknown",
    retryable: false,
    meaning: "The deadline passed after the write was proposed: it may or may not take effect.",
    action:
      "Wait until two seconds after the request's timeout, read the key, and write again with " +
      "If-Match (If-None-Match: * if the key doesn't exist).",
  },
} satisfies Readonly<Record<string, ErrorInfo>>;
export type ServerErrorCode = keyof typeof serverErrors;
