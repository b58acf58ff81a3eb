/**
 * ConfigMap NAME-dashboard: a Grafana dashboard for one KVCluster, which Grafana's sidecar loads.
 */

import type { JsonObject } from "../../api/json.ts";
import type { KVCluster } from "../../api/types.ts";
import type { KubeObject } from "../../kube-object.ts";
import { childNames } from "../../names.ts";
import { hasSharding } from "../../store.ts";
import { childMetadata } from "../metadata.ts";
import { readRoutes, writeRoutes } from "./route-kinds.ts";
import {
  joinedSeriesOf,
  routeMatcher,
  type Series,
  seriesOf,
  shardSeriesOf,
  titleOf,
  withUniformShard,
} from "./series.ts";

export interface Query {
  readonly expression: string;
  /** Legend; `{{pod}}` is filled in by Grafana. */
  readonly legend: string;
}

export interface Panel {
  readonly title: string;
  /** The panel's type: `stat` shows a single value, and `timeseries` shows a graph. */
  readonly type: "stat" | "timeseries";
  /** The Grafana unit of the panel's values. */
  readonly unit: "short" | "s" | "bytes" | "percentunit" | "reqps";
  readonly meaning: string;
  readonly queries: readonly Query[];
}

export interface Row {
  readonly title: string;
  readonly panels: readonly Panel[];
}

function panel(type: Panel["type"], unit: Panel["unit"]) {
  return (title: string, meaning: string, queries: readonly Query[]): Panel => ({
    title,
    type,
    unit,
    meaning,
    queries,
  });
}

const metric = panel("stat", "short");
const count = panel("timeseries", "short");
const seconds = panel("timeseries", "s");
const bytes = panel("timeseries", "bytes");
const share = panel("timeseries", "percentunit");
const perSecond = panel("timeseries", "reqps");

const WINDOW = "$__rate_interval";

function rate(series: string): string {
  return `rate(${series}[${WINDOW}])`;
}

function quantile(q: number, by: string, buckets: string): string {
  return `histogram_quantile(${q}, sum by (${by}, le) (${rate(buckets)}))`;
}

function perPod(expression: string): Query {
  return { expression, legend: "{{pod}}" };
}

function perPeer(expression: string): Query {
  return { expression, legend: "{{peer}}" };
}

function perShard(expression: string): Query {
  return { expression, legend: "shard {{shard}}" };
}

function health(cluster: KVCluster, of: Series): Row {
  // Take one value per shard before summing, because all nodes of a shard report the same one.
  const total = (series: string): string =>
    `sum(max by (shard) (${withUniformShard(cluster, series)}))`;
  return {
    title: "Health",
    panels: [
      metric("Ready nodes", "Nodes that serve linearizable reads.", [
        { expression: `sum(${of("kvcluster_ready")})`, legend: "ready" },
      ]),
      metric("Voters", "Number of voters. A majority of each shard must be up.", [
        { expression: total(of("kvcluster_members", 'role="voter"')), legend: "voters" },
      ]),
      metric("Leader", "The current leader of each shard.", [
        perPod(`${of("kvcluster_is_leader")} == 1`),
      ]),
      metric("Keys", "Number of keys. Those that are moving to another shard count twice.", [
        { expression: total(of("kvcluster_keys")), legend: "keys" },
      ]),
    ],
  };
}

/**
 * Returns the dashboard's row about shards.
 * @param all selects the series of every shard
 */
function shards(of: Series, all: Series): Row {
  const reports = all("kvcluster_shard_available", 'target=~"$shard"');
  const available = `${reports} and on (pod) ${all("kvcluster_ready")} == 1`;
  return {
    title: "Shards and moves",
    panels: [
      count("Available shards", "0 if a ready node rejects requests for the shard.", [
        { expression: `min by (target) (${available})`, legend: "shard {{target}}" },
      ]),
      count("Keys by shard", "Number of keys.", [
        perShard(`max by (shard) (${of("kvcluster_keys")})`),
      ]),
      count("Proposals by shard", "Accepted proposals per second.", [
        perShard(`sum by (shard) (${rate(of("kvcluster_proposals_accepted_total"))})`),
      ]),
      bytes("Running move", "Estimated size of the moving range, and how much is copied.", [
        { expression: `max(${all("kvcluster_shard_move_size_bytes")})`, legend: "size" },
        { expression: `max(${all("kvcluster_shard_move_copied_bytes")})`, legend: "copied" },
      ]),
    ],
  };
}

function slowRequests(of: Series): Row {
  const timed = routeMatcher([...readRoutes, ...writeRoutes]);
  const byRoute = of("kvcluster_http_request_duration_seconds_bucket", timed);
  return {
    title: "Slow requests",
    panels: [
      seconds("Request duration by method, p99", "Without streams and admin requests.", [
        { expression: quantile(0.99, "method, route", byRoute), legend: "{{method}} {{route}}" },
      ]),
      perSecond("Slow requests", "The nodes log them, and kv top shows them.", [
        perPod(rate(of("kvcluster_slow_requests_total"))),
      ]),
      share("Waiting for a processor", "Time in which a node had work, but couldn't run.", [
        perPod(rate(of("kvcluster_cpu_wait_seconds_total"))),
      ]),
      share("RocksDB's write stalls", "Time in which writes waited for compactions.", [
        perPod(rate(of("kvcluster_rocksdb_write_stall_seconds_total"))),
      ]),
    ],
  };
}

function requests(of: Series): Row {
  const byKind = of("kvcluster_request_duration_seconds_bucket", 'kind!~"stream|admin"');
  return {
    title: "Requests",
    panels: [
      perSecond("Requests by result", "Completed HTTP requests by status code.", [
        {
          expression: `sum by (code) (${rate(of("kvcluster_http_requests_total"))})`,
          legend: "{{code}}",
        },
      ]),
      seconds("Request duration, p99", "All APIs by kind, without streams and admin requests.", [
        { expression: quantile(0.99, "kind", byKind), legend: "{{kind}}" },
      ]),
      count("Proposals", "Accepted and failed proposals per second.", [
        {
          expression: `sum(${rate(of("kvcluster_proposals_accepted_total"))})`,
          legend: "accepted",
        },
        { expression: `sum(${rate(of("kvcluster_proposals_failed_total"))})`, legend: "failed" },
      ]),
      perSecond("Rejected by access control", "Denied requests, by reason.", [
        {
          expression: `sum by (reason) (${rate(of("kvcluster_auth_failures_total"))})`,
          legend: "{{reason}}",
        },
      ]),
    ],
  };
}

function leases(of: Series): Row {
  return {
    title: "Leases",
    panels: [
      count("Leases", "Number of leases, including those of locks and elections.", [
        { expression: `max(${of("kvcluster_leases")})`, legend: "leases" },
      ]),
      count("Ended leases", "Expired and revoked leases per second.", [
        {
          expression: `max by (reason) (${rate(of("kvcluster_leases_ended_total"))})`,
          legend: "{{reason}}",
        },
      ]),
      count("Renewals", "Lease renewals that the leader handles per second.", [
        { expression: `sum(${rate(of("kvcluster_lease_renewals_total"))})`, legend: "renewals" },
      ]),
    ],
  };
}

function consensus(of: Series): Row {
  return {
    title: "Consensus",
    panels: [
      count("Member lag", "Log entries that each member is behind the leader.", [
        perPeer(`max by (peer) (${of("kvcluster_peer_lag_entries")})`),
      ]),
      count("Leader changes", "Seen by each node in the last five minutes.", [
        perPod(`increase(${of("kvcluster_leader_changes_total")}[5m])`),
      ]),
      seconds("Round trip to members", "The slowest node's latest ping to a member.", [
        perPeer(`max by (peer) (${of("kvcluster_peer_round_trip_seconds")})`),
      ]),
      count(
        "Inbox",
        "Inputs that wait for the consensus loop; at its limit requests are OVERLOADED.",
        [perPod(of("kvcluster_inbox_items"))],
      ),
    ],
  };
}

function storage(of: Series): Row {
  return {
    title: "Storage",
    panels: [
      seconds("Log fsync, p99", "Every write waits for a majority of these.", [
        perPod(quantile(0.99, "pod", of("kvcluster_log_sync_duration_seconds_bucket"))),
      ]),
      seconds("Apply, p99", "Applying a batch of committed entries.", [
        perPod(quantile(0.99, "pod", of("kvcluster_apply_duration_seconds_bucket"))),
      ]),
      share("Free disk space", "Share of the volume that is free.", [
        perPod(`${of("kvcluster_disk_free_bytes")} / ${of("kvcluster_disk_size_bytes")}`),
      ]),
      bytes("Size of state and log", "On disk, for each node.", [
        { expression: of("kvcluster_db_size_bytes"), legend: "state {{pod}}" },
        { expression: of("kvcluster_log_size_bytes"), legend: "log {{pod}}" },
      ]),
    ],
  };
}

function backups(of: Series): Row {
  const age = (name: string): string => `time() - min(${of(name)} > 0)`;
  return {
    title: "Backups",
    panels: [
      seconds("Archive lag", "A restore would lose the writes of this period.", [
        perPod(of("kvcluster_backup_lag_seconds")),
      ]),
      share("Unarchived log", "Share of the log's limit. At 100 %, the archive gets a gap.", [
        perPod(of("kvcluster_backup_log_usage_ratio")),
      ]),
      seconds("Age of backups", "Time since the last full backup and the last restore test.", [
        { expression: age("kvcluster_backup_last_full_timestamp_seconds"), legend: "full backup" },
        { expression: age("kvcluster_backup_last_test_timestamp_seconds"), legend: "restore test" },
      ]),
      perSecond("Object store requests", "By call and outcome.", [
        {
          expression: `sum by (call, outcome) (${rate(of("kvcluster_backup_requests_total"))})`,
          legend: "{{call}} {{outcome}}",
        },
      ]),
    ],
  };
}

function processes(of: Series): Row {
  return {
    title: "Processes",
    panels: [
      bytes("Memory", "Resident memory.", [perPod(of("process_resident_memory_bytes"))]),
      count("CPU", "Cores in use.", [perPod(rate(of("process_cpu_seconds_total")))]),
      seconds("Longest stall of the event loop", "Must stay well below the election timeout.", [
        perPod(of("kvcluster_event_loop_stall_max_seconds")),
      ]),
      count("Snapshots", "Snapshots sent to lagging members, and installed by them.", [
        { expression: of("kvcluster_snapshots_sent_total"), legend: "sent {{pod}}" },
        { expression: of("kvcluster_snapshots_installed_total"), legend: "installed {{pod}}" },
      ]),
    ],
  };
}

function dashboardRows(cluster: KVCluster): readonly Row[] {
  const of = hasSharding(cluster) ? shardSeriesOf(cluster, "$shard") : seriesOf(cluster);
  return [
    health(cluster, of),
    ...(hasSharding(cluster) ? [shards(of, joinedSeriesOf(cluster))] : []),
    requests(of),
    slowRequests(of),
    // Show the leases of shard 0 only, because the other shards hold copies of the same leases.
    leases(shardSeriesOf(cluster, "|0")),
    consensus(of),
    storage(of),
    ...(cluster.spec.backup === undefined ? [] : [backups(of)]),
    processes(of),
  ];
}

/** The label that Grafana's sidecar looks for by default. */
const sidecarLabel = { grafana_dashboard: "1" };

const datasource = { type: "prometheus", uid: "$datasource" };

/** Grafana's grid has 24 columns. */
const GRID_WIDTH = 24;
const panelHeight = { stat: 4, timeseries: 8 } as const;

function grafanaPanel(panel: Panel, instance: JsonObject): JsonObject {
  return {
    type: panel.type,
    title: panel.title,
    description: panel.meaning,
    datasource,
    gridPos: instance,
    fieldConfig: { defaults: { unit: panel.unit, min: 0 }, overrides: [] },
    options:
      panel.type === "stat"
        ? { reduceOptions: { calcs: ["lastNotNull"] }, textMode: "value_and_name" }
        : { legend: { displayMode: "list", placement: "bottom" }, tooltip: { mode: "multi" } },
    targets: panel.queries.map(({ expression, legend }, i) => ({
      refId: String.fromCharCode("A".charCodeAt(0) + i),
      datasource,
      expr: expression,
      legendFormat: legend,
    })),
  };
}

/** Lays out a dashboard row: a title with the row's panels side by side below it. */
function layOutRow(row: Row, y: number): { readonly panels: JsonObject[]; readonly below: number } {
  const w = Math.floor(GRID_WIDTH / Math.min(row.panels.length, 4));
  const h = Math.max(...row.panels.map(({ type }) => panelHeight[type]));
  const title: JsonObject = {
    type: "row",
    title: row.title,
    collapsed: false,
    gridPos: { x: 0, y, w: GRID_WIDTH, h: 1 },
  };
  const panels = row.panels.map((panel, i) => grafanaPanel(panel, { x: i * w, y: y + 1, w, h }));
  return { panels: [title, ...panels], below: y + 1 + h };
}

const REFRESH_WITH_TIME_RANGE = 2;
const SORT_BY_NUMBER = 3;

function shardSelector(cluster: KVCluster): JsonObject {
  return {
    name: "shard",
    label: "Shard",
    type: "query",
    datasource,
    query: `label_values(${seriesOf(cluster)("kvcluster_ready")}, shard)`,
    refresh: REFRESH_WITH_TIME_RANGE,
    sort: SORT_BY_NUMBER,
    multi: true,
    includeAll: true,
    // The pattern `.*` also matches the series from before sharding was turned on.
    allValue: ".*",
    current: { text: "All", value: "$__all" },
  };
}

/** Returns the dashboard's JSON, as Grafana imports it. */
export function grafanaDashboard(cluster: KVCluster): JsonObject {
  const panels: JsonObject[] = [];
  let y = 0;
  for (const row of dashboardRows(cluster)) {
    const placed = layOutRow(row, y);
    panels.push(...placed.panels);
    y = placed.below;
  }
  return {
    uid: cluster.metadata.uid,
    title: `KVCluster ${titleOf(cluster)}`,
    tags: ["kvcluster"],
    schemaVersion: 39,
    editable: false,
    refresh: "30s",
    time: { from: "now-1h", to: "now" },
    templating: {
      list: [
        { name: "datasource", label: "Data source", type: "datasource", query: "prometheus" },
        ...(hasSharding(cluster) ? [shardSelector(cluster)] : []),
      ],
    },
    panels: panels.map((panel, i) => ({ id: i + 1, ...panel })),
  };
}

export function buildDashboard(cluster: KVCluster): KubeObject {
  const { namespace, name } = cluster.metadata;
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: childMetadata(cluster, childNames(name).dashboard, {
      labels: { ...cluster.spec.monitoring.dashboard.labels, ...sidecarLabel },
    }),
    // Include the namespace, because Grafana's sidecar puts all dashboards into one directory.
    data: { [`kvcluster-${namespace}-${name}.json`]: JSON.stringify(grafanaDashboard(cluster)) },
  };
}
