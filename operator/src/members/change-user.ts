/** Changes one of the operator's users. It never changes a user that someone else created. */
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import { OPERATOR_NAME, type UserChange } from "../model/index.ts";

export async function changeUser({ admin }: KVStoreClient, change: UserChange): Promise<void> {
  const { name } = change;
  const managedBy = OPERATOR_NAME;
  try {
    if (change.type === "create") {
      await admin.putUser(name, { ...change.user, roles: [], managedBy }, { create: true });
      return;
    }
    // The user is read again, because its owner or its roles may have changed since the plan.
    const live = await admin.user(name);
    if (live.managedBy !== managedBy) return;
    const kept = { roles: live.roles, managedBy, ifUnchanged: live };
    if (change.type === "delete") await admin.deleteUser(name);
    else await admin.putUser(name, { ...change.user, ...kept });
  } catch (error) {
    // The plan is outdated, and the next reconcile makes a new one.
    const code = error instanceof KVClientError ? error.code : null;
    if (code !== "USER_EXISTS" && code !== "USER_NOT_FOUND" && code !== "CONDITION_FAILED")
      throw error;
  }
}
