/** A simulated API server for KVUsers and their Secrets. The operator's real port runs on it. */
import type { KubeConnection, KubeRequest } from "../../src/kube/client/connection.ts";
import type { LiveObject } from "../../src/kube/client/decode-json.ts";
import { KubeError } from "../../src/kube/client/kube-error.ts";
import { ApiServerUsers } from "../../src/kube/kv-users-port.ts";
import type { KVUser, OwnerReference } from "../../src/model/index.ts";
import type { KVUsersPort } from "../../src/reconcile/index.ts";

interface Secret {
  readonly metadata: { readonly ownerReferences?: readonly OwnerReference[] };
  readonly data: Readonly<Record<string, string>>;
}

export class SimKVUsers {
  /** The KVUsers by `NAMESPACE/NAME`, like the Secrets. */
  readonly users: Map<string, KVUser> = new Map();
  readonly secrets: Map<string, Secret> = new Map();
  /** The Secrets for which every request fails. */
  readonly forbidden: Set<string> = new Set();
  readonly watched: string[] = [];
  /** What a hanging cache shows. */
  cached: readonly KVUser[] | null = null;
  #version = 0;

  /** Creates a KVUser of the store `test/demo`, or changes fields of its spec. */
  apply(key: string, changes: Partial<KVUser["spec"]> = {}): void {
    const [namespace = "", name = ""] = key.split("/");
    const generation = ++this.#version;
    const uid = String(generation).padStart(6, "0");
    const cluster = { namespace: "test", name: "demo" };
    const live = this.users.get(key) ?? {
      metadata: { namespace, name, uid, creationTimestamp: uid, resourceVersion: "1" },
      spec: { cluster, passwordGeneration: 1, keepPreviousPassword: true },
    };
    const metadata = { ...live.metadata, generation };
    this.users.set(key, { ...live, metadata, spec: { ...live.spec, ...changes } });
  }

  /** Deletes a KVUser, and the Secret that it owns. */
  delete(key: string): void {
    this.users.delete(key);
    const secret = `${key}-kvuser`;
    if (this.secrets.get(secret)?.metadata.ownerReferences) this.secrets.delete(secret);
  }

  /** Returns a port that remembers no Secret yet. */
  port(): KVUsersPort {
    const connection = {
      within: () => connection,
      request: async (request: KubeRequest) => this.#respond(request),
    } as unknown as KubeConnection;
    const users = () => (this.cached ?? this.#visible()) as unknown as LiveObject[];
    const caches = { users, watchNamespaces: this.watched };
    return new ApiServerUsers({ connection, caches, clock: { monotonic: () => 0 } });
  }

  #visible(namespaces: readonly string[] = this.watched): readonly KVUser[] {
    return [...this.users.values()].filter(
      ({ metadata }) => namespaces.length === 0 || namespaces.includes(metadata.namespace),
    );
  }

  #respond({ method, path, body }: KubeRequest): unknown {
    const sent = Object(body);
    const [namespace, plural, name = sent.metadata?.name] =
      path.split("/namespaces/")[1]?.split("/") ?? [];
    const key = `${namespace}/${name}`;
    const metadata = { namespace, name, uid: key, resourceVersion: "1" };
    if (name === undefined) return { metadata, items: this.#visible(namespace ? [namespace] : []) };
    if (plural === "kvusers") {
      const user = this.users.get(key);
      if (user !== undefined) this.users.set(key, { ...user, status: sent.status });
      return { metadata };
    }
    if (this.forbidden.has(key)) throw new KubeError("forbidden", key);
    const secret: Secret | undefined = method === "POST" ? sent : this.secrets.get(key);
    if (secret === undefined) throw new KubeError("notFound", key);
    const data = { ...secret.data, ...sent.data };
    if (method !== "GET") this.secrets.set(key, { ...secret, data });
    return { data, metadata: { ...secret.metadata, ...metadata } };
  }
}
