/** Renders the report of a long run: docs/reports/robustness.md or docs/reports/power-cuts.md. */
import { execFileSync } from "node:child_process";
import { cpus, release } from "node:os";
import { OPERATIONS_PER_FAULT_MIN, type Stats } from "./robustness-stats.test-kit.ts";

export interface Reported {
  readonly stats: Stats;
  readonly seed: number;
  /** The command that regenerates the report, without the seed. */
  readonly command: string;
  /** The reason why power loss couldn't be injected, or null if it was injected. */
  readonly noPowerLoss: string | null;
}

function git(...words: readonly string[]): string {
  return execFileSync("git", words, { encoding: "utf8" }).trim();
}

function commitOf(): string {
  const changed = git("status", "--porcelain", "--untracked-files=no") !== "";
  return `\`${git("rev-parse", "--short=12", "HEAD")}\`${changed ? ", with changes" : ""}`;
}

function number(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

export function writeReport(reported: Reported): string {
  const { stats, seed, command, noPowerLoss } = reported;
  const { rounds, revisions, resolved, loadMs, checkerMs, longestWritePauseMs } = stats;
  const seconds = loadMs / 1_000;
  const perSecond = number(stats.total("ok") / seconds);
  const effective = `${number(resolved)} of ${number(stats.total("unknown"))}`;
  const target = command.split(" ", 4).join(" ");
  const powerLoss = noPowerLoss === null ? `${stats.powerCuts}` : `NOT PLAYED: ${noPowerLoss}`;
  return `# Robustness report

Made by \`${target}\`; do not edit. How it works: [correctness of real
processes](../../tests/integration/linearizability/README.md).
To repeat the same faults in the same order:
\`${command} SEED=${seed}\` (what the processes make of them differs from run to run).

| | |
| --- | --- |
| Commit | ${commitOf()} |
| Seed | ${seed} |
| Machine | ${cpus().length} processors, Linux ${release()} |
| Under load and faults | ${number(seconds)} s in ${rounds} rounds |
| Operations acknowledged | ${number(stats.total("ok"))}, ${perSecond} a second |
| Revisions, each read back, and reported by two watches | ${number(revisions)} |
| Locks taken | ${number(stats.locksTaken)} |
| Faults | ${number(stats.faultsPlayed)} |
| Violations | 0 |
| Acknowledged writes lost | 0 |
| Writes of unknown outcome that took effect | ${effective} |
| Longest time between two acknowledged writes | ${number(longestWritePauseMs)} ms |
| Time of the checker | ${(checkerMs / 1_000).toFixed(1)} s |
| File systems that lost their power | ${powerLoss} |

A run with fewer than ${OPERATIONS_PER_FAULT_MIN} successful operations per fault,
or without a fault
of each kind, fails. Of the revisions, those of locks aren't watched.
The longest pause includes power loss and kill -9 of all three nodes at once.

## Operations

| Kind | Acknowledged | Rejected | Unknown |
| --- | ---: | ---: | ---: |
${operationRows(stats)}

A read that failed counts as rejected.

## Faults

| Kind | Times |
| --- | ---: |
${faultRows(stats)}
`;
}

function operationRows({ operations }: Stats): string {
  return Object.entries(operations)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([kind, { ok, failed, unknown }]) =>
      [`| ${kind}`, number(ok), number(failed), `${number(unknown)} |`].join(" | "),
    )
    .join("\n");
}

function faultRows({ faults }: Stats): string {
  return Object.entries(faults)
    .map(([name, count]) => `| ${name} | ${count} |`)
    .join("\n");
}
