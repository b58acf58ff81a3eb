/** The actions of a plan. Each is idempotent, so the next pass can finish an interrupted one. */
import type { ShardAddress, ShardingRequest } from "@kvcluster/protocol";
import type { KVClusterStatus, KVRestoreStatus } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import type { RecoveredIds } from "../observed.ts";

/** Server-side apply of a complete intent. Skipped by the planner when the live object has it. */
export interface ApplyAction {
  readonly type: "apply";
  readonly object: KubeObject;
  /** A JSON merge patch that is sent first. It removes others' additions, which an apply keeps. */
  readonly overwrite?: Readonly<Record<string, unknown>>;
  /** No such object was observed. If one exists anyway, it isn't ours and is left alone. */
  readonly isNew?: boolean;
  /** For log and Event: `created`, or what differed. */
  readonly why: string;
}

/** Creates a Secret with generated contents. Never overwrites an existing one. */
export interface CreateSecretAction {
  readonly type: "createSecret";
  readonly name: string;
  readonly contents: "jwtSecret" | "keyRing" | "peerSecret";
  readonly labels: Readonly<Record<string, string>>;
  /** Whether it is deleted with the KVCluster. */
  readonly isOwned: boolean;
}

/** Deletes carry the uid that was seen as a precondition. */
export type KubeAction =
  | ApplyAction
  | CreateSecretAction
  /** Issues the certificates that `planRenewal` finds due when the action runs. */
  | { readonly type: "renewCertificates"; readonly why: string }
  /** Makes the change to a user's Secret that `passwordChange` finds due when the action runs. */
  | { readonly type: "updatePassword"; readonly user: string }
  /** Sets a pod's `ACCESS_ANNOTATION`. */
  | { readonly type: "refreshAccess"; readonly pod: string; readonly mark: string }
  /** Sets the `PLAN_ANNOTATION` of a standby's pod. */
  | {
      readonly type: "promoteFollower";
      readonly pod: string;
      readonly uid: string;
      readonly plan: string;
    }
  /** Adds a key to the key ring and makes it the active one, unless `activeKey` isn't any more. */
  | { readonly type: "rotateKey"; readonly secret: string; readonly activeKey: string }
  /** Deletes keys that nothing needs, unless `activeKey` isn't the active one any more. */
  | {
      readonly type: "deleteKeys";
      readonly secret: string;
      readonly activeKey: string;
      readonly keys: readonly string[];
    }
  | { readonly type: "deleteChild"; readonly object: KubeObject; readonly why: string }
  /**
   * Delete with `propagationPolicy: Orphan`; the next pass applies `object` and it adopts the pods.
   * Executed only if the API server would accept `object`: without a StatefulSet, a pod that is
   * drained never comes back.
   */
  | {
      readonly type: "orphanStatefulSet";
      readonly uid: string;
      readonly object: KubeObject;
      readonly why: string;
    }
  /** Creates a shard's KVCluster if `uid` is null, and otherwise replaces its whole spec. */
  | { readonly type: "writeShard"; readonly object: KubeObject; readonly uid: string | null }
  /** Planned only if shard 0 has confirmed in this pass that its map lacks the shard. */
  | { readonly type: "deleteShardObject"; readonly object: KubeObject; readonly why: string }
  /** Grows a claim, or reverts a resize that hasn't happened yet. */
  | { readonly type: "resizeClaim"; readonly claim: string; readonly size: string }
  /**
   * Sets or removes the owner reference of claims and generated Secrets, and sets their labels and
   * annotations.
   */
  | {
      readonly type: "setOwned";
      readonly kind: "PersistentVolumeClaim" | "Secret";
      readonly name: string;
      readonly isOwned: boolean;
    }
  | {
      readonly type: "deletePod";
      readonly pod: string;
      readonly uid: string;
      /** Without grace: its kubelet is gone. */
      readonly force: boolean;
      readonly why: string;
    }
  /**
   * Restarts a healthy node. Unlike a deletion, an eviction counts against the PodDisruptionBudget,
   * so it can't coincide with a drain. The error `disruptionBudget` is transient.
   */
  | { readonly type: "evictPod"; readonly pod: string; readonly uid: string; readonly why: string }
  /** Replaces the status of a KVRestore, if it still has this version. */
  | {
      readonly type: "writeRestoreStatus";
      readonly name: string;
      readonly resourceVersion: string;
      readonly status: KVRestoreStatus;
    }
  /**
   * Makes the claim that a recovery has filled the store's first volume, in one write: it records
   * the cluster IDs, and the KVRestore no longer owns the claim.
   */
  | {
      readonly type: "commitRecovery";
      readonly claim: string;
      readonly uid: string;
      readonly recovered: RecoveredIds;
    }
  /** Labels a claim that no node will use again. It is no longer deleted with the KVCluster. */
  | { readonly type: "supersedeClaim"; readonly claim: string; readonly uid: string }
  /** Executed only after the store has confirmed that `member` isn't a member. */
  | {
      readonly type: "deleteClaim";
      readonly claim: string;
      readonly uid: string;
      readonly member: string;
      readonly why: string;
    };

/** A request to the store. A plan has at most one, as its last action. */
export type StoreAction =
  | { readonly type: "bootstrap"; readonly pod: string }
  /**
   * Adds a learner through the leader, then gives the blank node that identity. An interruption
   * leaves a learner without a node. The next pass removes it and adds the node under a new ID,
   * because an ID is never given to a second data directory.
   */
  | { readonly type: "addMember"; readonly pod: string; readonly why: string }
  | {
      readonly type: "removeMember";
      readonly member: string;
      readonly nodeId: number;
      readonly why: string;
      /** Counts against `spec.repair.replacementsPerDayMax`. */
      readonly isReplacement: boolean;
    }
  | { readonly type: "transferLeadership"; readonly to: string | null; readonly why: string }
  /**
   * Takes a node out of the Service before its member is removed. The node fails its readiness for
   * a limited time and still serves. Repeated in every pass until the member can be removed, so a
   * scale-down that is canceled needs no cleanup.
   */
  | { readonly type: "drainNode"; readonly pod: string; readonly why: string }
  | { readonly type: "configureShards"; readonly request: ShardingRequest; readonly why: string }
  /** Makes the map name the clusters that recoveries have created. `shards` starts with shard 0. */
  | {
      readonly type: "recoverShards";
      readonly shards: readonly ShardAddress[];
      readonly why: string;
    }
  | { readonly type: "updateAddresses"; readonly member: string; readonly nodeId: number };

export type Action = KubeAction | StoreAction;

/** An Event on the KVCluster (events.k8s.io/v1). The same reason and note are not repeated. */
export interface EventIntent {
  readonly type: "Normal" | "Warning";
  /** CamelCase, one of `docs/operations/conditions.md`. */
  readonly reason: string;
  /** With numbers: what was decided and why. */
  readonly note: string;
}

/** The result of `plan`: what to execute, record and write. */
export interface Plan {
  /** In order, until one fails. KubeActions first, at most one StoreAction at the end. */
  readonly actions: readonly Action[];
  /** Events that explain the actions. */
  readonly events: readonly EventIntent[];
  /** Events about how `status` differs from the live one. Recorded before it is written. */
  readonly statusEvents: readonly EventIntent[];
  /** Complete; written when it differs from the live one. */
  readonly status: KVClusterStatus;
  /** Delay until the next pass, unless a watch triggers one earlier. */
  readonly requeueAfterMs: number;
}
