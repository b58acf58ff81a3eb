/** Shows the store's users and roles. `kv users` and `kv roles` change them. */
import type { Permission, RoleInfo, RoleList, UserInfo, UserList } from "@kvcluster/protocol";
import type { ComponentChildren, JSX } from "preact";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";

const REFRESH_MS = 10_000;
/** Maximum number of rows in each table. */
const SHOWN_MAX = 200;
const PASSWORDS = ["None", "Set", "Being rotated"];

interface TableProps<Item> {
  readonly title: string;
  readonly columns: readonly string[];
  readonly items: readonly Item[];
  readonly cellsOf: (item: Item) => ComponentChildren;
}

function Table<Item extends { name: string }>(props: TableProps<Item>): JSX.Element | null {
  const { title, columns, items, cellsOf } = props;
  return items.length === 0 ? null : (
    <section class="rules">
      <div class="head">
        <h2>{title}</h2>
        <span class="dim">
          {items.length > SHOWN_MAX ? `the first ${SHOWN_MAX} of ` : ""}
          {items.length}
        </span>
      </div>
      <table class="list">
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {items.slice(0, SHOWN_MAX).map((item) => (
            <tr key={item.name}>
              <td class="name">{item.name}</td>
              {cellsOf(item)}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function userCells({ roles, passwordIds, namespace, managedBy }: UserInfo): JSX.Element {
  return (
    <>
      <td data-l="Roles">
        {roles.join(", ") || "None"}
        {managedBy === undefined ? null : <p class="note">The user is managed by {managedBy}</p>}
      </td>
      <td data-l="Password">{PASSWORDS[passwordIds.length]}</td>
      <td data-l="Namespace">{namespace === undefined ? "None" : <code>{namespace}</code>}</td>
    </>
  );
}

function keysOf({ key = "", keyBase64, end, endBase64, prefix }: Permission): JSX.Element {
  const first = keyBase64 === undefined ? key : `base64:${keyBase64}`;
  const last = endBase64 === undefined ? end : `base64:${endBase64}`;
  if (first === "" && (prefix === true || last === "")) return <>all keys</>;
  if (prefix === true) return <code>{first}</code>;
  return (
    <>
      {last === undefined ? "only the key" : "the keys from"} <code>{first}</code>
      {last ? " to " : null}
      {last ? <code>{last}</code> : null}
    </>
  );
}

function roleCells({ permissions }: RoleInfo): JSX.Element {
  return (
    <td>
      <ul class="grants">
        {permissions.map((permission) => (
          <li key={JSON.stringify(permission)}>
            {permission.verbs.join(", ")} on {keysOf(permission)}
          </li>
        ))}
      </ul>
    </td>
  );
}

export function UsersAndRoles(): JSX.Element {
  const users = usePolled<UserList>("/v1/users", REFRESH_MS);
  const roles = usePolled<RoleList>("/v1/roles", REFRESH_MS);
  const error = users.error ?? roles.error;
  return (
    <>
      {error === null ? null : <p class="note">Users and roles: {messageOf(error)}</p>}
      <Table
        title="Users"
        columns={["User", "Roles", "Password", "Namespace"]}
        items={users.value?.users ?? []}
        cellsOf={userCells}
      />
      <Table
        title="Roles"
        columns={["Role", "Permissions"]}
        items={roles.value?.roles ?? []}
        cellsOf={roleCells}
      />
    </>
  );
}
