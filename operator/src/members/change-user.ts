/** Changes one of the operator's users or roles. It never changes one that someone else created. */
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import type { UserChange } from "../model/index.ts";

/** These errors mean that the plan is outdated. The next reconcile makes a new one. */
const OUTDATED = ["USER_EXISTS", "USER_NOT_FOUND", "ROLE_NOT_FOUND", "CONDITION_FAILED"];

function ignoreOutdated(error: unknown): null {
  if (error instanceof KVClientError && OUTDATED.includes(error.code)) return null;
  throw error;
}

export async function changeUser(
  client: KVStoreClient,
  change: UserChange,
  managedBy: string,
): Promise<void> {
  await send(client, change, managedBy).catch(ignoreOutdated);
}

/** Reads the user or role again first, because it may have changed since the plan. */
async function send(
  { admin }: KVStoreClient,
  change: UserChange,
  managedBy: string,
): Promise<void> {
  const { name, type } = change;
  if (type === "create") {
    await admin.putUser(name, { roles: [], ...change.user, managedBy }, { create: true });
  } else if (type === "putRole" || type === "deleteRole") {
    // Nodes of 0.1.0 have no conditional writes of roles.
    const live = await admin.role(name).catch(ignoreOutdated);
    if (live !== null && live.managedBy !== managedBy) return;
    if (type === "putRole")
      await admin.putRole(name, { permissions: change.permissions, managedBy });
    else await admin.deleteRole(name);
  } else {
    const live = await admin.user(name);
    if (live.managedBy !== managedBy) return;
    const kept = { roles: live.roles, managedBy, ifUnchanged: live };
    if (type === "update") await admin.putUser(name, { ...kept, ...change.user });
    else await admin.deleteUser(name);
  }
}
