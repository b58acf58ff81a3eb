/**
 * Copies etcd's users and roles to a KVCluster. Passwords come only from a snapshot, as a running
 * etcd reveals no hashes. What the target has is never changed.
 */
import { isDeepStrictEqual } from "node:util";
import { BCRYPT_HASH_PATTERN, ROOT_ROLE } from "@kvcluster/protocol";
import * as auth from "@kvcluster/protocol/etcd-auth";
import { type EtcdClient, EtcdError, mapCalls } from "./etcd-client.ts";

interface User {
  readonly name: string;
  readonly roles: readonly string[];
  /** Whether the user is known to have only a client certificate. */
  readonly hasNoPassword: boolean;
  /** etcd's bcrypt hash, if it's known. */
  readonly passwordHash?: string;
}

interface Role {
  readonly name: string;
  readonly permissions: readonly auth.Permission[];
}

export interface Accounts {
  readonly users: readonly User[];
  readonly roles: readonly Role[];
}

export interface CopiedAccounts {
  /** The copied users that can't log in until they get a password. */
  readonly needPassword: readonly string[];
  /** What wasn't copied, and why. */
  readonly skipped: readonly string[];
}

const SERVICE = "etcdserverpb.Auth";

/**
 * Reads the users and roles of a running store.
 * @throws EtcdError
 */
export async function readAccounts(client: EtcdClient): Promise<Accounts> {
  const userList = [auth.AuthUserListRequest, auth.AuthUserListResponse] as const;
  const roleList = [auth.AuthRoleListRequest, auth.AuthRoleListResponse] as const;
  const userGet = [auth.AuthUserGetRequest, auth.AuthUserGetResponse] as const;
  const roleGet = [auth.AuthRoleGetRequest, auth.AuthRoleGetResponse] as const;
  const { users } = await client.call(`${SERVICE}/UserList`, userList, {});
  const { roles } = await client.call(`${SERVICE}/RoleList`, roleList, {});
  return {
    users: await mapCalls(users, async (name) => {
      const user = await client.call(`${SERVICE}/UserGet`, userGet, { name });
      return { name, roles: user.roles, hasNoPassword: false };
    }),
    roles: await mapCalls(roles, async (name) => {
      const { perm } = await client.call(`${SERVICE}/RoleGet`, roleGet, { role: name });
      return { name, permissions: perm };
    }),
  };
}

/**
 * Adds the users and roles that the target lacks. It must be a KVCluster.
 * @throws EtcdError
 */
export async function copyAccounts(source: Accounts, target: EtcdClient): Promise<CopiedAccounts> {
  const existing = await readAccounts(target);
  const needPassword: string[] = [];
  const skipped: string[] = [];
  // A role of the same name with other permissions isn't granted, as it may allow more.
  const usable = new Set([ROOT_ROLE]);
  for (const role of source.roles.filter(({ name }) => name !== ROOT_ROLE)) {
    const found = existing.roles.find(({ name }) => name === role.name);
    const why = found ? whyDifferent(role, found) : await whyFailed(addRole(target, role));
    if (why === null) usable.add(role.name);
    else skipped.push(`role ${JSON.stringify(role.name)}: ${why}`);
  }
  for (const user of source.users) {
    const roles = user.roles.filter((role) => usable.has(role));
    // Nodes reject a hash that costs too much. Its user is copied without a password.
    const passwordHash = BCRYPT_HASH_PATTERN.exec(user.passwordHash ?? "")?.[0] ?? "";
    const why = existing.users.some(({ name }) => name === user.name)
      ? "the target already has it"
      : await whyFailed(addUser(target, { ...user, roles, passwordHash }));
    if (why !== null) skipped.push(`user ${JSON.stringify(user.name)}: ${why}`);
    else if (!user.hasNoPassword && passwordHash === "") needPassword.push(user.name);
  }
  return { needPassword, skipped };
}

function whyDifferent(role: Role, other: Role): string | null {
  const [ours, theirs] = [role, other].map(
    ({ permissions }) => new Set(permissions.map((one) => auth.Permission.encode(one).join())),
  );
  return isDeepStrictEqual(ours, theirs) ? null : "the target has it with other permissions";
}

/** Returns why the target rejected a change, or null. One bad role doesn't stop the copy. */
async function whyFailed(change: Promise<void>): Promise<string | null> {
  try {
    await change;
    return null;
  } catch (error) {
    if (error instanceof EtcdError) return error.message;
    throw error;
  }
}

async function addRole(target: EtcdClient, { name, permissions }: Role): Promise<void> {
  const add = [auth.AuthRoleAddRequest, auth.AuthRoleAddResponse] as const;
  const grant = [
    auth.AuthRoleGrantPermissionRequest,
    auth.AuthRoleGrantPermissionResponse,
  ] as const;
  await target.call(`${SERVICE}/RoleAdd`, add, { name });
  for (const perm of permissions) {
    await target.call(`${SERVICE}/RoleGrantPermission`, grant, { name, perm });
  }
}

async function addUser(target: EtcdClient, user: Required<User>): Promise<void> {
  const { name, roles, hasNoPassword, passwordHash } = user;
  const add = [auth.AuthUserAddRequest, auth.AuthUserAddResponse] as const;
  const grant = [auth.AuthUserGrantRoleRequest, auth.AuthUserGrantRoleResponse] as const;
  // For a KVCluster, unlike for etcd, an empty password is none.
  const options = { noPassword: hasNoPassword };
  const hashedPassword = btoa(passwordHash);
  await target.call(`${SERVICE}/UserAdd`, add, { name, password: "", hashedPassword, options });
  for (const role of roles)
    await target.call(`${SERVICE}/UserGrantRole`, grant, { user: name, role });
}
