/** Statistics of a robustness run, and a check that the run did enough work to be meaningful. */
import type { History, Operation } from "./operation.test-kit.ts";

/** Successful operations per fault, below which a run proves too little. */
export const OPERATIONS_PER_FAULT_MIN = 50;

export type Counts = Record<string, { ok: number; failed: number; unknown: number }>;

export class Stats {
  readonly operations: Counts = {};
  readonly faults: Record<string, number> = {};
  /** The number of power cuts, counted once for each affected disk. */
  powerCuts = 0;
  rounds = 0;
  revisions = 0;
  locksTaken = 0;
  /** Writes of unknown outcome that turned out to have taken effect. */
  resolved = 0;
  checkerMs = 0;
  /** Time under load and faults. */
  loadMs = 0;
  longestWritePauseMs = 0;
  #lastRound = "";

  constructor(faults: readonly string[]) {
    for (const name of faults) this.faults[name] = 0;
  }

  get faultsPlayed(): number {
    return Object.values(this.faults).reduce((sum, count) => sum + count, 0);
  }

  total(outcome: "ok" | "failed" | "unknown"): number {
    return Object.values(this.operations).reduce((sum, counts) => sum + counts[outcome], 0);
  }

  addFault(name: string): void {
    this.faults[name] = (this.faults[name] ?? 0) + 1;
  }

  addLoad(operations: readonly Operation[], startedMs: number, endedMs: number): void {
    this.rounds += 1;
    this.loadMs += endedMs - startedMs;
    for (const operation of operations) {
      const { outcome } = operation;
      const kind = kindOf(operation);
      const counts = this.operations[kind] ?? { ok: 0, failed: 0, unknown: 0 };
      counts[outcome.type] += 1;
      this.operations[kind] = counts;
    }
    const times = operations
      .flatMap(({ outcome, returnedAt }) =>
        outcome.type === "ok" && outcome.response.type === "written" ? [returnedAt] : [],
      )
      .sort((a, b) => a - b);
    let before = startedMs;
    for (const time of [...times, endedMs]) {
      this.longestWritePauseMs = Math.max(this.longestWritePauseMs, time - before);
      before = time;
    }
  }

  addCheck(history: History, resolved: number, checkerMs: number): void {
    const { operations, revisions } = history;
    this.revisions += revisions.length;
    this.resolved += resolved;
    this.checkerMs += checkerMs;
    this.#lastRound =
      `${operations.length} operations and ${revisions.length} revisions checked ` +
      `in ${checkerMs.toFixed(0)} ms, ${resolved} unknown writes had taken effect`;
  }

  describeLastRound(): string {
    return this.#lastRound;
  }

  /** Returns the reasons why the run did too little to be meaningful, if there are any. */
  shortcomings(): readonly string[] {
    const perFault = this.total("ok") / this.faultsPlayed;
    const few = perFault < OPERATIONS_PER_FAULT_MIN;
    const rate = `${perFault.toFixed(0)} operations per fault, wanted ${OPERATIONS_PER_FAULT_MIN}`;
    const missing = Object.entries(this.faults).flatMap(([name, count]) =>
      count === 0 ? [`no fault of kind "${name}"`] : [],
    );
    return [...(few ? [rate] : []), ...missing];
  }

  lines(): readonly string[] {
    const operations = Object.entries(this.operations).map(
      ([kind, { ok, failed, unknown }]) => `${kind} ${ok}/${failed}/${unknown}`,
    );
    return [
      `${this.rounds} rounds, ${(this.loadMs / 1_000).toFixed(0)} s under load,` +
        ` ${this.faultsPlayed} faults, ${this.revisions} revisions`,
      `operations ok/failed/unknown: ${operations.join(", ")}`,
      `${this.resolved} unknown writes had taken effect; longest pause between two writes` +
        ` ${this.longestWritePauseMs.toFixed(0)} ms; checked in ${this.checkerMs.toFixed(0)} ms`,
      `locks taken: ${this.locksTaken}`,
    ];
  }
}

function kindOf({ request, isTransaction }: Operation): string {
  return isTransaction === true
    ? `${kindOfRequest(request)}, in a transaction`
    : kindOfRequest(request);
}

function kindOfRequest(request: Operation["request"]): string {
  switch (request.type) {
    case "get":
    case "list":
      return request.at === null ? request.type : `${request.type} of the past`;
    case "put":
      return request.condition.type === "none" ? "put" : "compare-and-set";
    case "delete":
      return request.condition.type === "none" ? "delete" : "conditional delete";
    case "deletePrefix":
      return "range delete";
    case "batch":
      return "batch";
  }
}
