/** The load page: why the store is slow, and who keeps it busy. A tenant sees only its own load. */
import {
  findSlowness,
  formatRate,
  type LoadOrder,
  loadOrders,
  showClient,
  showKey,
  summarizeLoad,
} from "@kvcluster/client/health";
import type { StoreLoad } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { Findings } from "../../components/finding.tsx";
import { formatBytes, formatSubject, formatTime, listNames } from "../../components/formats.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { navigate, route, urlWith } from "../../route.ts";
import { Busiest, LateWatches, Nodes, SlowRequests } from "./tables.tsx";

const REFRESH_MS = 3_000;

function OrderPicker({ chosen }: { readonly chosen: LoadOrder }): JSX.Element {
  return (
    <nav class="head load-order" aria-label="Order">
      <h2>The busiest of the last 30 seconds, by</h2>
      {loadOrders.map((order) => (
        <button
          key={order}
          type="button"
          class="btn quiet"
          aria-pressed={order === chosen}
          onClick={() => navigate(urlWith("load", "by", order), { replace: true })}
        >
          {order}
        </button>
      ))}
    </nav>
  );
}

export function LoadPage(): JSX.Element {
  const { value, at, error } = usePolled<StoreLoad>("/v1/load", REFRESH_MS);
  if (value === null) {
    return (
      <div class="page">
        {error === null ? <Skeleton /> : <StatusSentence tone="bad" sentence={messageOf(error)} />}
      </div>
    );
  }
  const by = loadOrders.find((one) => one === route.value.query.get("by")) ?? "time";
  const { total, clients, prefixes, keys, slow, watches } = summarizeLoad(value.members, by);
  const findings = findSlowness(value).filter(({ severity }) => severity !== "advice");
  const silent = value.silent.map(({ name }) => name);
  const warnings = [
    error && `The cluster isn’t responding. Showing its load as of ${formatTime(at)}`,
    findings[0]?.message,
    silent.length > 0 && `The load of ${listNames(silent)} is unknown`,
  ].filter(Boolean);
  const isTenant = value.members.every(({ resources }) => resources === undefined);
  const sentence =
    warnings.join(". ") ||
    (isTenant ? "Your tenant’s load" : "No cause of slowness in the last 10 seconds");
  return (
    <div class="page load-page">
      <StatusSentence tone={warnings.length === 0 ? "ok" : "warn"} sentence={sentence}>
        <span>
          Requests <b>{formatRate(total.requests)}/s</b>
        </span>
        <span>
          Traffic <b>{formatBytes(Math.round(total.bytes))}/s</b>
        </span>
      </StatusSentence>
      <Findings findings={findings} />
      <OrderPicker chosen={by} />
      <div class="load-grid">
        <Busiest
          {...{ total, by }}
          title="Client"
          rows={clients}
          nameOf={(row) => formatSubject(showClient(row))}
        />
        <Busiest {...{ total, by }} title="Prefix" rows={prefixes} nameOf={showKey} />
        <Busiest {...{ total, by }} title="Key" rows={keys} nameOf={showKey} />
        {isTenant ? null : <Nodes members={value.members} />}
      </div>
      <SlowRequests requests={slow} />
      <LateWatches watches={watches} />
    </div>
  );
}
