/** The users of `spec.auth.users`. Users that others created are never changed. */

import { valueAt } from "../../desired/json.ts";
import { hashText } from "../../desired/stable-hash.ts";
import type { KubeObject } from "../../kube-object.ts";
import { OPERATOR_NAME, USERS_ANNOTATION, userSecretName } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import { namesOf } from "../../store.ts";
import type { KubeAction, UserChange, UsersAction } from "../action.ts";
import { passwordChange, storedAccounts, userChanges } from "../users/accounts.ts";

/** Minimum time between the two annotation changes that refresh a pod's policies file. */
export const SECOND_MARK_MS = 10_000;

/** Plans password updates. They run before removed users vanish from `USERS_ANNOTATION`. */
export function planPasswords(observed: Observed): readonly KubeAction[] {
  const { users } = observed.cluster.spec.auth;
  const stored = storedAccounts(observed).users;
  const due = users.flatMap((user) => {
    const accepted = stored?.find(({ name }) => name === user.name)?.passwordIds ?? [];
    const change = passwordChange(user, observed.passwords?.get(user.name), accepted);
    if (change === null) return [];
    // Other changes are planned before the nodes are queried, and must be the same afterwards.
    return { user: user.name, accepted: change === "publish" ? accepted : [] };
  });
  const removed = recordedUsers(observed)
    .filter((name) => users.every((user) => user.name !== name))
    .map((user) => ({ user, accepted: [] }));
  return [...due, ...removed].map((one) => ({ type: "updatePassword", ...one }));
}

/** Plans the request that brings the store's users in line with the spec and the Secrets. */
export function planUsers(observed: Observed): readonly UsersAction[] {
  const stored = storedAccounts(observed).users;
  if (stored === undefined) return [];
  const { users } = observed.cluster.spec.auth;
  const removed = stored
    .filter(({ name, managedBy }) => {
      return managedBy === OPERATOR_NAME && users.every((user) => user.name !== name);
    })
    .map(({ name }): UserChange => ({ type: "delete", name }));
  const written = users.flatMap((user) => {
    const live = stored.find(({ name }) => name === user.name);
    if (live !== undefined && live.managedBy !== OPERATOR_NAME) return [];
    return userChanges(user, observed.passwords?.get(user.name), live);
  });
  // Creations come last, because a store that has too many users rejects them for a long time.
  const changes = [
    ...removed,
    ...written.filter(({ type }) => type === "update"),
    ...written.filter(({ type }) => type === "create"),
  ];
  return changes.length === 0 ? [] : [{ type: "updateUsers", managedBy: OPERATOR_NAME, changes }];
}

/** Returns an error with a fix for each user whose Secret or name belongs to someone else. */
export function userErrors(observed: Observed): readonly string[] {
  const { cluster, passwords } = observed;
  const foreign = storedAccounts(observed).users?.filter(
    ({ managedBy }) => managedBy !== OPERATOR_NAME,
  );
  return cluster.spec.auth.users.flatMap(({ name }) => {
    if (foreign?.some((user) => user.name === name)) {
      return `the operator didn't create user ${name}: run kubectl kv users remove, or rename it`;
    }
    if (passwords?.get(name) !== "unmanaged") return [];
    const secret = userSecretName(cluster.metadata.name, name);
    return `Secret ${secret} doesn't belong to this KVCluster: delete it, or rename user ${name}`;
  });
}

/**
 * Annotates the pods when the policies change, so that a new user has its permissions at once. A
 * kubelet refreshes a mounted ConfigMap when its pod changes, and otherwise every 60 to 90 s. The
 * annotation is set twice (`HASH@TIME`, then `HASH`), in case the kubelet's cache was stale.
 */
export function planAccessRefresh(observed: Observed): readonly KubeAction[] {
  const { pods, now } = observed;
  const hasUsers = recordedUsers(observed).length > 0;
  if (!hasUsers && pods.every((pod) => pod.accessMark === undefined)) return [];
  const wanted = hashText(String(valueAt(accessConfigMap(observed), "data", "policies.yaml")));
  return pods.flatMap(({ name: pod, accessMark = "", deletingUntil }): readonly KubeAction[] => {
    if (accessMark === wanted || deletingUntil !== null) return [];
    const [hash, markedAt] = accessMark.split("@");
    if (hash !== wanted) return [{ type: "refreshAccess", pod, mark: `${wanted}@${now}` }];
    const isEarly = Math.abs(now - Number(markedAt)) < SECOND_MARK_MS;
    return isEarly ? [] : [{ type: "refreshAccess", pod, mark: wanted }];
  });
}

function accessConfigMap({ cluster, children }: Observed): KubeObject | undefined {
  return children.get(`ConfigMap/${namesOf(cluster).accessConfigMap}`);
}

/** Returns the valid names in `USERS_ANNOTATION`, which a manual edit may have broken. */
function recordedUsers(observed: Observed): readonly string[] {
  const names = accessConfigMap(observed)?.metadata.annotations?.[USERS_ANNOTATION] ?? "";
  return names.split(" ").filter((name) => /^[a-z0-9-]{1,63}$/.test(name));
}
