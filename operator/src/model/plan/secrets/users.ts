/**
 * The users of `spec.auth.users`. Each has a Secret with its password and the hashes. The store
 * gets only the hashes, through its API, so no node waits for these Secrets. The Secrets have the
 * last word: a restored store gets their hashes. Users that others created are never changed.
 */

import type { UserInfo } from "@kvcluster/protocol";
import type { UserSpec } from "../../api/types.ts";
import { valueAt } from "../../desired/json.ts";
import { hashText } from "../../desired/stable-hash.ts";
import type { KubeObject } from "../../kube-object.ts";
import { OPERATOR_NAME, USERS_ANNOTATION, userSecretName } from "../../names.ts";
import type { Observed, ObservedPassword, PasswordHash } from "../../observed.ts";
import { isShard, namesOf } from "../../store.ts";
import type { KubeAction, UserChange, UsersAction } from "../action.ts";
import { storeViewsOf } from "../facts/store-views.ts";

/** Minimum time between the two annotation changes that refresh a pod's policies file. */
export const SECOND_MARK_MS = 10_000;

/**
 * Returns the change that a user's Secret needs, or null. The operator may not delete Secrets, so
 * it clears a removed user's. Adding the name again then doesn't revive a leaked password.
 *
 * @param user undefined if the user isn't in the spec
 * @param live undefined if there is no Secret
 */
export function passwordChange(
  user: UserSpec | undefined,
  live: ObservedPassword | "unmanaged" | undefined,
): "generate" | "dropPrevious" | "clear" | null {
  if (live === "unmanaged") return null;
  if (user === undefined) return live === undefined || live.generation === 0 ? null : "clear";
  if (live === undefined || live.generation < user.passwordGeneration) return "generate";
  return live.hashes.length > 1 && !user.keepPreviousPassword ? "dropPrevious" : null;
}

/** Plans password updates. They run before removed users vanish from `USERS_ANNOTATION`. */
export function planPasswords(observed: Observed): readonly KubeAction[] {
  const { users } = observed.cluster.spec.auth;
  const due = users.filter((user) => passwordChange(user, observed.passwords?.get(user.name)));
  const removed = recordedUsers(observed).filter((name) =>
    users.every((user) => user.name !== name),
  );
  return [...due.map(({ name }) => name), ...removed].map((user) => ({
    type: "updatePassword",
    user,
  }));
}

/** Returns a user's password hashes, omitting revoked ones that are still in its Secret. */
function validHashes({ passwords }: Observed, user: UserSpec): readonly PasswordHash[] {
  const live = passwords?.get(user.name);
  if (live === undefined || live === "unmanaged") return [];
  if (user.keepPreviousPassword) return live.hashes;
  return live.generation < user.passwordGeneration ? [] : live.hashes.slice(0, 1);
}

/** Returns the users that the leader reported, or null. Only shard 0's KVCluster manages them. */
function storedUsers(observed: Observed): readonly UserInfo[] | null {
  const { leaderView } = storeViewsOf(observed);
  if (leaderView === null || isShard(observed.cluster)) return null;
  const responses = observed.nodes.filter((node) => node.type === "responded");
  return responses.find(({ status }) => status === leaderView)?.users ?? null;
}

/** Plans the request that brings the store's users in line with the spec and the Secrets. */
export function planUsers(observed: Observed): readonly UsersAction[] {
  const stored = storedUsers(observed);
  if (stored === null) return [];
  const { users } = observed.cluster.spec.auth;
  const removed = stored
    .filter(({ name, managedBy }) => {
      return managedBy === OPERATOR_NAME && users.every((user) => user.name !== name);
    })
    .map(({ name }): UserChange => ({ type: "delete", name }));
  const written = users.flatMap((user) => {
    const live = stored.find(({ name }) => name === user.name);
    return userChange(user, validHashes(observed, user), live) ?? [];
  });
  // Creations come last, because a store that has too many users rejects them for a long time.
  const changes = [
    ...removed,
    ...written.filter(({ type }) => type === "update"),
    ...written.filter(({ type }) => type === "create"),
  ];
  return changes.length === 0 ? [] : [{ type: "updateUsers", changes }];
}

function userChange(
  { name, namespace }: UserSpec,
  hashes: readonly PasswordHash[],
  live: UserInfo | undefined,
): UserChange | null {
  const passwords = hashes.map(({ hash }) => hash);
  const user = { passwords, ...(namespace === undefined ? {} : { namespace }) };
  if (live === undefined) return hashes.length === 0 ? null : { type: "create", name, user };
  const hasPasswords = live.passwordIds.join() === hashes.map(({ id }) => id).join();
  const isCurrent = hasPasswords && live.namespace === namespace;
  return isCurrent || live.managedBy !== OPERATOR_NAME ? null : { type: "update", name, user };
}

/** Returns an error with a fix for each user whose Secret or name belongs to someone else. */
export function userErrors(observed: Observed): readonly string[] {
  const { cluster, passwords } = observed;
  const foreign = storedUsers(observed)?.filter(({ managedBy }) => managedBy !== OPERATOR_NAME);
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
