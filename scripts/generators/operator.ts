/** Generates docs/reference/operator.md from the operator's settings and metrics. */
import {
  metricTable,
  type OperatorMetricDoc,
  settingsTable,
} from "../../operator/src/controller/index.ts";
import type { Generator } from "../generator.ts";

type SettingDoc = (typeof settingsTable)[number];

function settingRow({ env, flag, default: fallback, description }: SettingDoc): string {
  const shown = fallback === null ? "required" : fallback === "" ? "empty" : `\`${fallback}\``;
  return `| \`${env}\` | \`--${flag}\` | ${shown} | ${description} |`;
}

function metricRow({ name, type, labels, help }: OperatorMetricDoc): string {
  const named = labels.map((label) => `\`${label}\``).join(" ");
  return `| \`${name}\` | ${type} | ${named} | ${help} |`;
}

function page(): string {
  return `<!-- Made by scripts/generators/operator.ts. Do not edit. -->

# The operator's process

## Settings

A flag overrides the environment variable, which overrides the default. With an unknown flag or an
invalid value, the operator exits with code 2. The chart sets the variables from its values. Outside
a pod, \`KUBECONFIG\` selects the Kubernetes cluster.

| Variable | Flag | Default | Description |
|---|---|---|---|
${settingsTable.map(settingRow).join("\n")}

## Probes

One port serves \`/livez\` (fails if a reconcile takes over ten minutes), \`/readyz\`
(everything was listed, and every watch has heard from the API server within five minutes; a
standby is ready, too), \`/startupz\` (everything was listed) and \`/metrics\`.

## Exit codes

| Code | Description |
|---|---|
| 0 | Stopped by SIGTERM or SIGINT: running reconciles have finished, and the Lease is released |
| 1 | A bug, or the API server rejected a required request. See the last line of the log |
| 2 | Settings, kubeconfig or the CRD are rejected (the CRD is absent, or older than the operator) |
| 3 | The Lease was lost: another process is the leader |

## Metrics

| Name | Type | Labels | Description |
|---|---|---|---|
${Object.values(metricTable).map(metricRow).join("\n")}

The standard metrics \`process_*\` and \`nodejs_*\` of prom-client are on the same page.
`;
}

export const generator: Generator = {
  name: "operator",
  generate: () => [{ path: "docs/reference/operator.md", content: page() }],
};
