/** The definition of an alert, and its conversion to a Prometheus rule. */
import type { Json, JsonObject } from "../../api/json.ts";

/** An alert's severity. `critical` should page: the store is down or about to lose data. */
export type Severity = "critical" | "warning";

/** A Prometheus alerting rule. Each has a runbook in docs/operations/runbooks. */
export interface Alert {
  /** The alert's name, which is also the name of its runbook. */
  readonly name: string;
  readonly severity: Severity;
  /** The PromQL expression, which returns a result while something is wrong. */
  readonly expression: string;
  /** How long the expression must hold, as a Prometheus duration. `0s` fires at once. */
  readonly after: string;
  /** A one-line summary, which may use Prometheus templates. */
  readonly summary: string;
  /** What the alert means, and which metric shows the problem. */
  readonly description: string;
}

/** Returns the path of an alert's runbook, relative to the repository root. */
export function runbookOf(alert: string): string {
  return `docs/operations/runbooks/${alert}.md`;
}

/**
 * Returns an alert's runbook annotation: `runbook_url` for a full URL, or else `runbook`.
 * @param runbookBaseUrl where the runbooks are published, or "" if they aren't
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

/** Returns the `groups` of a Prometheus rule file. */
export function ruleGroups(
  groups: Readonly<Record<string, readonly Alert[]>>,
  runbookBaseUrl = "",
): readonly Json[] {
  return Object.entries(groups).map(([name, alerts]) => ({
    name,
    rules: alerts.map((alert) => alertingRule(alert, runbookBaseUrl)),
  }));
}
