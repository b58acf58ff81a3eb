/**
 * Describes the failures of a reconcile, which the status reports and the controller logs and
 * counts. Errors from Kubernetes and from the nodes are identified only by their `code`.
 */
import type { Action } from "../model/index.ts";

/** An action or request that failed during a reconcile. */
export interface Failure {
  /** The action that failed, such as `addMember demo-1`. */
  readonly attempted: string;
  /** The error's stable code: a `KubeError`'s, a `MembersError`'s or a node's problem code. */
  readonly code: string;
  /** A human-readable message. It contains no secrets, because the ports omit them. */
  readonly message: string;
  /** The original error, which is kept for the log. */
  readonly cause: unknown;
}

/** The code for an error that has none of its own, which indicates a bug in the operator. */
const INTERNAL_CODE = "internal";
/** The code of an eviction that a PodDisruptionBudget rejects until other pods are back. */
export const REJECTED_EVICTION_CODE = "disruptionBudget";
/** The error code of a write based on a stale object. The next reconcile reads the new one. */
export const CONFLICT_CODE = "conflict";

/** The `code` of an error, or `internal` if it has none. */
export function codeOf(error: unknown): string {
  const hasCode = typeof error === "object" && error !== null && "code" in error;
  return hasCode && typeof error.code === "string" ? error.code : INTERNAL_CODE;
}

export function toFailure(attempted: string, error: unknown): Failure {
  const message = error instanceof Error ? error.message : String(error);
  return { attempted, code: codeOf(error), message, cause: error };
}

const rejections: ReadonlySet<string> = new Set([
  REJECTED_EVICTION_CODE,
  "LEADER_UNCHANGED",
  "SHARDING_CONFLICT",
  "SHARD_UNAVAILABLE",
]);

/** Whether a request was denied for a reason that usually clears by itself after a while. */
export function isRejection({ code }: Failure): boolean {
  return rejections.has(code);
}

/** Describes an action briefly, without numbers that change from pass to pass. */
export function describeAction(action: Action): string {
  switch (action.type) {
    case "apply":
    case "writeShard":
      return `apply ${action.object.kind} ${action.object.metadata.name}`;
    case "deleteChild":
    case "deleteShardObject":
      return `delete ${action.object.kind} ${action.object.metadata.name}`;
    case "createSecret":
      return `create Secret ${action.name}`;
    case "renewCertificates":
      return `renew the certificates: ${action.why}`;
    case "updatePassword":
      return `update the Secret of user ${action.user}`;
    case "refreshAccess":
      return `refresh the policies file of pod ${action.pod}`;
    case "promoteFollower":
      return `promote pod ${action.pod}`;
    case "rotateKey":
      return `rotate the encryption key in Secret ${action.secret}`;
    case "deleteKeys":
      return `delete old encryption keys from Secret ${action.secret}`;
    case "orphanStatefulSet":
      return "recreate the StatefulSet";
    case "resizeClaim":
      return `grow claim ${action.claim} to ${action.size}`;
    case "setOwned":
      return `${action.isOwned ? "own" : "disown"} ${action.kind} ${action.name}`;
    case "deletePod":
      return `delete pod ${action.pod}`;
    case "evictPod":
      return `evict pod ${action.pod}`;
    case "deleteClaim":
      return `delete claim ${action.claim}`;
    case "writeRestoreStatus":
      return `update the status of KVRestore ${action.name}`;
    case "commitRecovery":
      return `switch to the recovered claim ${action.claim}`;
    case "supersedeClaim":
      return `label claim ${action.claim} as superseded`;
    case "configureShards":
      return "update the shard map";
    case "recoverShards":
      return "rejoin the recovered shards";
    case "updateUsers":
      return "update the users";
    case "bootstrap":
      return `bootstrap ${action.pod}`;
    case "addMember":
      return `add member ${action.pod}`;
    case "drainNode":
      return `drain ${action.pod}`;
    case "removeMember":
    case "updateAddresses":
      return `${action.type === "removeMember" ? "remove" : "move"} member ${action.member}`;
    case "transferLeadership":
      return `transfer leadership to ${action.to ?? "the best voter"}`;
  }
}

/** The KVCluster is gone, another one has its name, or another operator manages it now. */
export class ClusterLost extends Error {
  override readonly name = "ClusterLost";
}

export class Attempts {
  readonly failures: Failure[] = [];

  /**
   * Runs a task and records its failure.
   * @returns null if it succeeded
   */
  async make(what: string, task: () => Promise<void>): Promise<Failure | null> {
    try {
      await task();
      return null;
    } catch (error) {
      if (error instanceof ClusterLost) throw error;
      const failure = toFailure(what, error);
      this.failures.push(failure);
      return failure;
    }
  }
}
