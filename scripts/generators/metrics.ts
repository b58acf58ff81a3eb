/** Generates docs/reference/metrics.md from the definitions of the metrics. */
import { type MetricDoc, metricGroups } from "../../node/src/metrics/index.ts";
import type { Generator } from "../generator.ts";

const units: Readonly<Record<MetricDoc["unit"], string>> = {
  seconds: "seconds",
  bytes: "bytes",
  entries: "entries",
  items: "count",
  ratio: "0 to 1",
  boolean: "0 or 1",
  info: "1",
};

function row({ name, type, labels, unit, help }: MetricDoc): string {
  const shown = labels.map((label) => `\`${label}\``).join(" ");
  return `| \`${name}\` | ${type} | ${shown} | ${units[unit]} | ${help} |`;
}

function section(group: (typeof metricGroups)[number]): string {
  return `## ${group.title}

| Name | Type | Labels | Unit | Description |
|---|---|---|---|---|
${group.metrics.map(row).join("\n")}
`;
}

const ORIGIN = "<!-- Made by scripts/generators/metrics.ts from node/src/metrics. Do not edit. -->";

function page(): string {
  return `${ORIGIN}

# Metrics

Each node serves them in the Prometheus text format under \`/metrics\` on its metrics port
(\`listen.metrics\`), without a token. A metric without a value (a blank node has no keys) is
omitted, not zero. No label takes values from clients: \`route\` is a
route of the API, \`code\` a code of [the error table](errors.md), \`peer\` a member's name.

On a node with the setting \`sharding.shard\`, every metric also has the label \`shard\`.

${metricGroups.map(section).join("\n")}
## Node.js and the operating system

The standard metrics \`process_*\` and \`nodejs_*\` of prom-client are on the same page. Worth an
alert: \`nodejs_eventloop_lag_p99_seconds\` (it must stay far below the election timeout),
\`process_resident_memory_bytes\`, \`process_open_fds\` against \`process_max_fds\`.
`;
}

export const generator: Generator = {
  name: "metrics",
  generate: () => [{ path: "docs/reference/metrics.md", content: page() }],
};
