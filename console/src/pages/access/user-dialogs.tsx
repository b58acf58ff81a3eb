/** The forms that create, change and delete users. A new tenant is a user with a namespace. */
import { ROOT_ROLE, type RoleList, type UserInfo } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { usePolled } from "../../api/polled.ts";
import { Choice, Field } from "../../components/field.tsx";
import { PlanDialog, rechecked } from "../../components/plan-dialog.tsx";
import { type Closable, ownerWarning, without } from "./changes.tsx";
import { Permissions } from "./role-dialogs.tsx";
import { type PasswordChange, planUser, planUserDeletion, type UserDraft } from "./user-plans.tsx";

const REFRESH_MS = 10_000;

const keep = { text: "Don’t change", keeps: 2, adds: false };
const set = { text: "Set a new password", keeps: 0, adds: true };
const none = { text: "Use no password, only a client certificate", keeps: 0, adds: false };
/** The choices for a user with no, one and two passwords. */
const passwordChanges: readonly (readonly PasswordChange[])[] = [
  [set, none],
  [keep, { text: "Add a second password, for a rotation", keeps: 1, adds: true }, set, none],
  [keep, { text: "Remove the older password", keeps: 1, adds: false }, set, none],
];

function Roles({
  held,
  onChange,
}: {
  held: readonly string[];
  onChange: (roles: readonly string[]) => void;
}): JSX.Element {
  const { roles = [] } = usePolled<RoleList>("/v1/roles", REFRESH_MS).value ?? {};
  const toggle = (role: string): void =>
    onChange(held.includes(role) ? without(held, [role]) : [...held, role]);
  return (
    <fieldset class="role-choice">
      <legend>Roles</legend>
      {[...new Set([ROOT_ROLE, ...roles.map(({ name }) => name), ...held])].map((role) => (
        <label key={role}>
          <input type="checkbox" checked={held.includes(role)} onChange={() => toggle(role)} />
          {role}
        </label>
      ))}
    </fieldset>
  );
}

export function EditUser({
  user,
  isTenant,
  onClose,
}: Closable & { user?: UserInfo; isTenant?: true }): JSX.Element {
  const passwords = user?.passwordIds.length ?? 0;
  const [draft, setDraft] = useState<UserDraft>({
    name: user?.name ?? "",
    namespace: user?.namespace ?? "",
    roles: user?.roles ?? [],
    permissions: isTenant ? [{ key: "", prefix: true, verbs: ["read", "write"] }] : [],
    password: user === undefined ? set : passwords === 0 ? none : keep,
    chosen: "",
  });
  const bind = <Name extends keyof UserDraft>(name: Name) => ({
    value: draft[name],
    onChange: (value: UserDraft[Name]) => setDraft({ ...draft, [name]: value }),
  });
  const makePlan = async () => {
    if (isTenant && draft.namespace === "") throw new Error("A tenant needs a namespace.");
    return await planUser(user, draft);
  };
  const title = user ? `Edit ${user.name}` : isTenant ? "New tenant" : "New user";
  const choices = passwordChanges[passwords]?.map((one) => [one, one.text] as const) ?? [];
  return (
    <PlanDialog title={title} makePlan={makePlan} onClose={onClose}>
      {user ? (
        <p class="warn">{ownerWarning(user)}</p>
      ) : (
        <Field label="User name" {...bind("name")} />
      )}
      <Field
        label={`Namespace, such as /red/${isTenant ? "" : " (optional)"}`}
        {...bind("namespace")}
      />
      <Choice label="Password" options={choices} {...bind("password")} />
      {draft.password.adds ? (
        <Field label="New password (empty: generate one)" isSecret {...bind("chosen")} />
      ) : null}
      {isTenant ? null : <Roles held={draft.roles} onChange={bind("roles").onChange} />}
      {user ? null : <Permissions {...bind("permissions")} />}
    </PlanDialog>
  );
}

export function DeleteUser({ name, onClose }: Closable & { name: string }): JSX.Element {
  const makePlan = () => rechecked(() => planUserDeletion(name));
  return <PlanDialog title={`Delete ${name}`} makePlan={makePlan} onClose={onClose} />;
}
