/**
 * The state of one endpoint: its pending requests, a decaying latency average, and its health.
 * Pure: the caller passes in the time, and nothing is sent.
 */

/**
 * An endpoint's health, best first. `ready`: serves linearizable requests, as far as is known.
 * `unready`: reports that it can't (stale reads and status work). `unreachable`: doesn't respond.
 */
export type EndpointHealth = "ready" | "unready" | "unreachable";

/** An endpoint's health, its reason and its load, for status pages and messages. */
export interface EndpointView {
  readonly url: string;
  readonly health: EndpointHealth;
  readonly reason: string;
  readonly isLeader: boolean;
  readonly inFlight: number;
  readonly latencyMs: number;
  readonly consecutiveFailures: number;
  readonly responded: number;
  readonly failed: number;
}

/** The latency assumed for an endpoint that has pending requests but has never responded. */
const UNPROVEN_LATENCY_MS = 60_000;

export interface EndpointSettings {
  /** Time constant with which a latency sample is forgotten. */
  readonly latencyDecayMs: number;
  /** Minimum assumed latency, so that pending requests decide between fast endpoints. */
  readonly latencyFloorMs: number;
  /** How long an endpoint is avoided after a failure. It doubles with each further failure. */
  readonly ejectionBaseMs: number;
  readonly ejectionMaxMs: number;
}

export class Endpoint {
  readonly url: string;
  readonly #settings: EndpointSettings;
  #inFlight = 0;
  consecutiveFailures = 0;
  responded = 0;
  failed = 0;
  /** The average latency, or null until the endpoint has responded once. */
  #latencyMs: number | null = null;
  #latencyAtMs = 0;
  /** When the endpoint last responded, or when it was last sent a request while idle. */
  #progressAtMs = 0;
  #reported: EndpointHealth = "ready";
  #reason = "";
  #ejectedUntilMs = 0;

  constructor(url: string, settings: EndpointSettings) {
    this.url = url;
    this.#settings = settings;
  }

  /** The number of requests that have no response yet. */
  get inFlight(): number {
    return this.#inFlight;
  }

  begin(nowMs: number): void {
    if (this.#inFlight === 0) this.#progressAtMs = nowMs;
    this.#inFlight += 1;
  }

  end(nowMs: number): void {
    this.#inFlight -= 1;
    this.#progressAtMs = nowMs;
  }

  /** Returns "unreachable" for a while after a failure, or else the last health check's result. */
  health(nowMs: number): EndpointHealth {
    return nowMs < this.#ejectedUntilMs ? "unreachable" : this.#reported;
  }

  get reason(): string {
    return this.#reason;
  }

  /** Returns the average response latency, which decays over time. */
  #averageMs(nowMs: number): number {
    const kept = Math.exp(-Math.max(0, nowMs - this.#latencyAtMs) / this.#settings.latencyDecayMs);
    return Math.max(this.#settings.latencyFloorMs, (this.#latencyMs ?? 0) * kept);
  }

  /** Returns the average latency, or how long pending requests have stalled if that's longer. */
  latencyMs(nowMs: number): number {
    if (this.#inFlight === 0) return this.#averageMs(nowMs);
    if (this.#latencyMs === null) return UNPROVEN_LATENCY_MS;
    return Math.max(this.#averageMs(nowMs), nowMs - this.#progressAtMs);
  }

  /** Returns the expected cost of sending one more request to this endpoint. */
  cost(nowMs: number): number {
    return (this.#inFlight + 1) * this.latencyMs(nowMs);
  }

  /** Records a latency as a peak EWMA: slow ones count at once, fast ones gradually (Finagle). */
  recordResponse(latencyMs: number, nowMs: number): void {
    const before = this.#averageMs(nowMs);
    const elapsedMs = Math.max(0, nowMs - this.#latencyAtMs);
    const kept = Math.exp(-elapsedMs / this.#settings.latencyDecayMs);
    // Weights each sample at least 5%, so that rapid samples still move the average.
    const weight = Math.max(1 - kept, 0.05);
    this.#latencyMs = latencyMs > before ? latencyMs : before + (latencyMs - before) * weight;
    this.#latencyAtMs = nowMs;
    this.responded += 1;
    this.consecutiveFailures = 0;
    this.#ejectedUntilMs = 0;
  }

  /** Records a refused, broken or silent connection, and doubles the endpoint's ejection time. */
  recordFailure(reason: string, nowMs: number): void {
    this.failed += 1;
    const exponent = Math.min(this.consecutiveFailures, 16);
    this.consecutiveFailures += 1;
    const ejectionMs = this.#settings.ejectionBaseMs * 2 ** exponent;
    this.#ejectedUntilMs = nowMs + Math.min(this.#settings.ejectionMaxMs, ejectionMs);
    this.#reason = reason;
  }

  /** Records the result of a health check, which overrides an ejection after failures. */
  report(health: EndpointHealth, reason: string): void {
    this.#reported = health;
    this.#reason = reason;
    this.#ejectedUntilMs = 0;
    if (health !== "unreachable") this.consecutiveFailures = 0;
  }

  view(nowMs: number, isLeader: boolean): EndpointView {
    const health = this.health(nowMs);
    return {
      url: this.url,
      health,
      reason: health === "ready" ? "" : this.#reason,
      isLeader,
      inFlight: this.#inFlight,
      latencyMs: Math.round(this.#averageMs(nowMs) * 100) / 100,
      consecutiveFailures: this.consecutiveFailures,
      responded: this.responded,
      failed: this.failed,
    };
  }
}
