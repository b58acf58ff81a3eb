/** What a pass may do. Each action may be repeated: killed in the middle, the next pass goes on. */
import type { KVClusterStatus, KVRestoreStatus } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import type { RecoveredIds } from "../observed.ts";

/** Server-side apply of a complete intent. Skipped by the planner when the live object has it. */
export interface ApplyAction {
  readonly type: "apply";
  readonly object: KubeObject;
  /** A JSON merge patch sent before: takes away what an apply cannot, because others put it in. */
  readonly overwrite?: Readonly<Record<string, unknown>>;
  /** None was seen. What stands under its name all the same is a stranger's, and is left alone. */
  readonly isNew?: boolean;
  /** For log and Event: `created`, or what differed. */
  readonly why: string;
}

/** Make a Secret with generated contents unless one of that name exists: never an overwrite. */
export interface CreateSecretAction {
  readonly type: "createSecret";
  readonly name: string;
  readonly contents: "jwtSecret" | "keyRing" | "peerSecret";
  readonly labels: Readonly<Record<string, string>>;
  /** Owned by the KVCluster: goes when it goes. */
  readonly isOwned: boolean;
}

/** Deletes carry the uid that was seen as a precondition. */
export type KubeAction =
  | ApplyAction
  | CreateSecretAction
  /** Issues what `planRenewal` says of the Secrets as they are then. */
  | { readonly type: "renewCertificates"; readonly why: string }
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
   * Carried out only if the API server would accept `object`: without a StatefulSet, a pod that is
   * drained never comes back.
   */
  | {
      readonly type: "orphanStatefulSet";
      readonly uid: string;
      readonly object: KubeObject;
      readonly why: string;
    }
  /** Grows it, or takes back a growth that has not happened. */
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
   * Restarts a node that is well. Unlike a deletion it is counted against the cluster's
   * PodDisruptionBudget, so that an eviction by somebody else in the same moment is rejected, or
   * this one: its failure `disruptionBudget` passes by itself.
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
  /** Labels a claim that a recovery has replaced. It is no longer deleted with the KVCluster. */
  | { readonly type: "supersedeClaim"; readonly claim: string; readonly uid: string }
  /** Carried out only after an uncached read shows that `member` is no member of the store. */
  | {
      readonly type: "deleteClaim";
      readonly claim: string;
      readonly uid: string;
      readonly member: string;
      readonly why: string;
    };

/** What is asked of the store. At most one a pass, and it is the last action of the plan. */
export type StoreAction =
  | { readonly type: "bootstrap"; readonly pod: string }
  /**
   * Add as learner through the leader, then give the blank node that identity. Stopped in between
   * it leaves a learner that nobody is; the next pass removes it and adds the node under a new id:
   * an id is never given to a second data directory.
   */
  | { readonly type: "addMember"; readonly pod: string; readonly why: string }
  | {
      readonly type: "removeMember";
      readonly member: string;
      readonly nodeId: number;
      readonly why: string;
      /** Counts against the brake of `repair`. */
      readonly isReplacement: boolean;
    }
  | { readonly type: "transferLeadership"; readonly to: string | null; readonly why: string }
  /**
   * Takes a node out of the Service before its member is removed. The node fails its readiness for
   * a limited time and still serves. Repeated in every pass until the member can be removed, so a
   * scale-down that is canceled needs no cleanup.
   */
  | { readonly type: "drainNode"; readonly pod: string; readonly why: string }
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

export interface Plan {
  /** In order, until one fails. KubeActions first, at most one StoreAction at the end. */
  readonly actions: readonly Action[];
  /** What the actions are and why. */
  readonly events: readonly EventIntent[];
  /** How `status` differs from the live one: to be told before it is written. */
  readonly statusEvents: readonly EventIntent[];
  /** Complete; written when it differs from the live one. */
  readonly status: KVClusterStatus;
  /** Look again after so long even if nothing is heard. */
  readonly requeueAfterMs: number;
}
