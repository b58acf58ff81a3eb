/**
 * Chooses a request's endpoint among the healthiest, by power of two choices over pending requests
 * × latency. Writes prefer the leader. The client and the balancer both use it. It has no timers or
 * sockets: the clock and the random numbers are injected.
 */
import {
  Endpoint,
  type EndpointHealth,
  type EndpointSettings,
  type EndpointView,
} from "./endpoint.ts";

export interface PickerSettings extends EndpointSettings {
  /**
   * Writes go to the leader unless it's this many times more loaded than the better of two other
   * nodes. Then a follower receives them, which spares the leader the parsing and encrypting.
   */
  readonly leaderBias: number;
  readonly endpointsMax: number;
}

export const defaultPickerSettings: PickerSettings = {
  latencyDecayMs: 2_000,
  latencyFloorMs: 0.1,
  ejectionBaseMs: 250,
  ejectionMaxMs: 10_000,
  leaderBias: 8,
  endpointsMax: 64,
};

export interface PickRequest {
  readonly preferLeader: boolean;
  /** Endpoints already tried for this request; used again only when there is no other. */
  readonly avoid?: ReadonlySet<string>;
}

/** How an attempt ended, for the endpoint's stats. */
export type AttemptOutcome =
  | { readonly type: "responded"; readonly latencyMs: number }
  | { readonly type: "failed"; readonly reason: string }
  /** The caller gave up or the node was overloaded. This isn't counted against the endpoint. */
  | { readonly type: "abandoned" };

/** A pending request to an endpoint. `settle` is called exactly once. */
export interface Picked {
  readonly url: string;
  /** The endpoint's health when picked. It's "unreachable" only if no better one was left. */
  readonly health: EndpointHealth;
  settle(outcome: AttemptOutcome): void;
}

export interface PickerClock {
  /** Returns the time of a monotonic clock, in milliseconds. */
  nowMs(): number;
  /** Returns a random number in [0, 1). */
  random(): number;
}

/** Whether a URL path asks for cluster, status or maintenance data without naming a shard. */
export function isAboutCluster(path: string): boolean {
  return /^\/v1\/(cluster|status|maintenance)\b/.test(path) && !/[?&]shard=/.test(path);
}

const tiers: readonly EndpointHealth[] = ["ready", "unready", "unreachable"];

export class Picker {
  readonly #endpoints: readonly Endpoint[];
  readonly #settings: PickerSettings;
  readonly #clock: PickerClock;
  #leaders: readonly string[] = [];

  /**
   * Creates a picker.
   * @throws RangeError for no endpoints, duplicates, or too many
   */
  constructor(urls: readonly string[], settings: PickerSettings, clock: PickerClock) {
    if (urls.length === 0) throw new RangeError("at least one endpoint is needed");
    if (urls.length > settings.endpointsMax) {
      throw new RangeError(`${urls.length} endpoints, at most ${settings.endpointsMax}`);
    }
    if (new Set(urls).size !== urls.length) throw new RangeError("an endpoint is named twice");
    this.#endpoints = urls.map((url) => new Endpoint(url, settings));
    this.#settings = settings;
    this.#clock = clock;
  }

  get urls(): readonly string[] {
    return this.#endpoints.map((endpoint) => endpoint.url);
  }

  /** The leader's URL. With several leaders, it's the first in the order of the endpoints. */
  get leaderUrl(): string | null {
    return this.#leaders[0] ?? null;
  }

  /** Whether several endpoints are leaders, as in a sharded store, where each shard has one. */
  get hasSeveralLeaders(): boolean {
    return this.#leaders.length > 1;
  }

  /** Picks the best endpoint for a request. It never waits, and always finds one. */
  pick(request: PickRequest): Picked {
    const nowMs = this.#clock.nowMs();
    const candidates = this.#candidates(request.avoid ?? new Set(), nowMs);
    const best = this.#cheaperOfTwo(candidates, nowMs);
    const leader = request.preferLeader
      ? candidates.find((endpoint) => endpoint.url === this.leaderUrl)
      : undefined;
    const isLeaderWorthIt =
      leader !== undefined &&
      leader.inFlight + 1 <= (best.inFlight + 1) * this.#settings.leaderBias;
    return this.#take(isLeaderWorthIt ? leader : best, nowMs);
  }

  /** Returns the best health that any endpoint currently has. */
  bestHealth(): EndpointHealth {
    const nowMs = this.#clock.nowMs();
    const present = new Set(this.#endpoints.map((endpoint) => endpoint.health(nowMs)));
    return tiers.find((health) => present.has(health)) ?? "unreachable";
  }

  /** Counts the endpoints that a retry could use without trying one again. */
  countOthers(avoid: ReadonlySet<string>): number {
    const nowMs = this.#clock.nowMs();
    return this.#endpoints.filter(
      (endpoint) => !avoid.has(endpoint.url) && endpoint.health(nowMs) !== "unreachable",
    ).length;
  }

  /** Records which endpoints are Raft leaders. URLs that aren't endpoints are ignored. */
  setLeaders(urls: readonly string[]): void {
    this.#leaders = this.urls.filter((url) => urls.includes(url));
  }

  /** Records the result of an endpoint's health check. An unknown URL is ignored. */
  report(url: string, health: EndpointHealth, reason: string): void {
    this.#endpoints.find((endpoint) => endpoint.url === url)?.report(health, reason);
  }

  view(): readonly EndpointView[] {
    const nowMs = this.#clock.nowMs();
    return this.#endpoints.map((endpoint) =>
      endpoint.view(nowMs, this.#leaders.includes(endpoint.url)),
    );
  }

  /** Returns the healthiest untried endpoints, or the healthiest of all if all were tried. */
  #candidates(avoid: ReadonlySet<string>, nowMs: number): readonly Endpoint[] {
    const untried = this.#endpoints.filter((endpoint) => !avoid.has(endpoint.url));
    const pool = untried.length > 0 ? untried : this.#endpoints;
    for (const tier of tiers) {
      const found = pool.filter((endpoint) => endpoint.health(nowMs) === tier);
      if (found.length > 0) return found;
    }
    return pool;
  }

  #cheaperOfTwo(candidates: readonly Endpoint[], nowMs: number): Endpoint {
    const count = candidates.length;
    const i = Math.floor(this.#clock.random() * count);
    const first = candidates[i];
    if (first === undefined) throw new RangeError(`random() out of [0, 1) or no candidate: ${i}`);
    if (count === 1) return first;
    // The second choice is drawn from the others, so that the two always differ.
    const j = (i + 1 + Math.floor(this.#clock.random() * (count - 1))) % count;
    const second = candidates[j] ?? first;
    return second.cost(nowMs) < first.cost(nowMs) ? second : first;
  }

  #take(endpoint: Endpoint, nowMs: number): Picked {
    endpoint.begin(nowMs);
    let isSettled = false;
    const settle = (outcome: AttemptOutcome): void => {
      if (isSettled) throw new Error(`the attempt at ${endpoint.url} was settled twice`);
      isSettled = true;
      endpoint.end(this.#clock.nowMs());
      this.#record(endpoint, outcome);
    };
    return { url: endpoint.url, health: endpoint.health(nowMs), settle };
  }

  #record(endpoint: Endpoint, outcome: AttemptOutcome): void {
    const nowMs = this.#clock.nowMs();
    switch (outcome.type) {
      case "responded":
        endpoint.recordResponse(outcome.latencyMs, nowMs);
        break;
      case "failed":
        endpoint.recordFailure(outcome.reason, nowMs);
        break;
      case "abandoned":
        break;
    }
  }
}
