/** What a reconcile pass needs of the world. `kube/` and `members/` implement it, tests fake it. */
import type {
  EventIntent,
  KubeAction,
  KVCluster,
  KVClusterStatus,
  NodeView,
  Observed,
  ObservedPod,
  OperatorDefaults,
  Plan,
  StoreAction,
} from "../model/index.ts";

/**
 * `cached`: as the watches have it, which may be late. `fresh`: asked of the API server now (a read
 * without resourceVersion), before anything that cannot be taken back.
 */
export type ReadMode = "cached" | "fresh";

/** Why the API server did not do what was asked; `code` of every error that `KubePort` throws. */
export type KubeErrorCode =
  | "notFound"
  /** The resourceVersion or uid sent along is not the present one. */
  | "conflict"
  | "alreadyExists"
  /** A version, or the continuation of a list, that has been compacted away. */
  | "gone"
  | "forbidden"
  | "unauthorized"
  /** The API server understood and rejected: a retry of the same will fail again. */
  | "invalid"
  | "tooManyRequests"
  /** A PodDisruptionBudget rejects an eviction now. */
  | "disruptionBudget"
  /** No connection, or a 5xx. */
  | "unavailable"
  /** No response within the time limit; a write may have happened. */
  | "timeout"
  /** We gave up ourselves: the process stops, or lost the Lease. */
  | "aborted"
  /** The response is not what the API promises. */
  | "malformed";

/** Everything of `Observed` but the nodes. */
export type KubeView = Omit<Observed, "nodes" | "now">;

/** The API server as one KVCluster sees it. Errors are `KubeError`s with a stable code. */
export interface KubePort {
  /** The resource, cached unless told otherwise; null when it is gone. */
  cluster(key: ClusterKey, mode?: ReadMode): Promise<KVCluster | null>;
  /**
   * Everything but the nodes, Secrets by name. `fresh` reads at least the StatefulSet, pods and
   * claims again; `cluster` is then the one of a fresh read, too.
   */
  observe(cluster: KVCluster, mode?: ReadMode): Promise<KubeView>;
  execute(cluster: KVCluster, action: KubeAction): Promise<void>;
  /**
   * Writes the complete status, with the resourceVersion of `cluster` as a precondition: a status
   * that was worked out from an old resource must not undo a newer one (it could forget the
   * cluster's id). @throws KubeError of code `conflict` when `cluster` is not the newest
   */
  writeStatus(cluster: KVCluster, status: KVClusterStatus): Promise<void>;
  recordEvent(cluster: KVCluster, event: EventIntent): Promise<void>;
  /** Reads the auth Secret by name for a token of the operator; null when there is none yet. */
  adminSecret(cluster: KVCluster): Promise<Uint8Array | null>;
}

/** The nodes of one store. */
export interface MembersPort {
  /** Asks every pod with an address, in parallel, each within its time limit. */
  queryNodes(cluster: KVCluster, access: NodeAccess): Promise<readonly NodeView[]>;
  /** @throws MembersError with the node's problem code */
  execute(cluster: KVCluster, action: StoreAction, view: StoreAccess): Promise<StoreResult>;
  /**
   * Names of the members by the leader's own response of now, confirmed by a majority of its voters
   * and by a linearizable read: nobody outside it is a member. @throws MembersError when the store
   * cannot prove it
   */
  confirmMembers(cluster: KVCluster, view: StoreAccess): Promise<ReadonlySet<string>>;
  /** The cluster is gone: closes its connections. */
  forget(key: ClusterKey): void;
}

/** What it takes to talk to nodes. */
export interface NodeAccess {
  readonly pods: readonly ObservedPod[];
  /** For tokens of the operator's. */
  readonly secret: Uint8Array;
  /** That have signed the nodes' certificates, PEM. Empty: none is known. */
  readonly caCerts: string;
}

export interface StoreAccess extends NodeAccess {
  readonly nodes: readonly NodeView[];
}

/** `clusterId` after a bootstrap, to be recorded at once. */
export type StoreResult =
  | { readonly type: "done" }
  | { readonly type: "bootstrapped"; readonly clusterId: string };

export interface ClusterKey {
  readonly namespace: string;
  readonly name: string;
}

export interface Clock {
  /** ms since the epoch. */
  now(): number;
}

/** `plan` of the model. Pure. */
export type Planner = (observed: Observed, defaults: OperatorDefaults) => Plan;

export interface ReconcileParts {
  readonly kube: KubePort;
  readonly members: MembersPort;
  readonly clock: Clock;
  readonly plan: Planner;
  /** Clusters of another class are left alone. */
  readonly operatorClass: string;
  readonly defaults: OperatorDefaults;
}
