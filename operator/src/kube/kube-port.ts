/** The reconciler's interface to the API server. It assembles the modules of this directory. */

import {
  API_GROUP,
  API_VERSION,
  type EventIntent,
  type KubeAction,
  type KVCluster,
  type KVClusterStatus,
  namesOf,
} from "../model/index.ts";
import type { ClusterKey, KubePort, KubeView, ReadMode } from "../reconcile/index.ts";
import type { Caches } from "./cache/caches.ts";
import { AbsenceMemory } from "./cache/missing-pods.ts";
import { MutationMemory } from "./cache/mutation-memory.ts";
import { OwnWrites } from "./cache/own-writes.ts";
import type { KubeConnection } from "./client/connection.ts";
import { applyObject, readObject } from "./client/objects.ts";
import { resources } from "./client/resources.ts";
import type { KubeClock } from "./clock.ts";
import { execute } from "./cluster-actions.ts";
import type { EventRecorder } from "./event-recorder.ts";
import { ApiServerUsers } from "./kv-users-port.ts";
import { type ObserveParts, observeCluster } from "./observe/cluster.ts";
import { decodeCluster } from "./observe/shards.ts";
import { renewCertificates } from "./secrets/certificate-renewal.ts";
import { secretBytes, secretKeys } from "./secrets/generated-secrets.ts";
import { changeKeyRing } from "./secrets/key-ring.ts";
import type { TokenIssuer } from "./secrets/token-issuer.ts";
import { updatePassword } from "./secrets/user-secrets.ts";

export interface KubePortOptions {
  readonly connection: KubeConnection;
  /** The running watch caches. The port must not be used before they have synced. */
  readonly caches: Caches;
  /** The running tracker of the Kubernetes service account token issuer. */
  readonly issuer: TokenIssuer;
  readonly events: EventRecorder;
  readonly clock: KubeClock;
}

/** Implements `KubePort` on the caches and the connection. */
export function createKubePort(options: KubePortOptions): KubePort {
  return new ApiServerPort(options);
}

class ApiServerPort implements KubePort {
  readonly users: ApiServerUsers;
  readonly #connection: KubeConnection;
  readonly #caches: Caches;
  readonly #events: EventRecorder;
  readonly #clock: KubeClock;
  readonly #observe: ObserveParts;
  readonly #ownWrites = new OwnWrites();
  readonly #mutations = new MutationMemory();
  readonly #absences: AbsenceMemory;
  /** The resourceVersion that a cluster got from an earlier write in the same reconcile. */
  readonly #versions = new WeakMap<KVCluster["metadata"], string>();

  constructor({ connection, caches, issuer, events, clock }: KubePortOptions) {
    this.users = new ApiServerUsers({ connection, caches, clock });
    this.#connection = connection;
    this.#caches = caches;
    this.#events = events;
    this.#clock = clock;
    this.#absences = new AbsenceMemory(clock);
    const memories = { mutations: this.#mutations, absences: this.#absences };
    this.#observe = { connection, caches, issuer, ...memories };
  }

  async cluster(key: ClusterKey, mode: ReadMode = "cached"): Promise<KVCluster | null> {
    if (mode === "fresh") {
      const target = { resource: resources.kvCluster, key };
      return decodeCluster(await readObject(this.#connection, target));
    }
    const cached = this.#caches.cluster(key);
    if (cached === null) {
      this.#ownWrites.forget(key);
      this.#mutations.forget(key);
      this.#absences.forget(key);
      return null;
    }
    try {
      return decodeCluster(this.#ownWrites.newest(cached));
    } catch (error) {
      // Its status stays: it holds the store's records, and can't be rewritten without reading it.
      const why = error instanceof Error ? error.message : String(error);
      const note = `this resource isn't reconciled: ${why}`;
      const event = { type: "Warning", reason: "Misconfigured", note } as const;
      await this.#events.record(cached, event).catch(() => undefined);
      throw error;
    }
  }

  async observe(cluster: KVCluster, mode: ReadMode = "cached"): Promise<KubeView> {
    return await observeCluster(this.#observe, cluster, mode);
  }

  async execute(cluster: KVCluster, action: KubeAction): Promise<void> {
    if (action.type === "renewCertificates") {
      return await renewCertificates(this.#connection, cluster, this.#clock.now());
    }
    if (action.type === "rotateKey" || action.type === "deleteKeys") {
      return await changeKeyRing(this.#connection, cluster, action);
    }
    if (action.type === "updatePassword") {
      const { namespace, name, uid } = cluster.metadata;
      const fresh = await this.cluster({ namespace, name }, "fresh");
      if (fresh?.metadata.uid !== uid || fresh.spec.paused) return;
      return await updatePassword(this.#connection, fresh, action);
    }
    const applied = await execute(this.#connection, cluster, action);
    if (applied === null) return;
    this.#mutations.note(cluster.metadata, applied.intent, applied.response);
  }

  async writeStatus(cluster: KVCluster, status: KVClusterStatus): Promise<void> {
    const { namespace, name } = cluster.metadata;
    const version = this.#versions.get(cluster.metadata) ?? cluster.metadata.resourceVersion;
    const intent = {
      apiVersion: `${API_GROUP}/${API_VERSION}`,
      kind: "KVCluster",
      // Send the resourceVersion, so a recreated object isn't written. A uid would be ignored.
      metadata: { namespace, name, resourceVersion: version },
      status,
    };
    const written = await applyObject(this.#connection, intent, "status");
    this.#versions.set(cluster.metadata, written.metadata.resourceVersion);
    this.#ownWrites.note(written, version);
  }

  async recordEvent(cluster: KVCluster, event: EventIntent): Promise<void> {
    await this.#events.record(cluster, event);
  }

  async adminSecret(cluster: KVCluster): Promise<Uint8Array | null> {
    const key = { namespace: cluster.metadata.namespace, name: namesOf(cluster).authSecret };
    const target = { resource: resources.secret, key };
    const secret = await readObject(this.#connection, target, { isConcealed: true });
    return secret === null ? null : secretBytes(secret, secretKeys.jwtSecret);
  }
}
