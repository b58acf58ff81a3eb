/** The ports of a reconcile pass. `kube/` and `members/` implement them, and tests fake them. */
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
 * `cached`: from the watch caches, which may be stale. `fresh`: a consistent read from the API
 * server (without a resourceVersion), required before any irreversible action.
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
  /** Reads the KVCluster, by default from the cache. Returns null if it doesn't exist. */
  cluster(key: ClusterKey, mode?: ReadMode): Promise<KVCluster | null>;
  /**
   * Reads the Kubernetes objects of a cluster. Secrets are always read by name. `fresh` also reads
   * the StatefulSet, pods and claims from the API server, and needs a fresh `cluster`.
   * @throws KubeError
   */
  observe(cluster: KVCluster, mode?: ReadMode): Promise<KubeView>;
  /** Executes an action. Repeating it is safe. @throws KubeError */
  execute(cluster: KVCluster, action: KubeAction): Promise<void>;
  /**
   * Writes the complete status, with the resourceVersion of `cluster` as a precondition: a status
   * that was worked out from an old resource must not undo a newer one (it could forget the
   * cluster's id). @throws KubeError of code `conflict` when `cluster` is not the newest
   */
  writeStatus(cluster: KVCluster, status: KVClusterStatus): Promise<void>;
  /** Records an Event on the KVCluster. Repeats are merged into a series. @throws KubeError */
  recordEvent(cluster: KVCluster, event: EventIntent): Promise<void>;
  /** The secret that signs the operator's tokens. Returns null if its Secret doesn't exist. */
  adminSecret(cluster: KVCluster): Promise<Uint8Array | null>;
}

/** The nodes of one store. */
export interface MembersPort {
  /** Queries all pods that have an IP, in parallel. One that times out is `unreachable`. */
  queryNodes(cluster: KVCluster, access: NodeAccess): Promise<readonly NodeView[]>;
  /** Sends a request to the store. @throws MembersError with the node's error code */
  execute(cluster: KVCluster, action: StoreAction, view: StoreAccess): Promise<StoreResult>;
  /**
   * The names of the current members, from the leader, confirmed by a majority of the voters and a
   * linearizable read.
   * @throws MembersError if the store can't confirm them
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
  /** The CAs of the nodes' certificates, in PEM. Empty if none is known. */
  readonly caCerts: string;
}

/** `NodeAccess`, and the responses from which the leader is chosen. */
export interface StoreAccess extends NodeAccess {
  readonly nodes: readonly NodeView[];
}

/** `clusterId` after a bootstrap, to be recorded at once. */
export type StoreResult =
  | { readonly type: "done" }
  | { readonly type: "bootstrapped"; readonly clusterId: string };

/** Identifies a KVCluster. */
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

/** The ports and settings that `reconcile` needs. */
export interface ReconcileParts {
  readonly kube: KubePort;
  readonly members: MembersPort;
  readonly clock: Clock;
  readonly plan: Planner;
  /** This operator's class. It ignores clusters of another class. */
  readonly operatorClass: string;
  readonly defaults: OperatorDefaults;
}
