/** Creates, changes and deletes roles. */
import { AUTH_NAME_PATTERN, type Permission, ROOT_ROLE, type RoleInfo } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { Choice, Field } from "../../components/field.tsx";
import { listNames } from "../../components/formats.ts";
import { type Plan, PlanDialog, rechecked, when } from "../../components/plan-dialog.tsx";
import { ownUser } from "../../session.ts";
import { showText } from "../data/byte-string.ts";
import { assertCurrent, type Closable, ownerWarning, without } from "./changes.tsx";
import { rolePath, store } from "./store.ts";

const VERBS = ["read", "write"] as const;
const verbChoices = ["read", "write", "read, write"].map((text) => [text, text] as const);
const shapes = { Prefix: { prefix: true }, "One key": {}, Range: { end: "" } };
const shapeChoices = (["Prefix", "One key", "Range"] as const).map((one) => [one, one] as const);

function describeKeys({ key = "", keyBase64, end, endBase64, prefix }: Permission): string {
  const first = keyBase64 === undefined ? key : `base64:${keyBase64}`;
  const last = endBase64 === undefined ? end : `base64:${endBase64}`;
  if (first === "" && (prefix === true || last === "")) return "all keys";
  if (last === undefined) return `the ${prefix === true ? "prefix" : "key"} “${first}”`;
  return `the keys from “${first}”${last && ` to “${last}”`}`;
}

export function describePermission(permission: Permission): string {
  return `${permission.verbs.join(", ")} on ${showText(describeKeys(permission))}`;
}

interface Editor<Value> {
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

function PermissionFields({ value, onChange }: Editor<Permission>): JSX.Element {
  // A text field can't hold keys that aren't UTF-8.
  if (value.keyBase64 || value.endBase64) return <p>{describePermission(value)}</p>;
  const { verbs, key = "", end, prefix } = value;
  return (
    <>
      <Choice
        label="Verbs"
        value={verbs.join(", ")}
        options={verbChoices}
        onChange={(text) =>
          onChange({ ...value, verbs: VERBS.filter((one) => text.includes(one)) })
        }
      />
      <Choice<keyof typeof shapes>
        label="On"
        value={prefix ? "Prefix" : end === undefined ? "One key" : "Range"}
        options={shapeChoices}
        onChange={(shape) => onChange({ verbs, key, ...shapes[shape] })}
      />
      <Field
        label={prefix ? "Key (empty: all)" : "Key"}
        value={key}
        onChange={(key) => onChange({ ...value, key })}
      />
      {end === undefined ? null : (
        <Field label="Ends before" value={end} onChange={(end) => onChange({ ...value, end })} />
      )}
    </>
  );
}

export function Permissions({ value, onChange }: Editor<readonly Permission[]>): JSX.Element {
  const add = (): void => onChange([...value, { key: "", prefix: true, verbs: ["read"] }]);
  return (
    <div class="permissions">
      {value.map((one, at) => (
        <fieldset key={at} aria-label={`Permission ${at + 1}`}>
          <PermissionFields value={one} onChange={(next) => onChange(value.with(at, next))} />
          <button type="button" class="link" onClick={() => onChange(value.toSpliced(at, 1))}>
            Remove
          </button>
        </fieldset>
      ))}
      <button type="button" class="link" onClick={add}>
        Add a permission
      </button>
    </div>
  );
}

async function warningsFor(role: RoleInfo): Promise<readonly string[]> {
  const users = await store.admin.users();
  const names = users.filter(({ roles }) => roles.includes(role.name)).map(({ name }) => name);
  return [
    ...when(names.length > 0, `This applies at once to ${listNames(names)}.`),
    ...when(names.includes(ownUser() ?? ""), "You have this role, and may lose your access."),
    ...ownerWarning(role),
  ];
}

async function planRole(before: RoleInfo | undefined, role: RoleInfo): Promise<Plan> {
  const { name, ...fields } = role;
  if (!AUTH_NAME_PATTERN.test(name)) throw new Error("A role’s name has 1 to 256 characters.");
  if (name === ROOT_ROLE) throw new Error("The role root is built in, and allows everything.");
  if (before) await assertCurrent(rolePath(name), before);
  const [old = [], next = []] = [before, role].map((one) =>
    one?.permissions.map(describePermission),
  );
  return {
    steps: [
      ...when(!before, `Create the role ${name}`),
      ...without(old, next).map((text) => `Remove ${text}`),
      ...without(next, old).map((text) => `Allow ${text}`),
    ],
    warnings: before ? await warningsFor(before) : [],
    confirm: before ? "Change role" : "Create role",
    isDangerous: without(old, next).length > 0,
    apply: async () => {
      const json = { ...fields, ifUnchanged: before };
      await fetchJson(`${rolePath(name)}?create=${!before}`, { method: "PUT", json });
      return null;
    },
  };
}

export function EditRole({ role, onClose }: Closable & { role?: RoleInfo }): JSX.Element {
  const [name, setName] = useState(role?.name ?? "");
  const [permissions, setPermissions] = useState(role?.permissions ?? []);
  const makePlan = () => rechecked(() => planRole(role, { ...role, name, permissions }));
  return (
    <PlanDialog title={role ? `Edit ${name}` : "New role"} makePlan={makePlan} onClose={onClose}>
      <p>For a user with a namespace, the keys are relative to it.</p>
      {role ? null : <Field label="Name" value={name} onChange={setName} />}
      <Permissions value={permissions} onChange={setPermissions} />
    </PlanDialog>
  );
}

export function DeleteRole({ name, onClose }: Closable & { name: string }): JSX.Element {
  const plan = async (): Promise<Plan> => {
    const role = await fetchJson<RoleInfo>(rolePath(name));
    return {
      steps: [
        `Delete the role ${name}, and take it from all users`,
        ...role.permissions.map((one) => `Remove ${describePermission(one)}`),
      ],
      warnings: await warningsFor(role),
      confirm: "Delete role",
      isDangerous: true,
      apply: () => store.admin.deleteRole(name).then(() => null),
    };
  };
  return <PlanDialog title={`Delete ${name}`} makePlan={() => rechecked(plan)} onClose={onClose} />;
}
