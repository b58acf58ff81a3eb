/**
 * Deletes a tenant: its users, then its keys, then its leases. Every step can be repeated. It never
 * deletes a key of a nested tenant, or a role or a lease that someone else uses.
 */
import {
  type LeaseSummary,
  type MoveRequest,
  ROOT_ROLE,
  type ShardsResponse,
  type UserInfo,
} from "@kvcluster/protocol";
import { KVClientError } from "../errors.ts";
import { compareBytes } from "./compare-bytes.ts";
import type { KeyBounds, TenantScope } from "./tenant-scope.ts";

/** The methods of `KVStoreClient` that a deletion calls. */
export interface TenantStore {
  list(range: KeyBounds & { limit: number; keysOnly: true }): AsyncIterable<{ key: Uint8Array }>;
  deleteRange(range: KeyBounds): Promise<{ readonly deleted: number }>;
  readonly leases: {
    list(): AsyncIterable<LeaseSummary>;
    get(id: string): Promise<{ readonly keys: readonly unknown[] } | null>;
    revoke(id: string): Promise<object | null>;
  };
  readonly admin: {
    users(): Promise<readonly UserInfo[]>;
    deleteUser(name: string): Promise<unknown>;
    deleteRole(name: string): Promise<unknown>;
    shards(): Promise<ShardsResponse>;
    moveRange(move: MoveRequest): Promise<unknown>;
    hideHistory(prefix: string): Promise<unknown>;
  };
}

/** Maximum number of keys in one delete, so that other tenants' writes don't wait for long. */
const KEYS_PER_DELETE = 1000;
const LEASES_AT_ONCE = 16;

/** Ignores the error of a request for something that has been deleted meanwhile. */
export function ignoreMissing(error: unknown): null {
  if (error instanceof KVClientError && error.code.endsWith("_NOT_FOUND")) return null;
  throw error;
}

/** Returns the roles that only the named users have. */
export function exclusiveRoles(users: readonly UserInfo[], names: readonly string[]): string[] {
  const rolesOf = (isOwn: boolean): ReadonlySet<string> =>
    new Set(users.flatMap(({ name, roles }) => (names.includes(name) === isOwn ? roles : [])));
  const shared = rolesOf(false);
  return [...rolesOf(true)].filter((role) => role !== ROOT_ROLE && !shared.has(role));
}

async function deleteUsers({ admin }: TenantStore, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const roles = exclusiveRoles(await admin.users(), names);
  for (const name of names) await admin.deleteUser(name).catch(ignoreMissing);
  for (const role of roles) await admin.deleteRole(role).catch(ignoreMissing);
}

/** Deletes a range of any size in steps, and yields the number of keys of each. */
async function* deleteKeys(client: TenantStore, range: KeyBounds): AsyncGenerator<number> {
  let { start } = range;
  for (let limit = KEYS_PER_DELETE; compareBytes(start, range.end) < 0; ) {
    const keys: Uint8Array[] = [];
    for await (const { key } of client.list({ ...range, start, limit, keysOnly: true })) {
      keys.push(key);
    }
    const last = keys[limit - 1];
    const end = last === undefined ? range.end : Uint8Array.of(...last, 0);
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
async function revokeLeases({ leases }: TenantStore, scope: TenantScope): Promise<number> {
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

/** Lets the balancer use the shard that was dedicated to a prefix. */
async function releaseShard({ admin }: TenantStore, prefix: string): Promise<void> {
  const own = (await admin.shards()).shards.find(({ dedicatedTo }) => dedicatedTo === prefix);
  if (own !== undefined) await admin.moveRange({ prefix, shard: own.number });
}

/**
 * Deletes a tenant, and returns how much it deleted.
 * @param onKeys called with the number of keys of each step; may throw to stop
 */
export async function deleteTenant(
  client: TenantStore,
  scope: TenantScope,
  onKeys: (keys: number) => Promise<void> | void,
): Promise<Record<"users" | "keys" | "leases", number>> {
  const { prefix, users } = scope.tenant;
  await deleteUsers(client, users);
  let keys = 0;
  // The second pass deletes the writes that were in flight when the users were deleted.
  for (const range of [...scope.ranges, ...scope.ranges]) {
    for await (const deleted of deleteKeys(client, range)) {
      keys += deleted;
      await onKeys(deleted);
    }
  }
  const leases = await revokeLeases(client, scope);
  await releaseShard(client, prefix);
  await client.admin.hideHistory(prefix);
  return { users: users.length, keys, leases };
}
