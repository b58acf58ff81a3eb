/** Shows what each tenant uses, summed over all members and shards. */
import { sumTenants, type TenantTotals } from "@kvcluster/client/health";
import type { ClusterTenants, ShardsResponse } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { usePolled } from "../../api/polled.ts";
import { fetchJson } from "../../api/request.ts";
import { useShards } from "../../api/shards.ts";
import { formatBytes, formatCount } from "../../components/formats.ts";
import { may } from "../../session.ts";
import { Actions, type Closable, type SectionProps } from "./changes.tsx";
import { DeleteTenant, ExportTenant, MoveTenant } from "./tenant-dialogs.tsx";
import { EditUser } from "./user-dialogs.tsx";

const REFRESH_MS = 10_000;

const columns = [
  ["Keys", "keys", formatCount],
  ["Size", "bytes", formatBytes],
  ["Requests", "requests", formatCount],
  ["Watches", "watches", formatCount],
  ["Rejected", "rejections", formatCount],
] as const;

interface Totals {
  readonly tenants: readonly TenantTotals[];
  readonly isComplete: boolean;
}

async function fetchTotals(path: string, options: Parameters<typeof fetchJson>[1]) {
  const first = await fetchJson<ClusterTenants>(`${path}?shard=0`, options);
  if (first.tenants.length === 0) return { tenants: [], isComplete: true };
  const { shards } = await fetchJson<ShardsResponse>("/v1/shards", options);
  const others = shards.slice(1).filter(({ available }) => available);
  const rest = others.map(({ number }) =>
    fetchJson<ClusterTenants>(`${path}?shard=${number}`, options),
  );
  const reports = [first, ...(await Promise.all(rest))];
  const isComplete =
    reports.length === shards.length && reports.every(({ silent }) => silent.length === 0);
  return { tenants: sumTenants(reports), isComplete };
}

function dialogsFor(prefix: string, shards: ShardsResponse | null) {
  return {
    Export: may("read") && ((props: Closable) => <ExportTenant {...props} prefix={prefix} />),
    Move:
      shards !== null &&
      ((props: Closable) => <MoveTenant {...props} prefix={prefix} shards={shards} />),
    Delete: may("write") && ((props: Closable) => <DeleteTenant {...props} prefix={prefix} />),
  };
}

export function Tenants({ open, round }: SectionProps): JSX.Element | null {
  const { value, error, refresh } = usePolled<Totals>(
    "/v1/cluster/tenants",
    REFRESH_MS,
    fetchTotals,
  );
  const shards = useShards();
  useEffect(() => {
    if (round > 0) refresh();
  }, [round]);
  if (value === null) return null;
  return (
    <section class="rules">
      <div class="head">
        <h2>Tenants</h2>
        <span class="dim">
          {value.isComplete && error === null
            ? "requests and rejections count from each node’s start"
            : "some nodes aren’t responding, so these numbers may be too low"}
        </span>
        <Actions
          open={open}
          dialogs={{
            "Delete by prefix": may("write") && DeleteTenant,
            "New tenant": (props) => <EditUser {...props} isTenant />,
          }}
        />
      </div>
      <table class="list" hidden={value.tenants.length === 0}>
        <thead>
          <tr>
            <th scope="col">Tenant</th>
            <th scope="col">Prefix</th>
            {columns.map(([title]) => (
              <th key={title} scope="col" class="num">
                {title}
              </th>
            ))}
            <th scope="col" class="num">
              Actions
            </th>
          </tr>
        </thead>
        <tbody>
          {value.tenants.map(({ name, prefix, usage }) => (
            <tr key={prefix}>
              <td class="name">{name}</td>
              <td data-l="Prefix">
                <code>{prefix}</code>
              </td>
              {columns.map(([title, unit, format]) => (
                <td key={title} class="num" data-l={title}>
                  {usage === null ? "–" : format(usage[unit])}
                </td>
              ))}
              <td>
                <Actions of={`tenant ${name}`} open={open} dialogs={dialogsFor(prefix, shards)} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
