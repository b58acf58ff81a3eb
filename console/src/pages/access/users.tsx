/** Shows the store's users and roles, with the buttons that change them. */
import {
  ROOT_ROLE,
  type RoleInfo,
  type RoleList,
  type UserInfo,
  type UserList,
} from "@kvcluster/protocol";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { Field } from "../../components/field.tsx";
import { Actions, type SectionProps } from "./changes.tsx";
import { DeleteRole, describePermission, EditRole } from "./role-dialogs.tsx";
import { DeleteUser, EditUser } from "./user-dialogs.tsx";

const REFRESH_MS = 10_000;
/** Maximum number of rows in each table. */
const SHOWN_MAX = 200;
const PASSWORDS = ["None", "Set", "Being rotated"];

interface TableProps<Item> {
  readonly title: string;
  readonly columns: readonly string[];
  readonly items: readonly Item[];
  readonly cellsOf: (item: Item) => ComponentChildren;
  readonly create: JSX.Element;
  readonly actionsOf: (item: Item) => JSX.Element;
}

function Table<Item extends { name: string }>(props: TableProps<Item>): JSX.Element {
  const { title, columns, cellsOf, create, actionsOf } = props;
  const [filter, setFilter] = useState("");
  const items = props.items.filter(({ name }) => name.includes(filter));
  return (
    <section class="rules">
      <div class="head">
        <h2>{title}</h2>
        <span class="dim">
          {items.length > SHOWN_MAX ? `the first ${SHOWN_MAX} of ` : ""}
          {items.length}
        </span>
        {create}
      </div>
      {props.items.length > SHOWN_MAX || filter !== "" ? (
        <Field label="Filter by name" value={filter} onChange={setFilter} />
      ) : null}
      <table class="list" hidden={items.length === 0}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
            <th scope="col" class="num">
              Actions
            </th>
          </tr>
        </thead>
        <tbody>
          {items.slice(0, SHOWN_MAX).map((item) => (
            <tr key={item.name}>
              <td class="name">{item.name}</td>
              {cellsOf(item)}
              <td>{actionsOf(item)}</td>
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

function roleCells({ permissions }: RoleInfo): JSX.Element {
  return (
    <td>
      <ul class="grants">
        {permissions.map((permission) => (
          <li key={JSON.stringify(permission)}>{describePermission(permission)}</li>
        ))}
      </ul>
    </td>
  );
}

export function UsersAndRoles({ open, round }: SectionProps): JSX.Element {
  const users = usePolled<UserList>("/v1/users", REFRESH_MS);
  const roles = usePolled<RoleList>("/v1/roles", REFRESH_MS);
  useEffect(() => {
    if (round > 0) for (const list of [users, roles]) list.refresh();
  }, [round]);
  const error = users.error ?? roles.error;
  return (
    <>
      {error === null ? null : <p class="note">Users and roles: {messageOf(error)}</p>}
      <Table
        title="Users"
        columns={["User", "Roles", "Password", "Namespace"]}
        items={users.value?.users ?? []}
        cellsOf={userCells}
        create={<Actions open={open} dialogs={{ "New user": EditUser }} />}
        actionsOf={(user) => (
          <Actions
            of={`user ${user.name}`}
            open={open}
            dialogs={{
              Edit: (props) => <EditUser {...props} user={user} />,
              Delete: (props) => <DeleteUser {...props} name={user.name} />,
            }}
          />
        )}
      />
      <Table
        title="Roles"
        columns={["Role", "Permissions"]}
        items={roles.value?.roles ?? []}
        cellsOf={roleCells}
        create={<Actions open={open} dialogs={{ "New role": EditRole }} />}
        actionsOf={(role) => (
          <Actions
            of={`role ${role.name}`}
            open={open}
            dialogs={{
              Edit: role.name !== ROOT_ROLE && ((props) => <EditRole {...props} role={role} />),
              Delete: (props) => <DeleteRole {...props} name={role.name} />,
            }}
          />
        )}
      />
    </>
  );
}
