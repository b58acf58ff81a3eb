/** Checks that alerting rules, runbooks, the dashboard and the metrics are consistent. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { metricGroups } from "../../../../../node/src/metrics/index.ts";
import { clusterWith, inputsWith } from "../../../../testing/model/desired.ts";
import { metricTable } from "../../../controller/metrics.ts";
import { isJsonObject, type Json, type JsonObject } from "../../api/json.ts";
import type { DesiredInputs } from "../inputs.ts";
import { runbookOf } from "./alert.ts";
import { consensusAlerts } from "./cluster-alerts.ts";
import { buildDashboard, grafanaDashboard } from "./dashboard.ts";
import { operatorAlerts } from "./operator-alerts.ts";
import {
  buildPrometheusRule,
  clusterAlerts,
  clusterRuleGroups,
  hasAlerts,
} from "./prometheus-rule.ts";
import { buildServiceMonitor } from "./service-monitor.ts";

const root = join(import.meta.dirname, "../../../../..");
const backup = { s3: { url: "s3://backups/shop" } };
const cluster = clusterWith({ backup, sharding: { shards: 3 } });
const ownAlerts = Object.values(clusterAlerts(cluster)).flat();
const alerts = [...ownAlerts, ...operatorAlerts];

const docs = [...metricGroups.flatMap(({ metrics }) => metrics), ...Object.values(metricTable)];
/** The names of all exported series. A histogram exports three. */
const known = new Map(
  docs.flatMap(({ name, type, labels }) =>
    (type === "histogram" ? ["_bucket", "_sum", "_count"] : [""]).map(
      (suffix) => [name + suffix, labels] as const,
    ),
  ),
);

function metricsIn(expression: string): string[] {
  return expression.match(/\bkvcluster_\w+/g) ?? [];
}

/** Returns each `metric{…}` selector in an expression, with the labels that it matches on. */
function matchersIn(expression: string): [string, string[]][] {
  return [...expression.matchAll(/\b(kvcluster_\w+|up)\{([^}]*)\}/g)].map(
    ([, metric = "", inner = ""]) => [
      metric,
      [...inner.matchAll(/(\w+)(?:=~|!~|!=|=)"/g)].map(([, label = ""]) => label),
    ],
  );
}

test("alerts use only metrics and labels that the nodes and the operator export", () => {
  for (const { name, expression } of alerts) {
    const metrics = metricsIn(expression);
    assert.ok(metrics.length > 0 || name === "KVClusterAbsent", name);
    for (const metric of metrics) assert.ok(known.has(metric), `${name}: ${metric}`);
    for (const [metric, labels] of matchersIn(expression)) {
      const own = [...(known.get(metric) ?? []), "namespace", "kvcluster", "shard"];
      for (const label of labels) assert.ok(own.includes(label), `${name}: ${metric} ${label}`);
    }
  }
});

test("the alerts of a KVCluster select only its own series", () => {
  for (const { name, expression } of ownAlerts) {
    const own = expression.match(/\{namespace="shop",kvcluster="store"[,}]/g) ?? [];
    const series = expression.match(/\b(kvcluster_\w+|up)\b(?=[{[ ])/g) ?? [];
    assert.equal(own.length, series.length, `${name}: ${expression}`);
    assert.ok(own.length > 0);
  }
});

test("every label that an alert's text uses is kept by its expression", () => {
  const aggregated = (expression: string): string[] | null => {
    const by = [...expression.matchAll(/by \(([^)]*)\)/g)].map(([, labels = ""]) => labels);
    return by.length === 0 ? null : (by[0]?.split(/, /) ?? []);
  };
  for (const { name, expression, summary, description } of alerts) {
    const spoken = [...`${summary} ${description}`.matchAll(/\$labels\.(\w+)/g)];
    const kept = aggregated(expression);
    for (const [, label = ""] of spoken) {
      const survives =
        kept === null ? !/^(sum|max|count)\(/.test(expression) : kept.includes(label);
      assert.ok(survives, `${name} speaks of ${label}, which ${expression} has not`);
    }
  }
});

test("every alert has a severity, a summary, a description, a runbook and a unique name", () => {
  assert.equal(new Set(alerts.map(({ name }) => name)).size, alerts.length);
  for (const { name, severity, summary, description, after } of alerts) {
    assert.match(name, /^KVCluster[A-Z][A-Za-z]+$/);
    assert.ok(["critical", "warning"].includes(severity));
    assert.match(
      summary.replace(/\{\{ with .*\{\{ end \}\}/, " (shard 1)"),
      /^\S.{10,100}\.$/,
      name,
    );
    assert.match(description, /\.$/, name);
    assert.match(after, /^\d+[smh]$/);
  }
});

test("alerts and runbooks match one to one, and each runbook has sections from meaning to mitigation", () => {
  const files = readdirSync(join(root, "docs/operations/runbooks"));
  assert.deepEqual(
    files.map((file) => `docs/operations/runbooks/${file}`).sort(),
    alerts.map(({ name }) => runbookOf(name)).sort(),
  );
  for (const { name, severity } of alerts) {
    const text = readFileSync(join(root, runbookOf(name)), "utf8");
    assert.ok(text.startsWith(`# ${name}\n\nSeverity: ${severity}.\n`), name);
    const headings = [...text.matchAll(/^## (.*)$/gm)].map(([, heading]) => heading);
    assert.deepEqual(headings, ["Meaning", "Impact", "Diagnosis", "Mitigation"], name);
    assert.match(text, /```sh\n[^`]*kubectl /, `${name} has no command`);
  }
});

function series(value: Json | undefined): string[] {
  if (typeof value === "string") return metricsIn(value);
  if (Array.isArray(value)) return value.flatMap((item: Json) => series(item));
  return isJsonObject(value) ? Object.values(value).flatMap(series) : [];
}

function panelsOf(dashboard: JsonObject): JsonObject[] {
  return (Array.isArray(dashboard["panels"]) ? dashboard["panels"] : []).filter(isJsonObject);
}

test("the dashboard queries only metrics that nodes export, and only for its own KVCluster", () => {
  const dashboard = grafanaDashboard(cluster);
  assert.equal(dashboard["title"], "KVCluster shop/store");
  const asked = series(dashboard);
  assert.ok(asked.length >= 20);
  for (const metric of asked) assert.ok(known.has(metric), metric);
});

test("only a sharded store's dashboard has a shard selector and a row for moves", () => {
  for (const part of ['"name":"shard"', "$shard", "Shards and moves"]) {
    assert.ok(JSON.stringify(grafanaDashboard(cluster)).includes(part), part);
    assert.ok(!JSON.stringify(grafanaDashboard(clusterWith())).includes(part), part);
  }
});

test("no two panels of the dashboard overlap, and each fits the grid", () => {
  const cells = new Set<string>();
  const panels = panelsOf(grafanaDashboard(cluster));
  assert.ok(panels.length >= 20);
  assert.equal(new Set(panels.map(({ id }) => id)).size, panels.length);
  for (const { gridPos, title } of panels) {
    const { x, y, w, h } = gridPos as Record<"x" | "y" | "w" | "h", number>;
    assert.ok(x >= 0 && x + w <= 24, `${title}`);
    for (let cx = x; cx < x + w; cx++) {
      for (let cy = y; cy < y + h; cy++) {
        assert.ok(!cells.has(`${cx} ${cy}`), `${title} lies on another panel`);
        cells.add(`${cx} ${cy}`);
      }
    }
  }
});

test("the spec's labels are added to the monitors, but don't override the operator's", () => {
  const labelled = clusterWith({
    monitoring: {
      serviceMonitor: { labels: { release: "prometheus" }, interval: "15s" },
      prometheusRule: { labels: { release: "prometheus" } },
      dashboard: { enabled: true, labels: { grafana_dashboard: "no", team: "x" } },
    },
  });
  const [monitor, rule, board] = [
    buildServiceMonitor(labelled),
    buildPrometheusRule({ ...inputsWith(), cluster: labelled }),
    buildDashboard(labelled),
  ];
  assert.equal(monitor.metadata.labels?.["release"], "prometheus");
  assert.equal(rule.metadata.labels?.["release"], "prometheus");
  assert.deepEqual(
    [board.metadata.labels?.["grafana_dashboard"], board.metadata.labels?.["team"]],
    ["1", "x"],
  );
  assert.match(JSON.stringify(monitor["spec"]), /"interval":"15s"/);
});

test("the threshold of the lag alert is derived from the number of retained log entries", () => {
  const lagOf = (snapshotCatchupEntries: number): string =>
    consensusAlerts(clusterWith({ raft: { snapshotCatchupEntries } })).find(
      ({ name }) => name === "KVClusterMemberLagging",
    )?.expression ?? "";
  assert.match(lagOf(10_000), /> 5000\)/);
  assert.match(lagOf(100), /> 1000\)/);
});

test("a KVCluster that is scaled to zero has no alerts", () => {
  assert.equal(hasAlerts(inputsWith().cluster), true);
  assert.equal(hasAlerts(inputsWith({ replicas: 0 }).cluster), false);
});

function rulesOf(inputs: DesiredInputs): string {
  return JSON.stringify(clusterRuleGroups(inputs));
}

test("the alert for missing metrics exists only if the operator creates a ServiceMonitor", () => {
  const isAlert = (inputs: DesiredInputs): boolean => rulesOf(inputs).includes('"KVClusterAbsent"');
  assert.equal(isAlert(inputsWith()), true);
  assert.equal(isAlert(inputsWith({ monitoring: { serviceMonitor: { enabled: false } } })), false);
  const capabilities = { serviceMonitor: false, prometheusRule: true };
  assert.equal(isAlert(inputsWith({}, { capabilities })), false);
});

test("an alert links to its runbook by a full URL, or else names the file", () => {
  const inputs = inputsWith();
  assert.doesNotMatch(rulesOf(inputs), /runbook_url/);
  assert.match(rulesOf(inputs), /"runbook":"docs\/operations\/runbooks\/KVClusterNoLeader\.md"/);
  const defaults = { ...inputs.defaults, runbookBaseUrl: "https://wiki.example/kv/" };
  const link = '"runbook_url":"https://wiki.example/kv/KVClusterNoLeader.md"';
  assert.ok(rulesOf({ ...inputs, defaults }).includes(link));
});

test("backup alerts exist only if spec.backup is set, and a restore test counts as overdue a day after it was due", () => {
  assert.doesNotMatch(rulesOf(inputsWith()), /kvcluster_backup/);
  const daysOf = (spec: JsonObject): string | undefined =>
    /in the last (\d+) days/.exec(rulesOf(inputsWith({ backup: { ...backup, test: spec } })))?.[1];
  const schedules = ["0 5 * * *", "0 5 * * 0", "0 5 1 * *", "0 5 31 * *", "0 5 1 1 *"];
  assert.equal(String(schedules.map((schedule) => daysOf({ schedule }))), "2,8,32,63,367");
  assert.equal(daysOf({ enabled: false }), undefined);
});
