/** The requests with which the access page reads and deletes users, roles and tenants. */
import { ignoreMissing, type KeyBounds, type TenantStore } from "@kvcluster/client/tasks";
import { encodeKeyQuery, type LeaseList, type ListPage, type UserList } from "@kvcluster/protocol";
import { fetchJson, fetchRetrying, send } from "../../api/request.ts";
import { fromJson, toBytes } from "../data/byte-string.ts";

const DELETE = { method: "DELETE" } as const;

export const userPath = (name: string): string => `/v1/users/${encodeURIComponent(name)}`;
export const rolePath = (name: string): string => `/v1/roles/${encodeURIComponent(name)}`;

export function rangePath({ start, end }: KeyBounds): string {
  return `/v1/kv?start=${encodeKeyQuery(start)}&end=${encodeKeyQuery(end)}`;
}

export const store: TenantStore = {
  async *list({ limit, ...range }) {
    for (let left = limit, rest = ""; left > 0; ) {
      const page = await fetchRetrying<ListPage>(
        `${rangePath(range)}&keysOnly=true&limit=${left}${rest}`,
      );
      yield* page.items.map((item) => ({ key: toBytes(fromJson(item)) }));
      left = page.continue === undefined ? 0 : left - page.items.length;
      rest = `&continue=${page.continue}`;
    }
  },
  deleteRange: (range) => fetchRetrying(rangePath(range), DELETE),
  leases: {
    async *list() {
      for (let from: string | undefined = "1"; from !== undefined; ) {
        const page: LeaseList = await fetchRetrying(`/v1/leases?from=${from}`);
        yield* page.leases;
        from = page.next;
      }
    },
    get: (id) => fetchRetrying(`/v1/leases/${id}`),
    revoke: (id) => fetchRetrying<object>(`/v1/leases/${id}`, DELETE).catch(ignoreMissing),
  },
  admin: {
    users: async () => (await fetchJson<UserList>("/v1/users")).users,
    deleteUser: (name) => send(userPath(name), DELETE),
    deleteRole: (name) => send(rolePath(name), DELETE),
    shards: () => fetchJson("/v1/shards"),
    moveRange: (json) => fetchJson("/v1/shards/move", { method: "POST", json }),
    hideHistory: (prefix) => send(`/v1/tenants/history?${new URLSearchParams({ prefix })}`, DELETE),
  },
};
