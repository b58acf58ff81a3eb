/** Plans and applies changes to users. Only the hash of a new password is sent to the store. */
import { KVClientError } from "@kvcluster/client/browser";
import {
  CHOSEN_PASSWORD_PATTERN,
  exclusiveRoles,
  ignoreMissing,
  ownRole,
} from "@kvcluster/client/tasks";
import {
  findNamespaceProblem,
  type Permission,
  ROOT_ROLE,
  USER_NAME_PATTERN,
  type UserInfo,
} from "@kvcluster/protocol";
import type { JSX } from "preact";
import { fetchJson } from "../../api/request.ts";
import { CopyButton } from "../../components/copy-button.tsx";
import { type Plan, when } from "../../components/plan-dialog.tsx";
import { ownUser } from "../../session.ts";
import { assertCurrent, ownerWarning, without } from "./changes.tsx";
import { newPassword } from "./password.ts";
import { describePermission } from "./role-dialogs.tsx";
import { rolePath, store, userPath } from "./store.ts";

export interface PasswordChange {
  readonly text: string;
  /** How many of the user's passwords stay, newest first. */
  readonly keeps: number;
  readonly adds: boolean;
}

export interface UserDraft {
  readonly name: string;
  readonly namespace: string;
  readonly roles: readonly string[];
  /** The permissions of a new user's own role. */
  readonly permissions: readonly Permission[];
  readonly password: PasswordChange;
  /** The new password, or empty to generate one. */
  readonly chosen: string;
}

function selfWarning(name: string): readonly string[] {
  return when(name === ownUser(), "You are signed in as this user, and may lose your access.");
}

async function check(before: UserInfo | undefined, draft: UserDraft): Promise<void> {
  const { name, namespace, password, chosen } = draft;
  const problem = namespace === "" ? null : findNamespaceProblem(namespace);
  if (problem !== null) throw new Error(problem);
  if (password.adds && chosen !== "" && !CHOSEN_PASSWORD_PATTERN.test(chosen))
    throw new Error("A password has 8 to 256 characters.");
  if (name === ownUser() && password.adds && password.keeps === 0 && chosen === "")
    throw new Error("You’d be signed out before you saw the password. Type one, or add a second.");
  if (before) return await assertCurrent(userPath(name), before);
  if (!USER_NAME_PATTERN.test(name)) throw new Error("A name has 1 to 64 letters, digits and ._@-");
  if ((await store.admin.users()).some((one) => one.name === name))
    throw new Error(`The user ${name} already exists.`);
}

async function save(before: UserInfo | undefined, draft: UserDraft): Promise<JSX.Element | null> {
  const { name, permissions, password, chosen } = draft;
  const added = password.adds ? await newPassword(chosen) : null;
  const own = permissions.length > 0 ? [ownRole(name)] : [];
  const json = {
    passwords: [
      ...(added ? [added.hash] : []),
      ...(before?.passwordIds.slice(0, password.keeps) ?? []),
    ],
    roles: [...draft.roles, ...own],
    namespace: draft.namespace || undefined,
    managedBy: before?.managedBy,
    ifUnchanged: before,
  };
  for (const role of own)
    await fetchJson(`${rolePath(role)}?create=true`, { method: "PUT", json: { permissions } });
  try {
    await fetchJson(`${userPath(name)}?create=${!before}`, { method: "PUT", json });
  } catch (error) {
    const hadNoEffect =
      error instanceof KVClientError && error.code !== "OUTCOME_UNKNOWN" && error.problem !== null;
    if (hadNoEffect) for (const role of own) await store.admin.deleteRole(role);
    throw error;
  }
  return added === null || chosen !== "" ? null : (
    <>
      <p>Copy the password of {name} now. It can’t be shown again.</p>
      <p>
        <code>{added.password}</code>
      </p>
      <p>{isSecureContext ? <CopyButton text={added.password}>Copy password</CopyButton> : null}</p>
    </>
  );
}

export async function planUser(before: UserInfo | undefined, draft: UserDraft): Promise<Plan> {
  await check(before, draft);
  const { name, namespace, roles, permissions, password } = draft;
  const { namespace: oldNamespace = "", roles: oldRoles = [], passwordIds = [] } = before ?? {};
  const [granted, revoked] = [without(roles, oldRoles), without(oldRoles, roles)];
  const moves = namespace !== oldNamespace;
  const losesPassword = password.keeps < passwordIds.length;
  return {
    steps: [
      ...when(!before, `Create the user ${name}`),
      ...when(password.adds || losesPassword, password.text),
      ...when(
        moves,
        namespace ? `Confine it to the namespace ${namespace}` : "Remove its namespace",
      ),
      ...revoked.map((role) => `Revoke the role ${role}`),
      ...granted.map((role) => `Grant the role ${role}`),
      ...permissions.map(
        (one) =>
          `Allow ${describePermission(one)}${namespace && ` in ${namespace}`}, with the new role ${ownRole(name)}`,
      ),
    ],
    notes: when(
      roles.length + permissions.length === 0,
      "Without a role, it has only what policies grant.",
    ),
    warnings: [
      ...when(granted.includes(ROOT_ROLE), "The role root allows everything."),
      ...when(losesPassword, "Clients that use a removed password lose their access at once."),
      ...when(moves && !!before, "Its keys don’t move with it."),
      ...when(
        moves && !namespace,
        `It’s denied everything until releasedNamespaces lists ${oldNamespace}.`,
      ),
      ...(before ? [...ownerWarning(before), ...selfWarning(name)] : []),
    ],
    confirm: before ? "Change user" : "Create user",
    isDangerous: !!before && (moves || losesPassword || revoked.length > 0),
    apply: () => save(before, draft),
  };
}

export async function planUserDeletion(name: string): Promise<Plan> {
  const user = await fetchJson<UserInfo>(userPath(name));
  const role = ownRole(name);
  // Users who delete themselves can't send another request.
  const deletesRole =
    name !== ownUser() && exclusiveRoles(await store.admin.users(), [name]).includes(role);
  return {
    steps: [`Delete the user ${name}`, ...when(deletesRole, `Delete the role ${role}`)],
    notes: ["Its clients lose their access at once. Its keys stay."],
    warnings: [...ownerWarning(user), ...selfWarning(name)],
    confirm: "Delete user",
    isDangerous: true,
    apply: async ({ report }) => {
      await store.admin.deleteUser(name);
      report("The user is deleted.");
      if (deletesRole) await store.admin.deleteRole(role).catch(ignoreMissing);
      return null;
    },
  };
}
