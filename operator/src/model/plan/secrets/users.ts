/**
 * The passwords of `spec.auth.users`. Each user has a Secret with its password and the hashes. The
 * nodes get only the hashes, in their policies file, so no node waits for these Secrets.
 */

import type { User } from "@kvcluster/protocol";
import type { UserSpec } from "../../api/types.ts";
import { valueAt } from "../../desired/json.ts";
import { hashText } from "../../desired/stable-hash.ts";
import { userSecretName } from "../../names.ts";
import type { Observed, ObservedPassword } from "../../observed.ts";
import { namesOf } from "../../store.ts";
import type { KubeAction } from "../action.ts";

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

/** Plans password updates. They run before removed users vanish from the policies file. */
export function planPasswords(observed: Observed): readonly KubeAction[] {
  const { users } = observed.cluster.spec.auth;
  const due = users.filter((user) => passwordChange(user, observed.passwords?.get(user.name)));
  const removed = usersIn(publishedFile(observed)).filter((name) =>
    users.every((user) => user.name !== name),
  );
  return [...due.map(({ name }) => name), ...removed].map((user) => ({
    type: "updatePassword",
    user,
  }));
}

/** Returns the users' password hashes, omitting revoked ones that are still in their Secrets. */
export function usersToPublish({ cluster, passwords }: Observed): readonly User[] {
  return cluster.spec.auth.users.flatMap(({ name, passwordGeneration, keepPreviousPassword }) => {
    const live = passwords?.get(name);
    if (live === undefined || live === "unmanaged") return [];
    const current = live.generation < passwordGeneration ? [] : live.hashes.slice(0, 1);
    const passwordHashes = keepPreviousPassword ? live.hashes : current;
    return passwordHashes.length === 0 ? [] : [{ name, passwordHashes }];
  });
}

/** Returns an error with a fix for each user whose password Secret isn't the operator's. */
export function userErrors({ cluster, passwords }: Observed): readonly string[] {
  return cluster.spec.auth.users
    .filter(({ name }) => passwords?.get(name) === "unmanaged")
    .map(({ name }) => {
      const secret = userSecretName(cluster.metadata.name, name);
      return `Secret ${secret} doesn't belong to this KVCluster: delete it, or rename user ${name}`;
    });
}

/**
 * Annotates the pods when the access policies change, so that removed users lose access at once. A
 * kubelet refreshes a mounted ConfigMap when its pod changes, and otherwise every 60 to 90 s. The
 * annotation is set twice (`HASH@TIME`, then `HASH`), in case the kubelet's cache was stale.
 */
export function planAccessRefresh(observed: Observed): readonly KubeAction[] {
  const { pods, now } = observed;
  const file = publishedFile(observed);
  if (usersIn(file).length === 0 && pods.every((pod) => pod.accessMark === undefined)) return [];
  const wanted = hashText(file);
  return pods.flatMap(({ name: pod, accessMark = "", deletingUntil }): readonly KubeAction[] => {
    if (accessMark === wanted || deletingUntil !== null) return [];
    const [hash, markedAt] = accessMark.split("@");
    if (hash !== wanted) return [{ type: "refreshAccess", pod, mark: `${wanted}@${now}` }];
    const isEarly = Math.abs(now - Number(markedAt)) < SECOND_MARK_MS;
    return isEarly ? [] : [{ type: "refreshAccess", pod, mark: wanted }];
  });
}

function publishedFile({ cluster, children }: Observed): string {
  const live = children.get(`ConfigMap/${namesOf(cluster).accessConfigMap}`);
  return String(valueAt(live, "data", "policies.yaml") ?? "{}");
}

/** Returns the valid user names in a policies file, which a manual edit may have broken. */
function usersIn(file: string): readonly string[] {
  try {
    const users = valueAt(JSON.parse(file), "users");
    const names = Array.isArray(users) ? users.map((user) => String(valueAt(user, "name"))) : [];
    return names.filter((name) => /^[a-z0-9-]{1,63}$/.test(name));
  } catch {
    return [];
  }
}
