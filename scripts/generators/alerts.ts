/** Generates docs/reference/alerts.md from the alerts of the operator and its chart. */
import {
  type Alert,
  clusterAlerts,
  decodeKVCluster,
  type KVCluster,
  operatorAlerts,
  runbookOf,
} from "../../operator/src/model/index.ts";
import type { Generator } from "../generator.ts";

/** Returns an example KVCluster with all defaults, and a placeholder name and namespace. */
function example(): KVCluster {
  const decoded = decodeKVCluster({
    metadata: {
      name: "NAME",
      namespace: "NAMESPACE",
      uid: "",
      generation: 1,
      resourceVersion: "1",
      creationTimestamp: "",
    },
    spec: { backup: { s3: { url: "s3://backups/shop" } } },
  });
  if (decoded.type === "invalid") throw new Error(decoded.why);
  return decoded.cluster;
}

function withoutTemplates(text: string): string {
  return text
    .replaceAll(/\{\{ with .*?\{\{ end \}\}/g, "")
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, "`$1`");
}

function row({ name, severity, after, summary }: Alert): string {
  return (
    `| [${name}](../${runbookOf(name).replace(/^docs\//, "")}) | ${severity} | ${after} | ` +
    `${withoutTemplates(summary)} |`
  );
}

function table(alerts: readonly Alert[]): string {
  return `| Alert and runbook | Severity | After | Says |
| --- | --- | --- | --- |
${alerts.map(row).join("\n")}
`;
}

function expressions(alerts: readonly Alert[]): string {
  return alerts.map(({ name, expression }) => `# ${name}\n${expression}\n`).join("\n");
}

const ORIGIN =
  "<!-- Made by scripts/generators/alerts.ts from operator/src/model. Do not edit. -->";

function page(): string {
  const own = Object.values(clusterAlerts(example())).flat();
  return `${ORIGIN}

# Alerts

A KVCluster has a PrometheusRule with the alerts below as soon as the API server knows that kind
(\`spec.monitoring.prometheusRule\`); with \`replicas: 0\` it has none, and without the operator's
ServiceMonitor it has no \`KVClusterAbsent\`. The annotation \`runbook_url\` links to the runbook
if the operator's chart has \`monitoring.runbookBaseUrl\`. \`critical\`: the store does not serve,
or is about to lose something. "After": the state must last that long. Every series carries the
label \`kvcluster\` with the KVCluster's name, given by its ServiceMonitor. The alerts on backups
and restore tests need \`spec.backup\`.

${table(own)}
The chart of the operator brings its own with \`monitoring.prometheusRule.enabled=true\`:

${table(operatorAlerts)}
## Expressions

For a KVCluster with the defaults; "lagging" follows from \`spec.raft.snapshotCatchupEntries\`.

\`\`\`promql
${expressions([...own, ...operatorAlerts])}\`\`\`
`;
}

export const generator: Generator = {
  name: "alerts",
  generate: () => [{ path: "docs/reference/alerts.md", content: page() }],
};
