/**
 * Plans the KVUsers of one store. Each gets a Secret, a user with a key namespace, and a role. None
 * has a finalizer: the store loses every marked user and role that no KVUser accounts for, and
 * Kubernetes deletes the Secret with its owner. Keys are never deleted.
 */
import type { Permission, RoleInfo, UserInfo } from "@kvcluster/protocol";
import type { KVCluster, KVUser } from "../../api/types.ts";
import { caCertsToPublish } from "../../desired/config/ca-config-map.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import { schemeOf, serviceHosts } from "../../desired/tls.ts";
import { KV_USER_MANAGER, kvUserName, ports } from "../../names.ts";
import type { Observed, ObservedKVUsers, ObservedUserSecret } from "../../observed.ts";
import type { KVUserAction, StoreForUsers, UserChange } from "../action.ts";
import type { Facts } from "../facts/facts.ts";
import { passwordChange, storedAccounts, userChanges } from "./accounts.ts";
import { type Admitted, admit, isWatched } from "./admission.ts";
import { hasReason, type UserFinding } from "./status.ts";

/** The work for one user. Its failure affects no other task. */
export interface UserTask {
  /** The user's name in the store. */
  readonly name: string;
  readonly changes: readonly UserChange[];
  readonly secret?: KVUserAction;
  readonly finding?: UserFinding;
}

export function storeForUsers(observed: Observed, { spec, recovery }: Facts): StoreForUsers {
  const { cluster } = observed;
  const { users, roles } = storedAccounts(observed);
  const isFrozen = spec.paused || recovery !== null || cluster.status?.copyOf !== undefined;
  const origin = `${schemeOf(cluster)}://${serviceHosts(cluster)[0]}`;
  const caCerts = caCertsToPublish(observed);
  return {
    cluster,
    isPaused: spec.paused,
    connection: {
      endpoint: `${origin}:${ports.http}`,
      "etcd-endpoint": spec.etcd.enabled ? `${origin}:${ports.etcd}` : null,
      ...(caCerts === "" ? {} : { "ca.crt": caCerts }),
    },
    stored: users && roles && !isFrozen ? { users, roles } : null,
  };
}

/**
 * Returns the tasks, the most urgent first.
 * @param store null if the KVCluster doesn't exist
 * @param secrets those of the admitted KVUsers
 */
export function planKVUsers(
  store: StoreForUsers | null,
  kvUsers: ObservedKVUsers,
  secrets: ReadonlyMap<KVUser, ObservedUserSecret>,
): readonly UserTask[] {
  if (store === null)
    return kvUsers.valid.map((user) => report({ user, reason: "ClusterNotFound" }));
  const admitted = admit(store.cluster, kvUsers);
  const allowed = new Set(store.cluster.spec.auth.userNamespaces?.map(({ name }) => name));
  const others = kvUsers.valid.filter((one) => admitted.every(({ user }) => user !== one));
  const rejected = others.map((user) => {
    const reason = allowed.has(user.metadata.namespace) ? "TooManyUsers" : "NamespaceNotAllowed";
    return report({ user, reason });
  });
  const failures = ({ user }: Admitted): number => Number(hasReason(user, "RequestFailed"));
  const updates = admitted
    .toSorted((a, b) => failures(a) - failures(b))
    .map((one) => planUser(store, one, secrets.get(one.user)));
  return [...planRevocations(store, kvUsers, admitted), ...updates, ...rejected];
}

function report(finding: UserFinding): UserTask {
  return { name: kvUserName(finding.user.metadata), changes: [], finding };
}

function isOurs({ managedBy }: UserInfo | RoleInfo): boolean {
  return managedBy === KV_USER_MANAGER;
}

/** Returns the entry of `spec.auth.userNamespaces` that a stored user or role belongs to. */
function allowanceOf({ spec }: KVCluster, user: string) {
  return spec.auth.userNamespaces?.find(({ name: namespace }) =>
    user.startsWith(kvUserName({ namespace, name: "" })),
  );
}

/** A user outside of its prefix is deleted too, because the store may reject its update. */
function isConfined(cluster: KVCluster, { name, namespace = "" }: UserInfo): boolean {
  const allowance = allowanceOf(cluster, name);
  return allowance !== undefined && namespace.startsWith(allowance.prefix);
}

function planRevocations(
  { cluster, stored }: StoreForUsers,
  kvUsers: ObservedKVUsers,
  admitted: readonly Admitted[],
): readonly UserTask[] {
  if (stored === null) return [];
  const existing = [...admitted.map(({ user }) => user.metadata), ...kvUsers.unreadable];
  const names = new Set(existing.map(kvUserName));
  const isKept = ({ name }: UserInfo | RoleInfo): boolean => {
    const allowance = allowanceOf(cluster, name);
    return allowance !== undefined && (names.has(name) || !isWatched(kvUsers, allowance.name));
  };
  const users = stored.users
    .filter(isOurs)
    .filter((one) => !isKept(one) || !isConfined(cluster, one));
  const roles = stored.roles.filter(isOurs).filter((one) => !isKept(one));
  return [
    ...users.map(({ name }): UserTask => ({ name, changes: [{ type: "delete", name }] })),
    ...roles.map(({ name }): UserTask => ({ name, changes: [{ type: "deleteRole", name }] })),
  ];
}

function planUser(store: StoreForUsers, admitted: Admitted, secret: ObservedUserSecret): UserTask {
  const { user, prefix } = admitted;
  const { stored, connection } = store;
  const name = kvUserName(user.metadata);
  const found = (reason: UserFinding["reason"]): UserTask => report({ user, reason, prefix });
  const live = stored?.users.find((one) => one.name === name);
  const role = stored?.roles.find((one) => one.name === name);
  if ([live, role].some((one) => one !== undefined && !isOurs(one))) return found("NameTaken");
  const accepted = live?.passwordIds ?? [];
  const action = { type: "updateSecret", user, accepted, connection } as const;
  const isDue = isOutdated(secret, action);
  if (stored === null) {
    // An election changes no status. A first Secret waits for the store, and so do its pods.
    const isReady = hasReason(user, "AsSpecified") && user.status?.prefix === prefix;
    const exists = typeof secret === "object";
    const task = found(isReady && exists ? "AsSpecified" : "ClusterUnavailable");
    return isDue && exists && !store.isPaused ? { ...task, secret: action } : task;
  }
  const wanted = { ...user.spec, name, namespace: prefix, roles: [name] };
  const changes = [...roleChanges(user, role), ...userChanges(wanted, secret, live)];
  if (secret === "unmanaged") return { ...found("SecretTaken"), changes };
  if (isDue) return { ...found("Updating"), changes, secret: action };
  if (changes.length > 0) return { ...found("Updating"), changes };
  return found(admitted.lacksQuota ? "TooManyQuotas" : "AsSpecified");
}

function isOutdated(
  secret: ObservedUserSecret,
  { user, accepted, connection }: Extract<KVUserAction, { type: "updateSecret" }>,
): boolean {
  if (typeof secret !== "object") return secret === undefined;
  const entries = Object.entries({ ...connection, username: kvUserName(user.metadata) });
  const differs = entries.some(([key, text]) => secret.connection[key] !== text);
  return differs || passwordChange(user.spec, secret, accepted) !== null;
}

function roleChanges(
  { metadata, spec }: KVUser,
  live: RoleInfo | undefined,
): readonly UserChange[] {
  const { grants = [{ prefix: "", verbs: ["read", "write"] as const }] } = spec;
  // This is the order in which the store lists them.
  const permissions = grants
    .toSorted((a, b) => (a.prefix < b.prefix ? -1 : 1))
    .map(
      ({ prefix, verbs }): Permission => ({ key: prefix, prefix: true, verbs: verbs.toSorted() }),
    );
  const isCurrent = canonicalJson(permissions) === canonicalJson(live?.permissions ?? []);
  return isCurrent ? [] : [{ type: "putRole", name: kvUserName(metadata), permissions }];
}
