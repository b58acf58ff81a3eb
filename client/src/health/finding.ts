/** The result of a health rule. */
import type { Operated } from "./operator-managed.ts";

/**
 * - `critical`: requests fail, or one more failure makes them fail.
 * - `warning`: needs attention, but requests succeed.
 * - `unknown`: something couldn't be checked.
 * - `advice`: needs no immediate action.
 */
export type Severity = "critical" | "warning" | "unknown" | "advice";

export interface Finding {
  readonly severity: Severity;
  /** What is wrong, as a headline without a final period. */
  readonly message: string;
  /** What the problem means for clients. */
  readonly impact: string;
  /** How to fix the problem. */
  readonly remedy: string;
  /** A command that helps, ready to be copied. */
  readonly command?: string | undefined;
  /** The name of the finding's page in docs/operations/runbooks. */
  readonly runbook?: string;
}

const RANKS = { critical: 0, warning: 1, unknown: 2, advice: 3 } as const;

/** Sorts findings, the most severe first. Of those with one message, the first is kept. */
export function sortFindings(findings: readonly Finding[]): readonly Finding[] {
  const isFirst = ({ message }: Finding, at: number): boolean =>
    findings.findIndex((one) => one.message === message) === at;
  return findings.filter(isFirst).sort((a, b) => RANKS[a.severity] - RANKS[b.severity]);
}

/** Returns a kubectl command for the cluster's namespace, or undefined outside Kubernetes. */
export function kubectl(operated: Operated | null, args: string): string | undefined {
  return operated === null ? undefined : `kubectl ${args} --namespace=${operated.namespace}`;
}

export function logsCommand(operated: Operated | null, member: string): string | undefined {
  return kubectl(operated, `logs ${member} --tail=100`);
}

export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}
