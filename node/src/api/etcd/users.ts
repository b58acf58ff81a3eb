/** The methods of etcd's Auth service that manage users and roles (its server/auth/store.go). */
import { BCRYPT_HASH_PATTERN, PASSWORD_HASH_PATTERN, ROOT_ROLE } from "@kvcluster/protocol";
import type { Message } from "@kvcluster/protocol/etcd";
import * as auth from "@kvcluster/protocol/etcd-auth";
import {
  ApiError,
  type Directory,
  describePermissions,
  findRole,
  findUser,
  getRole,
  getUser,
  isSameRange,
  type KeyRange,
  permissionsOf,
  type StoredPermission,
  withNewUser,
  withoutRole,
  withoutUser,
  withRole,
  withUser,
} from "../../service/index.ts";
import { type Call, contextOf, etcdError, etcdErrors, type Methods, unary } from "../rpc/index.ts";
import { toHeader } from "./keys.ts";

type Request<M> = M extends Message<infer T> ? T : never;

/** etcd protects the user with this name from losing its access. */
const ROOT_USER = "root";
const { READ, WRITE, READWRITE } = auth.Permission_Type;
const NO_KEY = new Uint8Array(0);

function headed(call: Call) {
  return { header: toHeader(call.service.gate.positionFor(contextOf(call))) };
}

/** Makes a change. The header is built first, as the change may end the caller's own access. */
async function change(
  call: Call,
  { action, ...about }: { readonly action: string; readonly [detail: string]: unknown },
  edit: (directory: Directory) => Directory,
) {
  const response = headed(call);
  await call.service.users.change(contextOf(call), { action, about, edit });
  return response;
}

/** Returns the hashes to store. An empty password is none, whereas etcd lets anyone log in. */
async function hashesOf(
  { password, hashedPassword }: Request<typeof auth.AuthUserChangePasswordRequest>,
  call: Call,
): Promise<readonly string[]> {
  if (password !== "") return [await call.service.users.hash(contextOf(call), password)];
  if (hashedPassword === "") return [];
  const hash = Buffer.from(hashedPassword, "base64").toString("latin1");
  if (PASSWORD_HASH_PATTERN.test(hash) || BCRYPT_HASH_PATTERN.test(hash)) return [hash];
  const why =
    "hashedPassword must be the base64 of a bcrypt hash with a cost of 4 to 12, or of this " +
    "store's scrypt hash. Send the password instead";
  throw new ApiError("INVALID_PARAMETER", why);
}

async function addUser(request: Request<typeof auth.AuthUserAddRequest>, call: Call) {
  const { name, options } = request;
  if (name === "") throw etcdError(etcdErrors.noUser);
  const ignoresPasswords = options?.noPassword === true;
  const passwordHashes = ignoresPasswords ? [] : await hashesOf(request, call);
  return await change(call, { action: "addUser", user: name }, (directory) =>
    withNewUser(directory, { name, passwordHashes, ignoresPasswords, roles: [] }),
  );
}

function deleteUser({ name }: Request<typeof auth.AuthUserDeleteRequest>, call: Call) {
  if (name === ROOT_USER) throw etcdError(etcdErrors.invalidAuthManagement);
  return change(call, { action: "deleteUser", user: name }, (all) => withoutUser(all, name));
}

async function changePassword(
  request: Request<typeof auth.AuthUserChangePasswordRequest>,
  call: Call,
) {
  const passwordHashes = await hashesOf(request, call);
  return await change(call, { action: "changePassword", user: request.name }, (directory) => {
    const user = getUser(directory, request.name);
    return user.ignoresPasswords ? directory : withUser(directory, { ...user, passwordHashes });
  });
}

function grantRole(request: Request<typeof auth.AuthUserGrantRoleRequest>, call: Call) {
  return change(call, { action: "grantRole", ...request }, (directory) => {
    const user = getUser(directory, request.user);
    return withUser(directory, { ...user, roles: [...user.roles, request.role] });
  });
}

function revokeRole({ name, role }: Request<typeof auth.AuthUserRevokeRoleRequest>, call: Call) {
  if (name === ROOT_USER && role === ROOT_ROLE) throw etcdError(etcdErrors.invalidAuthManagement);
  return change(call, { action: "revokeRole", user: name, role }, (directory) => {
    const user = getUser(directory, name);
    if (!user.roles.includes(role)) throw new ApiError("ROLE_NOT_GRANTED", "the user lacks it");
    return withUser(directory, { ...user, roles: user.roles.filter((one) => one !== role) });
  });
}

function addRole({ name }: Request<typeof auth.AuthRoleAddRequest>, call: Call) {
  if (name === "") throw etcdError(etcdErrors.noRole);
  return change(call, { action: "addRole", role: name }, (directory) => {
    if (findRole(directory, name)) throw new ApiError("ROLE_EXISTS", "the name is in use");
    return withRole(directory, { name, permissions: [] });
  });
}

function deleteRole({ role }: Request<typeof auth.AuthRoleDeleteRequest>, call: Call) {
  if (role === ROOT_ROLE) throw etcdError(etcdErrors.invalidAuthManagement);
  return change(call, { action: "deleteRole", role }, (all) => withoutRole(all, role));
}

function toRange({ key, rangeEnd }: Pick<auth.Permission, "key" | "rangeEnd">): KeyRange {
  if (rangeEnd.length === 0) return { start: key, end: null };
  return { start: key, end: rangeEnd.length === 1 && rangeEnd[0] === 0 ? NO_KEY : rangeEnd };
}

function toPermission({ start, end, reads, writes }: StoredPermission): auth.Permission {
  const rangeEnd = end?.length === 0 ? Uint8Array.of(0) : (end ?? NO_KEY);
  if (reads && writes) return { permType: READWRITE, key: start, rangeEnd };
  return { permType: reads ? READ : WRITE, key: start, rangeEnd };
}

function describeRange(range: KeyRange): object {
  return describePermissions([{ verb: "read", ranges: [range] }]);
}

function grantPermission(
  { name, perm }: Request<typeof auth.AuthRoleGrantPermissionRequest>,
  call: Call,
) {
  if (perm === undefined) throw etcdError(etcdErrors.noPermission);
  const range = toRange(perm);
  const reads = perm.permType === READ || perm.permType === READWRITE;
  const writes = perm.permType === WRITE || perm.permType === READWRITE;
  const isEmpty = range.end?.length ? Buffer.compare(range.start, range.end) >= 0 : false;
  if (range.start.length === 0 || isEmpty || !(reads || writes))
    throw etcdError(etcdErrors.invalidAuthManagement);
  const entry = { action: "grantPermission", role: name, ...describeRange(range), reads, writes };
  return change(call, entry, (directory) => {
    const role = getRole(directory, name);
    const granted = { ...range, reads, writes };
    const at = role.permissions.findIndex((one) => isSameRange(one, range));
    const permissions =
      at < 0 ? [...role.permissions, granted] : role.permissions.with(at, granted);
    return withRole(directory, { ...role, permissions });
  });
}

function revokePermission(
  request: Request<typeof auth.AuthRoleRevokePermissionRequest>,
  call: Call,
) {
  const range = toRange(request);
  const entry = { action: "revokePermission", role: request.role, ...describeRange(range) };
  return change(call, entry, (directory) => {
    const role = getRole(directory, request.role);
    const permissions = role.permissions.filter((one) => !isSameRange(one, range));
    if (permissions.length < role.permissions.length)
      return withRole(directory, { ...role, permissions });
    throw new ApiError("PERMISSION_NOT_GRANTED", "the role has no permission with this range");
  });
}

async function readUser({ name }: Request<typeof auth.AuthUserGetRequest>, call: Call) {
  const { roles } = await call.service.users.user(contextOf(call), name);
  return { ...headed(call), roles: [...roles] };
}

async function readRole({ role }: Request<typeof auth.AuthRoleGetRequest>, call: Call) {
  const found = await call.service.users.role(contextOf(call), role);
  return { ...headed(call), perm: permissionsOf(found).map(toPermission) };
}

async function listUsers(_: unknown, call: Call) {
  const { users } = await call.service.users.all(contextOf(call));
  return { ...headed(call), users: users.map(({ name }) => name) };
}

async function listRoles(_: unknown, call: Call) {
  const { roles } = await call.service.users.all(contextOf(call));
  return { ...headed(call), roles: roles.map(({ name }) => name) };
}

/** Changes nothing. `etcdctl auth enable` grants the root role when it gets this error. */
async function enable(_: unknown, call: Call) {
  const root = findUser(await call.service.users.all(contextOf(call)), ROOT_USER);
  if (root?.roles.includes(ROOT_ROLE) === false) throw etcdError(etcdErrors.noRootRole);
  return headed(call);
}

function disable(): never {
  throw new ApiError("INVALID_PARAMETER", "authentication can't be turned off");
}

const ownRead = { kind: "admin", access: "token", holds: "keys" } as const;
const read = { kind: "admin", access: "admin", holds: "keys" } as const;
const write = { ...read, mutates: true } as const;

export const userMethods: Methods = {
  "/etcdserverpb.Auth/AuthEnable": unary(
    [auth.AuthEnableRequest, auth.AuthEnableResponse],
    enable,
    read,
  ),
  "/etcdserverpb.Auth/AuthDisable": unary(
    [auth.AuthDisableRequest, auth.AuthDisableResponse],
    disable,
    read,
  ),
  "/etcdserverpb.Auth/UserAdd": unary(
    [auth.AuthUserAddRequest, auth.AuthUserAddResponse],
    addUser,
    write,
  ),
  "/etcdserverpb.Auth/UserGet": unary(
    [auth.AuthUserGetRequest, auth.AuthUserGetResponse],
    readUser,
    ownRead,
  ),
  "/etcdserverpb.Auth/UserList": unary(
    [auth.AuthUserListRequest, auth.AuthUserListResponse],
    listUsers,
    read,
  ),
  "/etcdserverpb.Auth/UserDelete": unary(
    [auth.AuthUserDeleteRequest, auth.AuthUserDeleteResponse],
    deleteUser,
    write,
  ),
  "/etcdserverpb.Auth/UserChangePassword": unary(
    [auth.AuthUserChangePasswordRequest, auth.AuthUserChangePasswordResponse],
    changePassword,
    write,
  ),
  "/etcdserverpb.Auth/UserGrantRole": unary(
    [auth.AuthUserGrantRoleRequest, auth.AuthUserGrantRoleResponse],
    grantRole,
    write,
  ),
  "/etcdserverpb.Auth/UserRevokeRole": unary(
    [auth.AuthUserRevokeRoleRequest, auth.AuthUserRevokeRoleResponse],
    revokeRole,
    write,
  ),
  "/etcdserverpb.Auth/RoleAdd": unary(
    [auth.AuthRoleAddRequest, auth.AuthRoleAddResponse],
    addRole,
    write,
  ),
  "/etcdserverpb.Auth/RoleGet": unary(
    [auth.AuthRoleGetRequest, auth.AuthRoleGetResponse],
    readRole,
    ownRead,
  ),
  "/etcdserverpb.Auth/RoleList": unary(
    [auth.AuthRoleListRequest, auth.AuthRoleListResponse],
    listRoles,
    read,
  ),
  "/etcdserverpb.Auth/RoleDelete": unary(
    [auth.AuthRoleDeleteRequest, auth.AuthRoleDeleteResponse],
    deleteRole,
    write,
  ),
  "/etcdserverpb.Auth/RoleGrantPermission": unary(
    [auth.AuthRoleGrantPermissionRequest, auth.AuthRoleGrantPermissionResponse],
    grantPermission,
    write,
  ),
  "/etcdserverpb.Auth/RoleRevokePermission": unary(
    [auth.AuthRoleRevokePermissionRequest, auth.AuthRoleRevokePermissionResponse],
    revokePermission,
    write,
  ),
};
