/**
 * The watch caches, and the mapping from a changed object to its KVCluster. Nothing may be
 * reconciled before `hasSynced`. `isFresh` is for the readiness probe.
 */

import {
  type Capabilities,
  CLUSTER_LABEL,
  INSTANCE_LABEL,
  POD_SELECTOR,
  parentName,
} from "../../model/index.ts";
import type { ClusterKey } from "../../reconcile/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, labelOf, textOf } from "../client/decode-json.ts";
import type { KubeError } from "../client/kube-error.ts";
import { requireWhole } from "../client/oversized.ts";
import { type Resource, resources } from "../client/resources.ts";
import { type KubeClock, pause } from "../clock.ts";
import { clusterOfUser } from "../observe/kv-users.ts";
import { MonitoringKinds } from "./monitoring-kinds.ts";
import { isMoreThanStatus } from "./object-store.ts";
import type { ReflectorHooks } from "./reflector.ts";
import { type CacheReport, ResourceCache } from "./resource-cache.ts";

export interface CachesOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  readonly random: () => number;
  /** The namespaces to watch. Empty means all. */
  readonly watchNamespaces: readonly string[];
  /** Called when any object of a cluster changes. It must only enqueue the key. */
  readonly onChange: (key: ClusterKey) => void;
  readonly hooks?: ReflectorHooks;
  /** Called when API discovery fails. Discovery is retried a minute later. */
  readonly onDiscoveryFailure?: (error: KubeError) => void;
}

const MANAGED = "app.kubernetes.io/managed-by=kvcluster-operator";
const SYNC_POLL_MS = 50;
const CONTACT_AGE_MAX_MS = 300_000;

const CHILDREN: readonly Resource[] = [
  resources.statefulSet,
  resources.service,
  resources.configMap,
  resources.podDisruptionBudget,
  resources.networkPolicy,
  resources.cronJob,
  resources.serviceAccount,
];

/** The watch caches of all kinds that the operator reads. Start them with `run`. */
export class Caches {
  readonly #options: CachesOptions;
  readonly #clusters: ResourceCache;
  readonly #restores: ResourceCache;
  readonly #users: ResourceCache;
  readonly #pods: ResourceCache;
  readonly #claims: ResourceCache;
  readonly #children: readonly ResourceCache[];
  readonly #monitoring: MonitoringKinds;

  constructor(options: CachesOptions) {
    this.#options = options;
    const { connection, clock, random, watchNamespaces, hooks } = options;
    const { onChange, onDiscoveryFailure } = options;
    const toOwner = (object: LiveObject): void => this.#enqueueOwner(object);
    // Ignore status-only changes, so that a reconcile's status write doesn't trigger another.
    this.#clusters = new ResourceCache({
      ...{ connection, clock, random, namespaces: watchNamespaces },
      resource: resources.kvCluster,
      onChange: ({ metadata: { namespace, name } }) => {
        onChange({ namespace, name });
        this.#enqueueShards({ namespace, name });
        this.#enqueueParent({ namespace, name });
      },
      isChange: (object, before) => {
        // Reconcile a shard's parent on any change, because the parent tracks the shard's status.
        this.#enqueueParent(object.metadata);
        return isMoreThanStatus(object, before);
      },
      ...(hooks === undefined ? {} : { hooks }),
    });
    // Watch KVRestores, including status changes, which decide the next step of a recovery.
    this.#restores = new ResourceCache({
      ...{ connection, clock, random, namespaces: watchNamespaces },
      resource: resources.kvRestore,
      onChange: (restore) => {
        const name = textOf(at(restore, "spec", "cluster"));
        if (name !== null) onChange({ namespace: restore.metadata.namespace, name });
      },
      ...(hooks === undefined ? {} : { hooks }),
    });
    this.#users = new ResourceCache({
      ...{ connection, clock, random, namespaces: watchNamespaces },
      resource: resources.kvUser,
      onChange: (user) => onChange(clusterOfUser(user)),
      ...(hooks === undefined ? {} : { hooks }),
    });
    this.#pods = this.#create(resources.pod, POD_SELECTOR, toOwner);
    this.#claims = this.#create(resources.claim, POD_SELECTOR, toOwner);
    this.#children = CHILDREN.map((kind) => this.#create(kind, MANAGED, toOwner));
    this.#monitoring = new MonitoringKinds({
      connection,
      clock,
      createCache: (kind, onSynced) => this.#createOptional(kind, onSynced),
      onChange: () => this.enqueueAll(),
      ...(onDiscoveryFailure === undefined ? {} : { onFailure: onDiscoveryFailure }),
    });
  }

  get hasSynced(): boolean {
    return this.#monitoring.isDiscovered && this.#required.every((cache) => cache.hasSynced);
  }

  /** Whether every watch has heard from the API server in the last five minutes. */
  get isFresh(): boolean {
    const reports = this.#required.map((cache) => cache.report());
    return reports.every(({ contactAgeMs }) => (contactAgeMs ?? Infinity) < CONTACT_AGE_MAX_MS);
  }

  get capabilities(): Capabilities {
    return this.#monitoring.capabilities;
  }

  get #required(): readonly ResourceCache[] {
    const own = [this.#clusters, this.#restores, this.#users];
    return [...own, this.#pods, this.#claims, ...this.#children];
  }

  /** Runs the watches until `signal` aborts. On a bug, it stops them all and rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const life = new AbortController();
    const all = AbortSignal.any([signal, life.signal]);
    try {
      const parts = [...this.#required, this.#monitoring];
      await Promise.all(parts.map((part) => part.run(all)));
    } finally {
      life.abort();
    }
  }

  /** Resolves once all caches have synced, or when `signal` aborts. */
  async waitForSync(signal: AbortSignal): Promise<void> {
    while (!this.hasSynced && !signal.aborted) {
      await pause(this.#options.clock, SYNC_POLL_MS, signal);
    }
  }

  /** Enqueues every cluster, after a change that affects them all. */
  enqueueAll(): void {
    for (const { metadata } of this.#clusters.all()) {
      this.#options.onChange({ namespace: metadata.namespace, name: metadata.name });
    }
    for (const user of this.users()) this.#options.onChange(clusterOfUser(user));
  }

  get watchNamespaces(): readonly string[] {
    return this.#options.watchNamespaces;
  }

  /** Returns the KVUsers of all clusters. */
  users(): readonly LiveObject[] {
    return this.#users.all();
  }

  cluster(key: ClusterKey): LiveObject | null {
    return this.#clusters.get(key);
  }

  /** Returns the KVRestores in a namespace, whichever cluster they belong to. */
  restoresIn(namespace: string): readonly LiveObject[] {
    return this.#restores.inNamespace(namespace);
  }

  podsOf(key: ClusterKey): readonly LiveObject[] {
    return ownedBy(key, INSTANCE_LABEL, this.#pods.inNamespace(key.namespace));
  }

  claimsOf(key: ClusterKey): readonly LiveObject[] {
    return ownedBy(key, INSTANCE_LABEL, this.#claims.inNamespace(key.namespace));
  }

  /** Returns a cluster's child objects, except Secrets, pods and claims. */
  childrenOf(key: ClusterKey): readonly LiveObject[] {
    const children = this.#children.flatMap((cache) => cache.inNamespace(key.namespace));
    const monitoring = this.#monitoring.inNamespace(key.namespace);
    return ownedBy(key, CLUSTER_LABEL, [...children, ...monitoring]);
  }

  reports(): readonly CacheReport[] {
    return [...this.#required.map((cache) => cache.report()), ...this.#monitoring.reports()];
  }

  #create(
    resource: Resource,
    labelSelector: string,
    onChange: (object: LiveObject) => void,
  ): ResourceCache {
    const { connection, clock, random, watchNamespaces, hooks } = this.#options;
    return new ResourceCache({
      ...{ connection, clock, random, resource, onChange, labelSelector },
      namespaces: watchNamespaces,
      ...(hooks === undefined ? {} : { hooks }),
    });
  }

  #createOptional(resource: Resource, onSynced: () => void): ResourceCache {
    const { connection, clock, random, watchNamespaces, hooks } = this.#options;
    return new ResourceCache({
      ...{ connection, clock, random, resource, labelSelector: MANAGED },
      namespaces: watchNamespaces,
      onChange: (object) => this.#enqueueOwner(object),
      hooks: {
        ...hooks,
        onListed: (kind, reason, objects) => {
          hooks?.onListed?.(kind, reason, objects);
          if (reason === "start") onSynced();
        },
      },
    });
  }

  #enqueueOwner(object: LiveObject): void {
    const name = labelOf(object, CLUSTER_LABEL) ?? labelOf(object, INSTANCE_LABEL);
    if (name === null) return;
    const key = { namespace: object.metadata.namespace, name };
    this.#options.onChange(key);
    // A changed ConfigMap also enqueues the cluster's shards, as they mount its access policies.
    if (object.kind === "ConfigMap") this.#enqueueShards(key);
  }

  #enqueueParent({ namespace, name }: ClusterKey): void {
    const key = { namespace, name: parentName(name) ?? "" };
    if (this.cluster(key) !== null) this.#options.onChange(key);
  }

  #enqueueShards({ namespace, name }: ClusterKey): void {
    for (const { metadata } of this.#clusters.inNamespace(namespace)) {
      if (parentName(metadata.name) !== name) continue;
      this.#options.onChange({ namespace, name: metadata.name });
    }
  }
}

function ownedBy(
  key: ClusterKey,
  label: string,
  objects: readonly LiveObject[],
): readonly LiveObject[] {
  return objects.filter((object) => labelOf(object, label) === key.name).map(requireWhole);
}
