/** `kv roles`: manages the roles of a cluster, which are sets of permissions for its users. */
import type { Permission } from "@kvcluster/protocol";
import { UsageError } from "../exit-codes.ts";
import { type Session, show } from "../session.ts";
import { grantsOf } from "./token.ts";

export interface PermissionFlags {
  readonly prefix?: readonly string[];
  readonly allKeys?: boolean;
  readonly verbs?: string;
}

type Words = readonly string[];

export async function set(
  session: Session,
  [name = ""]: Words,
  flags: PermissionFlags,
): Promise<void> {
  const permissions = permissionsOf(session, flags);
  if (permissions.length === 0) throw new UsageError("give --prefix or --all-keys");
  const role = await session.withClient(({ admin }) => admin.putRole(name, { permissions }));
  await session.print(role, `${name} allows ${role.permissions.map(describe).join("; ")}`);
}

export async function remove(session: Session, [name = ""]: Words): Promise<void> {
  await session.withClient(({ admin }) => admin.deleteRole(name));
  await session.print({ name }, `removed ${name}`);
}

export async function list(session: Session): Promise<void> {
  const roles = await session.withClient(({ admin }) => admin.roles());
  if (session.wantsDocuments) return await session.printDocument(roles);
  const rows = roles.flatMap(({ name, permissions }) => {
    const shown = show(Buffer.from(name));
    if (permissions.length === 0) return [[shown, "-", "-"]];
    return permissions.map((one) => [shown, one.verbs.join(","), describeKeys(one)]);
  });
  await session.printTable([["NAME", "VERBS", "KEYS"], ...rows]);
}

/**
 * Returns the permissions that the flags describe, which may be none.
 * @throws UsageError
 */
export function permissionsOf(session: Session, flags: PermissionFlags): readonly Permission[] {
  if (flags.allKeys && flags.prefix) {
    throw new UsageError("--prefix and --all-keys are mutually exclusive");
  }
  if (!flags.allKeys && !flags.prefix) {
    if (flags.verbs !== undefined) throw new UsageError("--verbs needs --prefix or --all-keys");
    return [];
  }
  return grantsOf({ verbs: "read,write", ...flags }, session.currentPrefix).map((grant) => {
    const verbs = grant.verbs.filter((verb) => verb !== "admin");
    if (verbs.length === grant.verbs.length) return { key: grant.prefix, prefix: true, verbs };
    throw new UsageError("a role can't have the verb admin: grant the role root, or use a policy");
  });
}

function describe(permission: Permission): string {
  return `${permission.verbs.join(", ")} on ${describeKeys(permission)}`;
}

function describeKeys({ key, keyBase64, end, endBase64, prefix }: Permission): string {
  const bytesOf = (text = "", base64?: string): Buffer =>
    base64 === undefined ? Buffer.from(text) : Buffer.from(base64, "base64");
  const [first, last] = [show(bytesOf(key, keyBase64)), show(bytesOf(end, endBase64))];
  if (prefix === true) return first === "" ? "all keys" : `prefix ${first}`;
  if (end === undefined && endBase64 === undefined) return `key ${first}`;
  if (last !== "") return `keys from ${first} to ${last}`;
  return first === "" ? "all keys" : `keys from ${first}`;
}
