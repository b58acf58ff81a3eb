/** The ports of a reconcile pass. `kube/` and `members/` implement them, and tests fake them. */
import type {
  EventIntent,
  KubeAction,
  KVCluster,
  KVClusterStatus,
  KVUser,
  KVUserAction,
  NodeView,
  Observed,
  ObservedKVUsers,
  ObservedPod,
  ObservedUserSecret,
  OperatorDefaults,
  Plan,
  StoreAction,
} from "../model/index.ts";

/**
 * `cached`: from the watch caches, which may be stale. `fresh`: a consistent read from the API
 * server (without a resourceVersion), required before any irreversible action or alarm.
 */
export type ReadMode = "cached" | "fresh";

/** Why an API server request failed. It's the `code` of every error that `KubePort` throws. */
export type KubeErrorCode =
  | "notFound"
  /** The request's resourceVersion or UID isn't the current one. */
  | "conflict"
  | "alreadyExists"
  /** The resourceVersion or the list's continue token has been compacted. */
  | "gone"
  | "forbidden"
  | "unauthorized"
  /** The API server rejected the request as invalid, so a retry would fail again. */
  | "invalid"
  | "tooManyRequests"
  /** A PodDisruptionBudget rejects an eviction now. */
  | "disruptionBudget"
  /** The connection failed, or the API server returned a 5xx status. */
  | "unavailable"
  /** The request timed out. A write may still have taken effect. */
  | "timeout"
  /** The operator canceled the request because it is stopping or has lost the Lease. */
  | "aborted"
  /** The response doesn't have the format that the API specifies. */
  | "malformed";

/** What a reconcile has read from Kubernetes, before it queries the nodes. */
export type KubeView = Omit<Observed, "nodes" | "now">;

/** The API server as one KVCluster sees it. Errors are `KubeError`s with a stable code. */
export interface KubePort {
  /** Reads the KVCluster, by default from the cache. Returns null if it doesn't exist. */
  cluster(key: ClusterKey, mode?: ReadMode): Promise<KVCluster | null>;
  /**
   * Reads the Kubernetes objects of a cluster. Secrets are always read by name. `fresh` also reads
   * the StatefulSets, Services, pods and claims from the API server, and needs a fresh `cluster`.
   * @throws KubeError
   */
  observe(cluster: KVCluster, mode?: ReadMode): Promise<KubeView>;
  /**
   * Executes an action. Repeating it is safe.
   * @throws KubeError
   */
  execute(cluster: KVCluster, action: KubeAction): Promise<void>;
  /**
   * Writes the complete status, with the resourceVersion of `cluster` as a precondition. A status
   * computed from a stale resource must not overwrite a newer one, or the cluster ID could be lost.
   * @throws KubeError of code `conflict` if `cluster` is stale
   */
  writeStatus(cluster: KVCluster, status: KVClusterStatus): Promise<void>;
  /**
   * Records an Event on the KVCluster. Repeats are merged into a series.
   * @throws KubeError
   */
  recordEvent(cluster: KVCluster, event: EventIntent): Promise<void>;
  /** The secret that signs the operator's tokens. Returns null if its Secret doesn't exist. */
  adminSecret(cluster: KVCluster): Promise<Uint8Array | null>;
  readonly users: KVUsersPort;
}

/** The KVUsers and their Secrets. Errors are `KubeError`s. */
export interface KVUsersPort {
  list(cluster: ClusterKey, mode: ReadMode): Promise<ObservedKVUsers>;
  /** Reads a KVUser's Secret. The result may lack others' changes of the last seconds. */
  secret(user: KVUser): Promise<ObservedUserSecret>;
  execute(action: KVUserAction): Promise<void>;
}

/** The interface through which a reconcile sends requests to the nodes of one store. */
export interface MembersPort {
  /** Queries all pods that have an IP, in parallel. One that times out is `unreachable`. */
  queryNodes(cluster: KVCluster, access: NodeAccess): Promise<readonly NodeView[]>;
  /**
   * Sends a request to the store.
   * @throws MembersError with the node's error code
   */
  execute(cluster: KVCluster, action: StoreAction, view: StoreAccess): Promise<StoreResult>;
  /**
   * The names of the current members, from the leader, confirmed by a majority of the voters and a
   * linearizable read.
   * @throws MembersError if the store can't confirm them
   */
  confirmMembers(cluster: KVCluster, view: StoreAccess): Promise<ReadonlySet<string>>;
  /** Closes the connections of a cluster that no longer exists. */
  forget(key: ClusterKey): void;
}

/** The information that the operator needs to call the nodes. */
export interface NodeAccess {
  readonly pods: readonly ObservedPod[];
  /** The secret that signs the operator's tokens. */
  readonly secret: Uint8Array;
  /** The CAs of the nodes' certificates, in PEM. Empty if none is known. */
  readonly caCerts: string;
}

/** What the operator needs to call a store: credentials, pods, and each node's latest response. */
export interface StoreAccess extends NodeAccess {
  readonly nodes: readonly NodeView[];
}

/** The result of a store request. A bootstrap returns `clusterId`, which is recorded at once. */
export type StoreResult =
  | { readonly type: "done" }
  | { readonly type: "bootstrapped"; readonly clusterId: string };

/** Identifies a KVCluster. */
export interface ClusterKey {
  readonly namespace: string;
  readonly name: string;
}

export interface Clock {
  /** Returns the current time in ms since the epoch. */
  now(): number;
}

/** The signature of the model's pure `plan` function. */
export type Planner = (observed: Observed, defaults: OperatorDefaults) => Plan;

/** The ports and settings that `reconcile` needs. */
export interface ReconcileOptions {
  readonly kube: KubePort;
  readonly members: MembersPort;
  readonly clock: Clock;
  readonly plan: Planner;
  /** This operator's class. It ignores clusters of another class. */
  readonly operatorClass: string;
  readonly defaults: OperatorDefaults;
}
