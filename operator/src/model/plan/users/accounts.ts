/**
 * The rules for every user that the operator manages, of `spec.auth.users` or of a KVUser. A Secret
 * has the password and the hashes. The store gets only the hashes, through its API, so no node waits
 * for these Secrets. The Secrets have the last word: a restored store gets their hashes.
 */
import type { UserInfo } from "@kvcluster/protocol";
import type { PasswordSpec, UserSpec } from "../../api/types.ts";
import type { NodeView, Observed, ObservedPassword, PasswordHash } from "../../observed.ts";
import { isShard } from "../../store.ts";
import type { AcceptedIds, UserChange } from "../action.ts";
import { storeViewsOf } from "../facts/store-views.ts";

type Secret = ObservedPassword | "unmanaged" | undefined;

/** Returns the users and roles that the leader reported. Only shard 0's KVCluster manages them. */
export function storedAccounts(
  observed: Observed,
): Pick<Extract<NodeView, { type: "responded" }>, "users" | "roles"> {
  const { leaderView } = storeViewsOf(observed);
  if (leaderView === null || isShard(observed.cluster)) return {};
  const responses = observed.nodes.filter((node) => node.type === "responded");
  return responses.find(({ status }) => status === leaderView) ?? {};
}

/**
 * Returns the change that a user's Secret needs, or null. A rotation stages the new password, and
 * publishes it once the store accepts it. The operator may not delete Secrets, so it clears a
 * removed user's. Adding the name again then doesn't revive a leaked password.
 *
 * @param user undefined if the user was removed
 * @param live undefined if there is no Secret
 */
export function passwordChange(
  user: PasswordSpec | undefined,
  live: Secret,
  accepted: AcceptedIds,
): "generate" | "stage" | "publish" | "dropPrevious" | "clear" | null {
  if (live === "unmanaged") return null;
  if (live === undefined || live.generation === 0) return user === undefined ? null : "generate";
  if (user === undefined) return "clear";
  const { passwordGeneration, keepPreviousPassword } = user;
  if (live.generation < passwordGeneration) return keepPreviousPassword ? "stage" : "generate";
  if (live.isStaged === true) {
    const isAccepted = live.hashes.every(({ id }) => accepted.includes(id));
    return isAccepted || !keepPreviousPassword ? "publish" : null;
  }
  return live.hashes.length > 1 && !keepPreviousPassword ? "dropPrevious" : null;
}

/** Returns a user's password hashes, omitting revoked ones that are still in its Secret. */
function validHashes(user: PasswordSpec, live: Secret): readonly PasswordHash[] {
  if (live === undefined || live === "unmanaged") return [];
  if (user.keepPreviousPassword) return live.hashes;
  return live.generation < user.passwordGeneration ? [] : live.hashes.slice(0, 1);
}

/** Returns the change that a stored user needs, if any. Without `roles`, it keeps its own. */
export function userChanges(
  wanted: UserSpec & { readonly roles?: readonly string[] },
  secret: Secret | "unknown",
  live: UserInfo | undefined,
): readonly UserChange[] {
  const { name, namespace, roles } = wanted;
  // The store takes the ID of a password that it has in place of the hash.
  const kept = live?.passwordIds.map((id) => ({ id, hash: id })) ?? [];
  const hashes = secret === "unknown" ? kept : validHashes(wanted, secret);
  const passwords = hashes.map(({ hash }) => hash);
  const user = { passwords, ...(namespace && { namespace }), ...(roles && { roles }) };
  if (live === undefined) return hashes.length === 0 ? [] : [{ type: "create", name, user }];
  const isCurrent =
    live.passwordIds.join() === hashes.map(({ id }) => id).join() &&
    live.namespace === namespace &&
    live.roles.join() === (roles ?? live.roles).join();
  return isCurrent ? [] : [{ type: "update", name, user }];
}
