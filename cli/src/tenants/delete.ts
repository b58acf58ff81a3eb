/**
 * Deletes a tenant: its users, then its keys, then its leases. Every step can be repeated. It never
 * deletes a key of a nested tenant, or a role or a lease that someone else uses.
 */
import type { KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import { ROOT_ROLE } from "@kvcluster/protocol";
import type { KeyBounds, TenantScope } from "./scope.ts";

/** Maximum number of keys in one delete, so that other tenants' writes don't wait for long. */
const KEYS_PER_DELETE = 1000;
const LEASES_AT_ONCE = 16;

/** Ignores the error of a request for something that has been deleted meanwhile. */
function ignoreMissing(error: unknown): null {
  if (error instanceof KVClientError && error.code.endsWith("_NOT_FOUND")) return null;
  throw error;
}

/** Deletes the tenant's users, and those of their roles that nobody else has. */
export async function deleteUsers(
  { admin }: KVStoreClient,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const users = await admin.users();
  const rolesOf = (isOwn: boolean): ReadonlySet<string> =>
    new Set(users.flatMap(({ name, roles }) => (names.includes(name) === isOwn ? roles : [])));
  for (const name of names) await admin.deleteUser(name).catch(ignoreMissing);
  const shared = rolesOf(false);
  for (const role of rolesOf(true)) {
    if (role !== ROOT_ROLE && !shared.has(role)) await admin.deleteRole(role).catch(ignoreMissing);
  }
}

/** Deletes a range of any size in steps, and yields the number of keys of each. */
export async function* deleteKeys(client: KVStoreClient, range: KeyBounds): AsyncGenerator<number> {
  let { start } = range;
  for (let limit = KEYS_PER_DELETE; Buffer.compare(start, range.end) < 0; ) {
    const keys: Uint8Array[] = [];
    for await (const { key } of client.list({ ...range, start, limit, keysOnly: true })) {
      keys.push(key);
    }
    const last = keys[limit - 1];
    const end = last === undefined ? range.end : Buffer.concat([last, Buffer.of(0)]);
    try {
      yield (await client.deleteRange({ start, end })).deleted;
      start = end;
    } catch (error) {
      const isTooLarge = error instanceof KVClientError && error.code === "RANGE_TOO_LARGE";
      if (!isTooLarge || limit === 1) throw error;
      limit = Math.ceil(limit / 2);
    }
  }
}

/** Revokes the leases that the tenant has created and that have no keys. Returns their number. */
export async function revokeLeases({ leases }: KVStoreClient, scope: TenantScope): Promise<number> {
  let revoked = 0;
  const revoke = async (id: string): Promise<void> => {
    const lease = await leases.get(id).catch(ignoreMissing);
    if (lease?.keys.length === 0 && (await leases.revoke(id)) !== null) revoked += 1;
  };
  const ids: string[] = [];
  for await (const { id, creatorPrefix } of leases.list()) {
    if (creatorPrefix !== undefined && scope.owns(creatorPrefix)) ids.push(id);
    if (ids.length === LEASES_AT_ONCE) await Promise.all(ids.splice(0).map(revoke));
  }
  await Promise.all(ids.map(revoke));
  return revoked;
}
