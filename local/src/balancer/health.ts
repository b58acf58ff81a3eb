/**
 * Active health checks: polls each node's /readyz and reports the result to the picker. A refused
 * connection counts at once. Timeouts count only after several in a row, and not while the node
 * still responds to requests. `stop` ends all timers and connections.
 */

import {
  createTransport,
  leadersAmong,
  type Picker,
  type ProbeOutcome,
  probeReadiness,
} from "@kvcluster/client/balancing";
import { type BalancerLimits, checkConnections } from "./settings.ts";

export interface NodeHealth {
  readonly url: string;
  readonly outcome: ProbeOutcome;
}

export interface HealthCheckerOptions {
  readonly picker: Picker;
  readonly limits: BalancerLimits;
  /** Called when a node is unresponsive, so that its pending requests can be ended. */
  readonly onSilent: (url: string) => void;
}

interface Checked {
  outcome: ProbeOutcome;
  silentChecks: number;
  respondedBefore: number;
  checking: Promise<void> | null;
}

const notYet: ProbeOutcome = { type: "unreachable", reason: "not checked yet" };

export class HealthChecker {
  readonly #options: HealthCheckerOptions;
  /** Health checks have their own pool, so that they don't queue behind a busy node's requests. */
  readonly #transport = createTransport(checkConnections, {});
  readonly #nodes = new Map<string, Checked>();
  #timer: NodeJS.Timeout | null = null;

  constructor(options: HealthCheckerOptions) {
    this.#options = options;
    for (const url of options.picker.urls) {
      const checked = { outcome: notYet, silentChecks: 0, respondedBefore: 0, checking: null };
      this.#nodes.set(url, checked);
    }
  }

  /** Checks every node once, then again at each interval. */
  async start(): Promise<void> {
    await Promise.all([...this.#nodes.keys()].map((url) => this.checkNow(url)));
    this.#timer = setInterval(() => this.#checkAll(), this.#options.limits.checkIntervalMs);
  }

  /** Stops the health checks, and resolves when none is running. */
  async stop(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
    await Promise.all([...this.#nodes.values()].map((node) => node.checking));
    await this.#transport.destroy();
  }

  /** Checks a node right after a request to it has failed, unless a check is already running. */
  checkNow(url: string): Promise<void> {
    const node = this.#nodes.get(url);
    if (node === undefined) return Promise.resolve();
    node.checking ??= this.#check(url, node).finally(() => {
      node.checking = null;
    });
    return node.checking;
  }

  /** Returns the result of the last health check of each node. */
  findings(): readonly NodeHealth[] {
    return [...this.#nodes].map(([url, { outcome }]) => ({ url, outcome }));
  }

  #checkAll(): void {
    for (const [url, node] of this.#nodes) {
      node.checking ??= this.#check(url, node).finally(() => {
        node.checking = null;
      });
    }
  }

  async #check(url: string, node: Checked): Promise<void> {
    const { picker, limits, onSilent } = this.#options;
    const startedMs = performance.now();
    const outcome = await probeReadiness(this.#transport, url, limits.checkTimeoutMs);
    const isSilent =
      outcome.type === "unreachable" && performance.now() - startedMs >= limits.checkTimeoutMs;
    node.silentChecks = isSilent && !this.#hasResponded(url, node) ? node.silentChecks + 1 : 0;
    if (isSilent && node.silentChecks < limits.silentChecksMax) {
      // Mark a node that missed a health check as unready, even the leader: it may be frozen.
      if (node.silentChecks > 0) picker.report(url, "unready", "did not respond to a check");
      return;
    }
    node.outcome = outcome;
    picker.report(url, outcome.type, describe(outcome));
    picker.setLeaders(leadersAmong(this.findings()));
    // Abort pending requests only if the node hangs. One that is shutting down may finish them.
    if (isSilent) onSilent(url);
  }

  /** Reports whether the node has responded to any request since the previous check. */
  #hasResponded(url: string, node: Checked): boolean {
    const view = this.#options.picker.view().find((endpoint) => endpoint.url === url);
    const responded = view?.responded ?? 0;
    const hasResponded = responded > node.respondedBefore;
    node.respondedBefore = responded;
    return hasResponded;
  }
}

function describe(outcome: ProbeOutcome): string {
  switch (outcome.type) {
    case "ready":
      return "";
    case "unready":
      return outcome.reasons.join("; ");
    case "unreachable":
      return outcome.reason;
  }
}
