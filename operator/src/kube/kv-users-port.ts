/** Implements `KVUsersPort`. A Secret is a KVUser's only if it names that very object as its owner. */
import {
  type KVUser,
  type KVUserAction,
  kvUserName,
  kvUserSecretName,
  type ObservedKVUsers,
  type ObservedUserSecret,
} from "../model/index.ts";
import type { ClusterKey, KVUsersPort, ReadMode } from "../reconcile/index.ts";
import type { Caches } from "./cache/caches.ts";
import type { KubeConnection } from "./client/connection.ts";
import { isOwnedBy } from "./client/decode-json.ts";
import { isKubeError } from "./client/kube-error.ts";
import { applyObject } from "./client/objects.ts";
import { listObjects } from "./client/page-list.ts";
import { resources } from "./client/resources.ts";
import type { KubeClock } from "./clock.ts";
import { observeKVUsers } from "./observe/kv-users.ts";
import { readUserSecret, type UserSecret, updateUserSecret } from "./secrets/user-secrets.ts";

/** Time limit of a call, so that a slow webhook in a KVUser's namespace doesn't hold up the store. */
const CALL_MS_MAX = 5_000;
/** How long Secrets are remembered. They can't be watched, and a busy store has a pass a second. */
const SECRETS_AGE_MS_MAX = 20_000;

const { apiVersion, kind } = resources.kvUser;

function secretOf({ metadata: { namespace, name, uid } }: KVUser): UserSecret {
  const ownerReferences = [{ apiVersion, kind, name, uid, controller: true }];
  return {
    username: kvUserName({ namespace, name }),
    metadata: { namespace, name: kvUserSecretName(name), ownerReferences },
    isOurs: ({ metadata }) => isOwnedBy(metadata, uid),
  };
}

interface Parts {
  readonly connection: KubeConnection;
  readonly caches: Pick<Caches, "users" | "watchNamespaces">;
  readonly clock: Pick<KubeClock, "monotonic">;
}

export class ApiServerUsers implements KVUsersPort {
  readonly #parts: Parts;
  /** The Secrets that were read, by their KVUser's UID. */
  readonly #secrets = new Map<string, ObservedUserSecret>();
  #forgetsAt = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async list(cluster: ClusterKey, mode: ReadMode): Promise<ObservedKVUsers> {
    const { caches, connection } = this.#parts;
    const watched = caches.watchNamespaces;
    if (mode === "cached") return observeKVUsers(cluster, caches.users(), watched);
    const lists = (watched.length === 0 ? [null] : watched).map((namespace) =>
      listObjects(connection, { resource: resources.kvUser, namespace, isShared: true }),
    );
    const all = (await Promise.all(lists)).flatMap(({ objects }) => objects);
    return observeKVUsers(cluster, all, watched);
  }

  async secret(user: KVUser): Promise<ObservedUserSecret> {
    const [{ uid }, now] = [user.metadata, this.#parts.clock.monotonic()];
    if (now >= this.#forgetsAt) {
      this.#secrets.clear();
      this.#forgetsAt = now + SECRETS_AGE_MS_MAX;
    }
    const secret =
      this.#secrets.get(uid) ?? (await readUserSecret(this.#connect(), secretOf(user)));
    this.#secrets.set(uid, secret);
    return secret;
  }

  async execute(action: KVUserAction): Promise<void> {
    const { user } = action;
    const { namespace, name, uid, resourceVersion } = user.metadata;
    if (action.type === "updateSecret") {
      this.#secrets.delete(uid);
      const wanted = { user: user.spec, accepted: action.accepted, entries: action.connection };
      return await updateUserSecret(this.#connect(), secretOf(user), wanted);
    }
    const metadata = { namespace, name, resourceVersion };
    const intent = { apiVersion, kind, metadata, status: action.status };
    try {
      await applyObject(this.#connect(), intent, "status");
    } catch (error) {
      // The KVUser has changed, which triggers another pass.
      if (!isKubeError(error, "conflict", "notFound")) throw error;
    }
  }

  #connect(): KubeConnection {
    return this.#parts.connection.within(AbortSignal.timeout(CALL_MS_MAX));
  }
}
