/** The actions that the operator can plan. Each is idempotent, so it's safe to repeat. */
import type {
  Permission,
  RoleInfo,
  ShardAddress,
  ShardingRequest,
  UserInfo,
  UserRequest,
} from "@kvcluster/protocol";
import type {
  KVCluster,
  KVClusterStatus,
  KVRestoreStatus,
  KVUser,
  KVUserStatus,
} from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import type { ConnectionData, RecoveredIds } from "../observed.ts";

/** Server-side applies a complete object. Planned only if the live object differs. */
export interface ApplyAction {
  readonly type: "apply";
  readonly object: KubeObject;
  /** A merge patch sent before the server-side apply, to remove fields that others added. */
  readonly overwrite?: Readonly<Record<string, unknown>>;
  /** Whether this apply creates the object, and so must not overwrite one of the same name. */
  readonly isNew?: boolean;
  /** The reason for the log and the Event: `created`, or what differed. */
  readonly why: string;
}

/** Creates a Secret with generated contents. Never overwrites an existing one. */
export interface CreateSecretAction {
  readonly type: "createSecret";
  readonly name: string;
  readonly contents: "jwtSecret" | "keyRing" | "peerSecret";
  readonly labels: Readonly<Record<string, string>>;
  /** Whether the Secret is deleted with the KVCluster. */
  readonly isOwned: boolean;
}

/** The IDs of the passwords that the store accepts for a user. */
export type AcceptedIds = readonly string[];

/** An action on a Kubernetes object. Deletions have the observed uid as a precondition. */
export type KubeAction =
  | ApplyAction
  | CreateSecretAction
  /** Issues the certificates that are missing or due for renewal when the action runs. */
  | { readonly type: "renewCertificates"; readonly why: string }
  /** Creates or updates the Secret with a user's password, so that it matches the spec. */
  | { readonly type: "updatePassword"; readonly user: string; readonly accepted: AcceptedIds }
  /** Changes an annotation on a pod, so that the kubelet refreshes its mounted policies file. */
  | { readonly type: "refreshAccess"; readonly pod: string; readonly mark: string }
  /** Promotes a standby, by annotating its pod with the restore plan that it should finish. */
  | {
      readonly type: "promoteFollower";
      readonly pod: string;
      readonly uid: string;
      readonly plan: string;
    }
  /** Adds a new active encryption key to the Secret, if `activeKey` is still the active one. */
  | { readonly type: "rotateKey"; readonly secret: string; readonly activeKey: string }
  /** Deletes unused encryption keys from the Secret, unless the active key has changed. */
  | {
      readonly type: "deleteKeys";
      readonly secret: string;
      readonly activeKey: string;
      readonly keys: readonly string[];
    }
  | { readonly type: "deleteChild"; readonly object: KubeObject; readonly why: string }
  /**
   * Deletes the StatefulSet but keeps its pods. The next reconcile creates the replacement in
   * `object`, which adopts them. Executed only if the API server would accept the replacement,
   * because without a StatefulSet, a drained pod never comes back.
   */
  | {
      readonly type: "orphanStatefulSet";
      readonly uid: string;
      readonly object: KubeObject;
      readonly why: string;
    }
  /** Creates a shard's KVCluster if `uid` is null, and otherwise replaces its whole spec. */
  | { readonly type: "writeShard"; readonly object: KubeObject; readonly uid: string | null }
  /** Deletes an object of a shard. Planned only if shard 0 just confirmed the shard's removal. */
  | { readonly type: "deleteShardObject"; readonly object: KubeObject; readonly why: string }
  /** Sets a volume claim's requested size, to grow it or to cancel a pending expansion. */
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
      /** Whether to delete the pod without a grace period, because its kubelet is gone. */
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
   * Commits a recovery in one write to its new claim, which becomes the store's first volume:
   * records the cluster IDs, and removes the KVRestore as the claim's owner.
   */
  | {
      readonly type: "commitRecovery";
      readonly claim: string;
      readonly uid: string;
      readonly recovered: RecoveredIds;
    }
  /** Labels a claim that no node will use again. It is no longer deleted with the KVCluster. */
  | { readonly type: "supersedeClaim"; readonly claim: string; readonly uid: string }
  /** Deletes a claim, but only after the store has confirmed that `member` isn't a member. */
  | {
      readonly type: "deleteClaim";
      readonly claim: string;
      readonly uid: string;
      readonly member: string;
      readonly why: string;
    };

/** An action in a KVUser's namespace. */
export type KVUserAction =
  | {
      readonly type: "updateSecret";
      readonly user: KVUser;
      readonly accepted: AcceptedIds;
      readonly connection: ConnectionData;
    }
  | { readonly type: "writeStatus"; readonly user: KVUser; readonly status: KVUserStatus };

/** A change to one of the operator's users or roles. An update without `roles` keeps them. */
export type UserChange =
  | { readonly type: "delete" | "deleteRole"; readonly name: string }
  | { readonly type: "putRole"; readonly name: string; readonly permissions: readonly Permission[] }
  | {
      readonly type: "create" | "update";
      readonly name: string;
      readonly user: Partial<Pick<UserRequest, "passwords" | "namespace" | "roles">>;
    };

/**
 * Changes the store's users, in order. It follows all other actions, even if they fail, so that it
 * never delays a repair and no repair delays a revocation.
 */
export interface UsersAction {
  readonly type: "updateUsers";
  /** Marks what the action creates. It changes nothing that has another mark. */
  readonly managedBy: string;
  readonly changes: readonly UserChange[];
}

/** A request to the store. Apart from a UsersAction, a plan has at most one, at its end. */
export type StoreAction =
  | UsersAction
  | { readonly type: "bootstrap"; readonly pod: string }
  /**
   * Adds a learner through the leader, then tells the empty node to join with that learner's ID. If
   * this is interrupted, the next reconcile removes the learner and adds the node under a new ID,
   * because an ID is never given to a second data directory.
   */
  | { readonly type: "addMember"; readonly pod: string; readonly why: string }
  | {
      readonly type: "removeMember";
      readonly member: string;
      readonly nodeId: number;
      readonly why: string;
      /** Whether the removal counts against `spec.repair.replacementsPerDayMax`. */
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
  /** Writes the new cluster IDs of recovered shards to the shard map. Shard 0 comes first. */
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
  /** The Event's CamelCase reason, as listed in `docs/operations/conditions.md`. */
  readonly reason: string;
  /** The Event's message: what was decided and why, with the relevant numbers. */
  readonly note: string;
}

/** What the plan of the KVUsers needs to know about their store. */
export interface StoreForUsers {
  readonly cluster: KVCluster;
  readonly isPaused: boolean;
  readonly connection: ConnectionData;
  /** What the leader reported. Null if it's unknown, or must not be changed now. */
  readonly stored: {
    readonly users: readonly UserInfo[];
    readonly roles: readonly RoleInfo[];
  } | null;
}

/** The result of `plan`: what to execute, record and write. */
export interface Plan {
  /** Executed in order until one fails. KubeActions come first, then StoreActions. */
  readonly actions: readonly Action[];
  /** Kubernetes Events that tell the user why the planned actions are taken. */
  readonly events: readonly EventIntent[];
  /** Kubernetes Events about the changes to the status, recorded before the status is written. */
  readonly statusEvents: readonly EventIntent[];
  /** The complete new status, which is written if it differs from the live one. */
  readonly status: KVClusterStatus;
  /** Delay until the next pass, unless a watch triggers one earlier. */
  readonly requeueAfterMs: number;
  readonly forUsers?: StoreForUsers;
}
