/**
 * Finds the leader through the nodes' /readyz, for a client that writes and has several endpoints.
 * It refreshes on demand instead of on a timer, and no request waits for it. Nodes that are
 * unresponsive or unready get no requests while others are ready.
 */

import { type ProbeOutcome, probeReadiness } from "./http/probe.ts";
import type { Transport } from "./http/transport.ts";
import type { Picker } from "./picking/picker.ts";

export interface LeaderTrackerSettings {
  readonly leaderRefreshMs: number;
  readonly probeTimeoutMs: number;
}

/** Minimum time between two leader lookups that failures trigger. */
const SUSPECT_REFRESH_MS = 250;

/** After a request has taken this long, the client looks up the leader, as its node may hang. */
export const SLOW_ATTEMPT_MS = 500;

export class LeaderTracker {
  readonly #transport: Transport;
  readonly #picker: Picker;
  readonly #settings: LeaderTrackerSettings;
  #refreshing: Promise<void> | null = null;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  #isSuspect = false;
  readonly #leftOut = new Set<string>();

  constructor(transport: Transport, picker: Picker, settings: LeaderTrackerSettings) {
    this.#transport = transport;
    this.#picker = picker;
    this.#settings = settings;
  }

  /** Whether any nodes were left out as unhealthy, and so may be worth checking again. */
  get hasLeftOut(): boolean {
    return this.#leftOut.size > 0;
  }

  /** Notes that the leader may have changed: an attempt failed or is slow, or a node stops. */
  suspect(): void {
    this.#isSuspect = true;
  }

  /** Refreshes in the background if the last result is old. Does nothing for one endpoint. */
  refreshWhenStale(): void {
    if (this.#picker.urls.length < 2 || this.#refreshing !== null) return;
    const ageMs = performance.now() - this.#refreshedAtMs;
    const ageMaxMs = this.#isSuspect ? SUSPECT_REFRESH_MS : this.#settings.leaderRefreshMs;
    if (ageMs < ageMaxMs) return;
    this.#refreshing = this.#refresh().finally(() => {
      this.#refreshing = null;
    });
  }

  /** Resolves when no refresh is running. */
  async idle(): Promise<void> {
    if (this.#refreshing !== null) await this.#refreshing;
  }

  async #refresh(): Promise<void> {
    this.#refreshedAtMs = performance.now();
    this.#isSuspect = false;
    const probed = await Promise.all(this.#picker.urls.map((url) => this.#probe(url)));
    this.#picker.setLeaders(leadersAmong(probed));
  }

  async #probe(url: string): Promise<ProbedEndpoint> {
    const responded = this.#responded(url);
    const outcome = await probeReadiness(this.#transport, url, this.#settings.probeTimeoutMs);
    // A node that fails the probe but responds to other requests counts as busy, not down.
    const isBusy = outcome.type === "unreachable" && this.#responded(url) !== responded;
    if (outcome.type !== "ready" && !isBusy) {
      const isSilent = outcome.type === "unreachable";
      this.#leftOut.add(url);
      this.#picker.report(
        url,
        outcome.type,
        isSilent ? outcome.reason : outcome.reasons.join("; "),
      );
    } else if (this.#leftOut.delete(url)) {
      this.#picker.report(url, "ready", "");
    }
    return { url, outcome };
  }

  #responded(url: string): number | undefined {
    return this.#picker.view().find((endpoint) => endpoint.url === url)?.responded;
  }
}

export interface ProbedEndpoint {
  readonly url: string;
  readonly outcome: ProbeOutcome;
}

/**
 * Returns the leaders' endpoints: one, or one per shard. A node's own claim to lead comes first, as
 * endpoints may differ from the addresses that members announce (a port-forward, a Service).
 */
export function leadersAmong(probed: readonly ProbedEndpoint[]): readonly string[] {
  const selfDeclared = probed.filter(
    ({ outcome }) => outcome.type === "ready" && outcome.role === "leader",
  );
  if (selfDeclared.length > 0) return selfDeclared.map(({ url }) => url);
  const urls = new Set(probed.map(({ url }) => url));
  for (const { outcome } of probed) {
    const announced = outcome.type === "unreachable" ? null : outcome.leader;
    if (announced !== null && urls.has(announced.url)) return [announced.url];
  }
  return [];
}
