/** What an alert is, and how it becomes a rule of Prometheus. */
import type { Json, JsonObject } from "../../api/json.ts";

/** `critical`: the store does not serve or is about to lose something; it should page. */
export type Severity = "critical" | "warning";

/** A Prometheus alerting rule. Each has a runbook in docs/operations/runbooks. */
export interface Alert {
  /** Also the name of its runbook. */
  readonly name: string;
  readonly severity: Severity;
  /** PromQL; it has a result while something is wrong. */
  readonly expression: string;
  /** It must be so for this long: a duration of Prometheus; `0s`: at once. */
  readonly after: string;
  /** One line; templates of Prometheus are allowed. */
  readonly summary: string;
  /** What it means and the metric that shows it. */
  readonly description: string;
}

/** Where an alert's runbook is, from the root of the repository. */
export function runbookOf(alert: string): string {
  return `docs/operations/runbooks/${alert}.md`;
}

/**
 * Only a whole address is a `runbook_url`: receivers make a link of it.
 * @param runbookBaseUrl where the runbooks are published; empty: nowhere
 */
function runbookAnnotation(alert: string, runbookBaseUrl: string): JsonObject {
  return runbookBaseUrl === ""
    ? { runbook: runbookOf(alert) }
    : { runbook_url: `${runbookBaseUrl.replace(/\/+$/, "")}/${alert}.md` };
}

function alertingRule(alert: Alert, runbookBaseUrl: string): JsonObject {
  return {
    alert: alert.name,
    expr: alert.expression,
    for: alert.after,
    labels: { severity: alert.severity },
    annotations: {
      summary: alert.summary,
      description: alert.description,
      ...runbookAnnotation(alert.name, runbookBaseUrl),
    },
  };
}

/** The `groups` of a rule file. */
export function ruleGroups(
  groups: Readonly<Record<string, readonly Alert[]>>,
  runbookBaseUrl = "",
): readonly Json[] {
  return Object.entries(groups).map(([name, alerts]) => ({
    name,
    rules: alerts.map((alert) => alertingRule(alert, runbookBaseUrl)),
  }));
}
