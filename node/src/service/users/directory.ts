/**
 * The directory: all users and roles, their stored format, and the edits that both APIs are built
 * from. Pure. An edit returns a new directory, or throws an ApiError.
 */
import { AUTH_NAME_PATTERN, ROOT_ROLE } from "@kvcluster/protocol";
import {
  bytes,
  decode,
  encode,
  type Format,
  flag,
  list,
  or,
  struct,
  text,
  u64,
  versioned,
} from "../../codec/index.ts";
import { type KeySpan, prefixEnd, toBound } from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import {
  type AccessRecords,
  BINDINGS_BYTES_MAX,
  bindingsFormat,
  NO_RECORDS,
  recordsFormat,
} from "./records.ts";

/** Maximum size of the encoded directory. Each change writes all of it to the log. */
export const DIRECTORY_BYTES_MAX: number = 512 * 1024;
/** Maximum number of users, and of roles. */
export const ENTRIES_MAX = 2048;
/** These two bound the grants that a request is checked against. */
export const ROLES_PER_USER_MAX = 64;
export const PERMISSIONS_PER_ROLE_MAX = 256;
/**
 * These two bound what every node compiles after each change. A permission counts once for each
 * user who has it. Its size is that of its range, with the user's namespace.
 */
export const GRANTS_MAX = 16_384;
export const GRANT_BYTES_MAX: number = 4 * 1024 * 1024;

export interface StoredUser {
  readonly name: string;
  /** The newer one first. */
  readonly passwordHashes: readonly string[];
  /** etcd's `no_password`: `UserChangePassword` has no effect. */
  readonly ignoresPasswords: boolean;
  readonly roles: readonly string[];
  readonly namespace?: string | undefined;
  readonly managedBy?: string | undefined;
}

export interface StoredPermission extends KeySpan {
  readonly reads: boolean;
  readonly writes: boolean;
}

export interface StoredRole {
  readonly name: string;
  /** Sorted by their first key. No two have the same range. */
  readonly permissions: readonly StoredPermission[];
  readonly managedBy?: string | undefined;
}

export interface Directory {
  /** etcd's auth revision: 1 at first, and one more after each change. */
  readonly revision: number;
  /** Sorted by name, as are the roles. */
  readonly users: readonly StoredUser[];
  readonly roles: readonly StoredRole[];
  readonly records?: AccessRecords;
}

export const EMPTY_DIRECTORY: Directory = { revision: 1, users: [], roles: [] };

const NO_KEY = new Uint8Array(0);
const EVERYTHING: StoredPermission = { start: NO_KEY, end: NO_KEY, reads: true, writes: true };

const optionalText = or(text, undefined);
const userFormat = struct<StoredUser>({
  name: text,
  passwordHashes: list(text),
  ignoresPasswords: flag,
  roles: list(text),
  namespace: optionalText,
  managedBy: optionalText,
});
const roleFormat = struct<StoredRole>({
  name: text,
  permissions: list(
    struct<StoredPermission>({ start: bytes, end: or(bytes, null), reads: flag, writes: flag }),
  ),
  managedBy: optionalText,
});
const directoryFormat: Format<Directory> = versioned(
  1,
  struct<Omit<Directory, "records">>({
    revision: u64,
    users: list(userFormat),
    roles: list(roleFormat),
  }),
);

/**
 * The records are stored as a first role, which allows nothing and has a name that no client can
 * choose. Release 0.1.0 keeps it, so they don't have to wait for a feature version.
 */
const RECORDS_ROLE = "\0records";

function checkLimit(count: number, max: number, what: string): void {
  if (count > max) throw new ApiError("TOO_MANY_USERS", `the limit is ${max} ${what}`);
}

function checkGrants({ users, roles }: Directory): void {
  const byRole = new Map(roles.map(({ name, permissions }) => [name, permissions]));
  let [count, size] = [0, 0];
  for (const user of users) {
    const granted = user.roles.flatMap((role) => byRole.get(role) ?? []);
    count += granted.length;
    checkLimit(count, GRANTS_MAX, "permissions, counted once for each user who has them");
    size += 2 * granted.length * Buffer.byteLength(user.namespace ?? "");
    for (const { start, end } of granted) size += start.length + (end ?? start).length;
  }
  checkLimit(size, GRANT_BYTES_MAX, "bytes of permissions, counted once for each user");
}

/** @throws ApiError TOO_MANY_USERS */
export function encodeDirectory(directory: Directory): Uint8Array {
  checkLimit(directory.users.length, ENTRIES_MAX, "users");
  checkLimit(directory.roles.length, ENTRIES_MAX, "roles");
  checkGrants(directory);
  const encoded = encode(directoryFormat, directory);
  checkLimit(encoded.length, DIRECTORY_BYTES_MAX, "bytes of users and roles");
  const { records = NO_RECORDS, roles } = directory;
  if (Object.values(records).every(({ length }) => length === 0)) return encoded;
  const what = "bytes of namespace bindings: list unused namespaces in releasedNamespaces";
  checkLimit(encode(bindingsFormat, records.bindings).length, BINDINGS_BYTES_MAX, what);
  const start = encode(recordsFormat, records);
  const permissions = [{ start, end: null, reads: false, writes: false }];
  return encode(directoryFormat, {
    ...directory,
    roles: [{ name: RECORDS_ROLE, permissions }, ...roles],
  });
}

/** @throws DecodeError */
export function decodeDirectory(encoded: Uint8Array): Directory {
  const directory = decode(directoryFormat, encoded);
  const stored = findRole(directory, RECORDS_ROLE)?.permissions[0]?.start;
  if (stored === undefined) return directory;
  const roles = directory.roles.filter(({ name }) => name !== RECORDS_ROLE);
  return { ...directory, roles, records: decode(recordsFormat, stored) };
}

/** Returns the users' namespaces, and the prefixes that other users may write, as by `toBound`. */
export function ownedPrefixes({ users, roles }: Directory): ReadonlySet<string> {
  const held = new Set(users.flatMap((user) => (user.namespace === undefined ? user.roles : [])));
  const written = roles
    .flatMap(({ name, permissions }) => (held.has(name) ? permissions : []))
    .filter((one) => one.writes && one.start.length > 0)
    .filter((one) => isSameRange(one, { start: one.start, end: prefixEnd(one.start) }));
  const namespaces = users.flatMap(({ namespace }) => (namespace ? [Buffer.from(namespace)] : []));
  return new Set([...namespaces, ...written.map(({ start }) => start)].map(toBound));
}

/** Orders names by their UTF-8 bytes, as etcd does. */
function byBytes(one: string, other: string): number {
  return Buffer.compare(Buffer.from(one), Buffer.from(other));
}

function withEntry<T extends { readonly name: string }>(sorted: readonly T[], entry: T): T[] {
  if (!AUTH_NAME_PATTERN.test(entry.name)) {
    const rule = "a name must have 1 to 256 characters, and no control characters";
    throw new ApiError("INVALID_PARAMETER", rule);
  }
  const others = sorted.filter(({ name }) => name !== entry.name);
  const at = others.findLastIndex(({ name }) => byBytes(name, entry.name) < 0);
  return others.toSpliced(at + 1, 0, entry);
}

export function findUser({ users }: Directory, name: string): StoredUser | undefined {
  return users.find((one) => one.name === name);
}

export function findRole({ roles }: Directory, name: string): StoredRole | undefined {
  return roles.find((one) => one.name === name);
}

/** @throws ApiError USER_NOT_FOUND */
export function getUser(directory: Directory, name: string): StoredUser {
  const user = findUser(directory, name);
  if (user !== undefined) return user;
  throw new ApiError("USER_NOT_FOUND", `no user is named ${JSON.stringify(name)}`);
}

/** @throws ApiError ROLE_NOT_FOUND */
export function getRole(directory: Directory, name: string): StoredRole {
  const role = findRole(directory, name);
  if (role !== undefined) return role;
  throw new ApiError("ROLE_NOT_FOUND", `no role is named ${JSON.stringify(name)}`);
}

/** Returns what a role allows. For the root role, that is everything, whatever it stores. */
export function permissionsOf({ name, permissions }: StoredRole): readonly StoredPermission[] {
  return name === ROOT_ROLE ? [EVERYTHING] : permissions;
}

export function isSameRange(one: KeySpan, other: KeySpan): boolean {
  if (Buffer.compare(one.start, other.start) !== 0) return false;
  if (one.end === null || other.end === null) return one.end === other.end;
  return Buffer.compare(one.end, other.end) === 0;
}

/**
 * Adds or replaces a user.
 * @throws ApiError INVALID_PARAMETER, ROLE_NOT_FOUND, TOO_MANY_USERS
 */
export function withUser(directory: Directory, user: StoredUser): Directory {
  const roles = [...new Set(user.roles)];
  checkLimit(roles.length, ROLES_PER_USER_MAX, "roles for a user");
  for (const role of roles) if (role !== ROOT_ROLE) getRole(directory, role);
  const users = withEntry(directory.users, { ...user, roles: roles.sort(byBytes) });
  return { ...directory, users };
}

/** @throws ApiError USER_EXISTS, or as `withUser` */
export function withNewUser(directory: Directory, user: StoredUser): Directory {
  if (findUser(directory, user.name) === undefined) return withUser(directory, user);
  throw new ApiError("USER_EXISTS", `a user is already named ${JSON.stringify(user.name)}`);
}

/** @throws ApiError USER_NOT_FOUND */
export function withoutUser(directory: Directory, name: string): Directory {
  const user = getUser(directory, name);
  return { ...directory, users: directory.users.filter((one) => one !== user) };
}

/**
 * Adds or replaces a role. Permissions with the same range are combined.
 * @throws ApiError INVALID_PARAMETER, TOO_MANY_USERS
 */
export function withRole(directory: Directory, role: StoredRole): Directory {
  checkLimit(role.permissions.length, PERMISSIONS_PER_ROLE_MAX, "permissions for a role");
  const permissions = role.permissions.flatMap((permission) => {
    const same = role.permissions.filter((one) => isSameRange(one, permission));
    const [reads, writes] = [same.some((one) => one.reads), same.some((one) => one.writes)];
    return same[0] === permission ? [{ ...permission, reads, writes }] : [];
  });
  permissions.sort((one, other) => Buffer.compare(one.start, other.start));
  return { ...directory, roles: withEntry(directory.roles, { ...role, permissions }) };
}

/**
 * Deletes a role, and revokes it from all users.
 * @throws ApiError ROLE_NOT_FOUND
 */
export function withoutRole(directory: Directory, name: string): Directory {
  const role = getRole(directory, name);
  return {
    ...directory,
    users: directory.users.map((user) => ({
      ...user,
      roles: user.roles.filter((one) => one !== name),
    })),
    roles: directory.roles.filter((one) => one !== role),
  };
}
