/** Moves, exports and deletes a tenant, as `kv tenants` does. */
import { deleteTenant, exclusiveRoles, shardsFor, TenantScope } from "@kvcluster/client/tasks";
import type { ClusterTenants, ListItem, ListPage, ShardsResponse } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { fetchJson } from "../../api/request.ts";
import { Choice, Field } from "../../components/field.tsx";
import { countOf, listNames } from "../../components/formats.ts";
import { type Plan, PlanDialog, type Run, rechecked, when } from "../../components/plan-dialog.tsx";
import { urlOf } from "../../route.ts";
import { fromJson, fromText } from "../data/byte-string.ts";
import { exportKeys } from "../data/export-keys.ts";
import { mayWrite } from "../data/links.ts";
import { listAll } from "../data/list-all.ts";
import { type Closable, ownerWarning } from "./changes.tsx";
import { rangePath, store } from "./store.ts";

type TenantProps = Closable & { readonly prefix: string };

/** Finds a tenant. One whose users and policies are gone isn't listed, but may still have keys. */
async function find(prefix: string): Promise<TenantScope> {
  const { tenants } = await fetchJson<ClusterTenants>("/v1/cluster/tenants?shard=0");
  const unlisted = { name: prefix, prefix, users: [], policies: [] };
  return new TenantScope(tenants.find((one) => one.prefix === prefix) ?? unlisted, tenants);
}

function nestedWarning({ nested }: TenantScope, verb: string): readonly string[] {
  const names = listNames(nested.map(({ name }) => name));
  return when(nested.length > 0, `The keys of these nested tenants ${verb}: ${names}.`);
}

async function countKeys({ ranges }: TenantScope): Promise<string> {
  let [count, bound] = [0, ""];
  for (const range of ranges) {
    const page = await fetchJson<ListPage>(`${rangePath(range)}&limit=1&keysOnly=true&count=true`);
    count += page.count ?? 0;
    if (page.countTruncated) bound = "more than ";
  }
  return bound + countOf(count, "key");
}

async function remove(scope: TenantScope, { signal, report }: Run): Promise<JSX.Element> {
  let done = 0;
  report("Deleting the tenant’s users.");
  const { users, keys, leases } = await deleteTenant(store, scope, (deleted) => {
    done += deleted;
    report(`Deleted the users and ${countOf(done, "key")} so far.`);
    signal.throwIfAborted();
  });
  const counts = [countOf(users, "user"), countOf(keys, "key"), countOf(leases, "lease")];
  return <p>Deleted {listNames(counts)}.</p>;
}

async function planDeletion(prefix: string): Promise<Plan> {
  if (prefix === "") throw new Error("Enter the tenant’s prefix.");
  if (!mayWrite(fromText(prefix))) throw new Error(`Your token may not write ${prefix}.`);
  const [scope, all] = await Promise.all([find(prefix), store.admin.users()]);
  const { name, users, policies } = scope.tenant;
  return {
    steps: [
      ...users.map((user) => `Delete the user ${user}`),
      ...exclusiveRoles(all, users).map((role) => `Delete the role ${role}`),
      `Delete the keys that start with ${prefix}`,
      "Revoke its leases, free any dedicated shard, and hide its history from later tenants",
    ],
    notes: [
      `It has ${await countKeys(scope)} now. If the deletion is interrupted, finish it with “Delete by prefix”.`,
    ],
    warnings: [
      ...nestedWarning(scope, "are kept"),
      ...when(
        policies.length > 0,
        `These policies still grant access until you remove them from the policies file or spec.auth: ${listNames(policies)}.`,
      ),
      ...all.filter((user) => users.includes(user.name)).flatMap(ownerWarning),
    ],
    confirm: "Delete tenant",
    isDangerous: true,
    mustType: name,
    apply: (run) => remove(scope, run),
  };
}

/** Deletes a tenant. Without a prefix, it asks for one. */
export function DeleteTenant({ prefix, onClose }: Closable & { prefix?: string }): JSX.Element {
  const [typed, setTyped] = useState("");
  const makePlan = () => rechecked(() => planDeletion(prefix ?? typed));
  return (
    <PlanDialog
      title={`Delete ${prefix ?? "an unlisted tenant"}`}
      makePlan={makePlan}
      onClose={onClose}
    >
      {prefix ? undefined : (
        <Field label="Exact prefix, with its slashes" value={typed} onChange={setTyped} />
      )}
    </PlanDialog>
  );
}

export function MoveTenant({
  prefix,
  shards,
  onClose,
}: TenantProps & { shards: ShardsResponse }): JSX.Element {
  const numbers = [...shardsFor(shards, prefix), 0];
  const [shard, setShard] = useState(numbers[0] ?? 0);
  const makePlan = async (): Promise<Plan> => ({
    steps: [
      `Move the keys under ${prefix} to shard ${shard}`,
      ...when(shard > 0, "Reserve that shard, and move all other keys off it"),
    ],
    notes: ["Clients keep running, and their watches continue."],
    warnings: nestedWarning(await find(prefix), "move too"),
    confirm: "Move tenant",
    isDangerous: false,
    apply: async () => {
      await store.admin.moveRange({ prefix, shard, dedicated: shard > 0 });
      return (
        <p>
          The move is requested. <a href={urlOf("cluster")}>Follow its progress</a>
        </p>
      );
    },
  });
  const options = numbers.map(
    (one) => [one, `Shard ${one}, ${one > 0 ? "dedicated" : "shared"}`] as const,
  );
  return (
    <PlanDialog title={`Move ${prefix}`} makePlan={makePlan} onClose={onClose}>
      <Choice label="To" value={shard} options={options} onChange={setShard} />
    </PlanDialog>
  );
}

async function download(
  scope: TenantScope,
  withLeased: boolean,
  { signal }: Run,
): Promise<JSX.Element> {
  const prefix = fromText(scope.tenant.prefix);
  const nested = scope.nested.map((one) => fromText(one.prefix));
  let [exported, leftOut] = [0, 0];
  async function* items(): AsyncGenerator<ListItem> {
    for await (const item of listAll(prefix, null)) {
      signal.throwIfAborted();
      const key = fromJson(item);
      // The key that equals the prefix has no relative name.
      const isOwn = key !== prefix && !nested.some((other) => key.startsWith(other));
      if (isOwn && (withLeased || item.lease === undefined)) {
        exported += 1;
        yield { ...item, keyBase64: btoa(key.slice(prefix.length)) };
      } else leftOut += 1;
    }
  }
  await exportKeys(prefix, items(), "tenants export");
  return (
    <p>
      Exported {countOf(exported, "key")}, and left out {countOf(leftOut, "key")}.
    </p>
  );
}

export function ExportTenant({ prefix, onClose }: TenantProps): JSX.Element {
  const [withLeased, setWithLeased] = useState(false);
  const makePlan = async (): Promise<Plan> => {
    const scope = await find(prefix);
    return {
      steps: [`Download the keys under ${prefix}, without that prefix`],
      warnings: nestedWarning(scope, "are left out"),
      confirm: "Export tenant",
      isDangerous: false,
      apply: (run) => download(scope, withLeased, run),
    };
  };
  const options = [false, true].map((one) => [one, one ? "Include" : "Leave out"] as const);
  return (
    <PlanDialog title={`Export ${prefix}`} makePlan={makePlan} onClose={onClose}>
      <Choice
        label="Keys with a lease"
        value={withLeased}
        options={options}
        onChange={setWithLeased}
      />
    </PlanDialog>
  );
}
