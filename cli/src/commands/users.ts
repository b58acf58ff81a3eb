/** `kv users`: manages the users of a cluster. Only the hash of a password is sent to it. */
import type { ClusterAdmin } from "@kvcluster/client";
import { KVClientError, withoutLineBreak } from "@kvcluster/client/internal";
import { generatePassword, hashPassword } from "@kvcluster/client/password";
import { CHOSEN_PASSWORD_PATTERN, ownRole } from "@kvcluster/client/tasks";
import {
  USER_NAME_PATTERN,
  USER_PASSWORDS_MAX,
  type UserInfo,
  type UserRequest,
} from "@kvcluster/protocol";
import { ConditionFailedError, NotFoundError, UsageError } from "../exit-codes.ts";
import { type Session, show } from "../session.ts";
import { assertNamed } from "../settings.ts";
import { readAll } from "../streams.ts";
import { type PermissionFlags, permissionsOf } from "./roles.ts";

interface Flags extends PermissionFlags {
  readonly role?: readonly string[];
  readonly namespace?: string;
  /** The name of `--namespace` in `kubectl kv`, where that flag selects the KVCluster. */
  readonly keyNamespace?: string;
  /** False with `--no-password`. */
  readonly password?: boolean;
  readonly passwordStdin?: boolean;
}

type Words = readonly string[];

export async function add(session: Session, [name = ""]: Words, flags: Flags): Promise<void> {
  if (!USER_NAME_PATTERN.test(name)) {
    throw new UsageError(`a user's name has up to 64 letters, digits and ._@-, got "${name}"`);
  }
  const { role = [], namespace = flags.keyNamespace } = flags;
  assertNamed("the namespace", namespace);
  for (const one of role) assertNamed("--role", one);
  const permissions = permissionsOf(session, flags);
  const roles = [...new Set([...role, ...(permissions.length > 0 ? [ownRole(name)] : [])])];
  const { password, hashes } = await newPassword(session, flags);
  const user = { passwords: hashes, roles, ...(namespace === undefined ? {} : { namespace }) };
  await session.withClient(async ({ admin }) => {
    // Checks first, so that the role of an existing user isn't replaced.
    if ((await admin.users()).some((one) => one.name === name)) {
      throw new ConditionFailedError(`the user ${name} already exists; see kv users rotate`);
    }
    if (permissions.length > 0) await admin.putRole(ownRole(name), { permissions });
    try {
      await admin.putUser(name, user, { create: true });
    } catch (error) {
      if (permissions.length > 0 && isRejection(error))
        await deleteUnusedRole(admin, ownRole(name));
      throw error;
    }
  });
  if (password === null) await session.note(`added ${name}`);
  else await session.print({ name, password }, password);
  if (roles.length === 0) await session.note(`${name} has no role yet; see kv users grant`);
}

export async function rotate(session: Session, [name = ""]: Words, flags: Flags): Promise<void> {
  const { password, hashes } = await newPassword(session, flags);
  const { passwordIds } = await update(session, name, ({ passwordIds }) => {
    if (passwordIds.length < USER_PASSWORDS_MAX) return { passwords: [...hashes, ...passwordIds] };
    throw new ConditionFailedError(`${name} has two passwords; first run kv users retire ${name}`);
  });
  if (password !== null) await session.print({ name, password }, password);
  if (passwordIds.length === 1) return;
  await session.note(`when all clients have the new password, run kv users retire ${name}`);
}

export async function retire(session: Session, [name = ""]: Words): Promise<void> {
  await update(session, name, ({ passwordIds }) => ({ passwords: passwordIds.slice(0, 1) }));
  await session.print({ name }, `${name} has only its newest password`);
}

export async function grant(session: Session, [name = "", role = ""]: Words): Promise<void> {
  assertNamed("the role", role);
  const user = await update(session, name, ({ roles }) => ({
    roles: [...new Set([...roles, role])],
  }));
  await session.print(user, `${name} has the role ${role}`);
}

export async function revoke(session: Session, [name = "", role = ""]: Words): Promise<void> {
  assertNamed("the role", role);
  const user = await update(session, name, ({ roles }) => {
    if (!roles.includes(role)) throw new NotFoundError(`${name} doesn't have the role ${role}`);
    return { roles: roles.filter((one) => one !== role) };
  });
  await session.print(user, `${name} no longer has the role ${role}`);
}

export async function remove(session: Session, [name = ""]: Words): Promise<void> {
  await session.withClient(async ({ admin }) => {
    const user = await admin.user(name);
    await admin.deleteUser(name);
    await warnIfManaged(session, user);
    if (user.roles.includes(ownRole(name))) await deleteUnusedRole(admin, ownRole(name));
  });
  await session.print({ name }, `removed ${name}`);
}

export async function list(session: Session): Promise<void> {
  const users = await session.withClient(({ admin }) => admin.users());
  if (session.wantsDocuments) return await session.printDocument(users);
  const rows = users.map(({ name, passwordIds, roles, namespace = "", managedBy = "" }) =>
    [name, String(passwordIds.length), roles.join(","), namespace, managedBy].map(
      (cell) => show(Buffer.from(cell)) || "-",
    ),
  );
  await session.printTable([["NAME", "PASSWORDS", "ROLES", "NAMESPACE", "MANAGED BY"], ...rows]);
}

/** Reads a user, and writes it back with the fields that `change` returns. */
function update(
  session: Session,
  name: string,
  change: (user: UserInfo) => Partial<UserRequest>,
): Promise<UserInfo> {
  return session.withClient(async ({ admin }) => {
    const user = await admin.user(name);
    const { name: _name, passwordIds: _ids, ...kept } = user;
    const changed = change(user);
    const updated = await admin.putUser(name, { ...kept, ...changed, ifUnchanged: user });
    if (changed.passwords !== undefined) await warnIfManaged(session, user);
    return updated;
  });
}

async function warnIfManaged(session: Session, { name, managedBy }: UserInfo): Promise<void> {
  if (managedBy === undefined) return;
  await session.note(`${show(Buffer.from(managedBy))} manages ${name}, and may undo this change`);
}

/** Reports whether a node rejected a request, so that it certainly had no effect. */
function isRejection(error: unknown): boolean {
  return error instanceof KVClientError && error.status !== null && error.status < 500;
}

async function deleteUnusedRole(admin: ClusterAdmin, role: string): Promise<void> {
  if ((await admin.users()).some(({ roles }) => roles.includes(role))) return;
  await admin.deleteRole(role).catch((error: unknown) => {
    if (!(error instanceof KVClientError && error.code === "ROLE_NOT_FOUND")) throw error;
  });
}

/** Generates or reads a password. Returns its hash, and the password too if it was generated. */
async function newPassword(
  session: Session,
  flags: Flags,
): Promise<{ readonly password: string | null; readonly hashes: readonly string[] }> {
  if (flags.password === false) {
    if (flags.passwordStdin !== true) return { password: null, hashes: [] };
    throw new UsageError("--no-password and --password-stdin are mutually exclusive");
  }
  if (flags.passwordStdin !== true) {
    const { password, hash } = await generatePassword();
    return { password, hashes: [hash] };
  }
  const bytes = withoutLineBreak(Buffer.from(await readAll(session.streams.stdin)));
  const chosen = new TextDecoder().decode(bytes);
  if (CHOSEN_PASSWORD_PATTERN.test(chosen))
    return { password: null, hashes: [await hashPassword(chosen)] };
  throw new UsageError("the password must be one line of 8 to 256 characters");
}
