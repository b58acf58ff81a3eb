/**
 * Proxies one request: picks a node, decides whether to retry, and reports the outcome to the
 * client. Never retries a request that may have had an effect.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import {
  type AttemptFailure,
  isAboutCluster,
  judge,
  type Picker,
  type RequestKind,
  type RetryBudget,
} from "@kvcluster/client/balancing";
import type { ArrivalClock, ErrorCode } from "@kvcluster/protocol";
import type { Dispatcher } from "undici";
import { Attempt, type AttemptEnd, type AttemptOwner } from "./attempt.ts";
import { type RequestBody, takeBody, type UpstreamBody } from "./body.ts";
import { upstreamHeaders } from "./headers.ts";
import { sendProblem } from "./responses.ts";
import type { BalancerLimits } from "./settings.ts";

/** The proxy's counters since the balancer started. */
export interface ProxyCounters {
  requests: number;
  retried: number;
  rejectedOverloaded: number;
  rejectedNoNode: number;
  outcomeUnknown: number;
  clientsGone: number;
}

/** The state and dependencies that all proxied requests share. */
export interface ProxyOptions {
  readonly dispatcher: Dispatcher;
  readonly picker: Picker;
  /** The nodes that belong to shards other than shard 0. */
  readonly otherShards: readonly string[];
  readonly limits: BalancerLimits;
  readonly budget: RetryBudget;
  readonly counters: ProxyCounters;
  readonly arrivals: ArrivalClock;
  /** The pending attempts by node, so that they can be ended if the node stops responding. */
  readonly underWay: Map<string, Set<Attempt>>;
  /** Triggers a health check of a node whose connection has failed or is being closed. */
  readonly onSuspect: (url: string) => void;
}

const safeMethods: ReadonlySet<string> = new Set(["GET", "HEAD"]);
const passedMethods: readonly Dispatcher.HttpMethod[] = [
  "GET",
  "HEAD",
  "PUT",
  "POST",
  "PATCH",
  "DELETE",
  "OPTIONS",
];

export class ProxiedRequest implements AttemptOwner {
  readonly response: ServerResponse;
  readonly #request: IncomingMessage;
  readonly #options: ProxyOptions;
  readonly #kind: RequestKind;
  readonly #startedMs = performance.now();
  /** An upper bound on how long the request waited before the balancer read it. */
  readonly #waitedMs: number;
  readonly #isAboutCluster: boolean;
  /** The nodes to avoid for this request, including those that were already tried. */
  readonly #avoided: Set<string>;
  #attempts = 0;
  #body: RequestBody | null = null;
  #attempt: Attempt | null = null;

  constructor(request: IncomingMessage, response: ServerResponse, options: ProxyOptions) {
    this.#request = request;
    this.response = response;
    this.#options = options;
    this.#waitedMs = options.arrivals.waitedMs(this.#startedMs);
    this.#kind = safeMethods.has(request.method ?? "") ? "read" : "write";
    this.#isAboutCluster = isAboutCluster(request.url ?? "");
    this.#avoided = new Set(this.#isAboutCluster ? options.otherShards : null);
  }

  start(): void {
    this.response.once("close", () => this.#onClientClosed());
    takeBody(this.#request, this.#options.limits.bufferedBodyBytesMax, (body) => {
      this.#body = body;
      this.#tryNext();
    });
  }

  /** Bytes of a node's error response to buffer: 0 unless another node could be tried. */
  get problemBytesMax(): number {
    return this.#mayTryElsewhere() && this.#isYoung() ? this.#options.limits.problemBytesMax : 0;
  }

  attemptEnded(attempt: Attempt, end: AttemptEnd): void {
    this.#forget(attempt);
    const failure = toFailure(end);
    if (end.type === "failed") this.#options.onSuspect(attempt.picked.url);
    const verdict = judge(this.#kind, failure);
    if (verdict === "retry" && this.#mayTryElsewhere() && this.#options.budget.withdraw()) {
      this.#options.counters.retried += 1;
      this.#tryNext();
    } else if (end.type === "rejected") {
      end.relay();
    } else {
      this.#respondToFailure(verdict === "outcomeUnknown", end);
    }
  }

  /** Triggers a health check of a node that is closing its connection, as it may be stopping. */
  connectionEnds(attempt: Attempt): void {
    this.#options.onSuspect(attempt.picked.url);
  }

  responseEnded(attempt: Attempt): void {
    this.#forget(attempt);
  }

  /** Whether the request should go to the leader: writes, and reads about the cluster. */
  #prefersLeader(): boolean {
    if (this.#options.picker.hasSeveralLeaders && !this.#isAboutCluster) return false;
    return this.#kind === "write" || this.#request.url?.startsWith("/v1/cluster") === true;
  }

  #isYoung(): boolean {
    return performance.now() - this.#startedMs < this.#options.limits.retryWindowMs;
  }

  #mayTryElsewhere(): boolean {
    const { picker, limits } = this.#options;
    return (
      this.#attempts < limits.attemptsMax &&
      this.#body?.canSend() === true &&
      picker.countOthers(this.#avoided) > 0
    );
  }

  #tryNext(): void {
    const { picker, dispatcher, counters } = this.#options;
    if (picker.bestHealth() === "unreachable") {
      counters.rejectedNoNode += 1;
      this.#respond("NO_NODE", "no node is reachable");
      return;
    }
    const picked = picker.pick({ preferLeader: this.#prefersLeader(), avoid: this.#avoided });
    this.#avoided.add(picked.url);
    this.#attempts += 1;
    const body = this.#body?.open() ?? null;
    const attempt = new Attempt(picked, this, { kind: this.#kind, body });
    this.#attempt = attempt;
    this.#remember(attempt);
    try {
      dispatcher.dispatch(this.#dispatchOptions(picked.url, body), attempt);
    } catch (error) {
      // A request that undici rejects, such as one with an invalid path, wasn't sent.
      attempt.cancel(error instanceof Error ? error : new Error(String(error)));
    }
  }

  #dispatchOptions(origin: string, body: UpstreamBody): Dispatcher.DispatchOptions {
    const { rawHeaders, headers, socket, method, url } = this.#request;
    const remoteAddress = socket.remoteAddress ?? "unknown";
    const sinceArrivalMs = performance.now() - this.#startedMs + this.#waitedMs;
    return {
      origin,
      path: url ?? "/",
      method: passedMethods.find((passed) => passed === method) ?? "GET",
      headers: upstreamHeaders({ rawHeaders, headers, remoteAddress, sinceArrivalMs }),
      body,
    };
  }

  #remember(attempt: Attempt): void {
    const { underWay } = this.#options;
    const here = underWay.get(attempt.picked.url) ?? new Set();
    here.add(attempt);
    underWay.set(attempt.picked.url, here);
  }

  #forget(attempt: Attempt): void {
    this.#options.underWay.get(attempt.picked.url)?.delete(attempt);
    if (this.#attempt === attempt) this.#attempt = null;
  }

  #onClientClosed(): void {
    const attempt = this.#attempt;
    if (attempt === null) return;
    this.#options.counters.clientsGone += 1;
    this.#forget(attempt);
    attempt.abandon();
  }

  #respondToFailure(isUnknown: boolean, end: Extract<AttemptEnd, { type: "failed" }>): void {
    const why = end.error.message;
    if (isUnknown) {
      this.#options.counters.outcomeUnknown += 1;
      this.#respond("OUTCOME_UNKNOWN", `the request was sent, then: ${why}`);
    } else if (end.sent) {
      this.#respond("NODE_LOST", `the node stopped responding: ${why}`);
    } else {
      this.#respond("NO_NODE", `nothing was sent: ${why}`);
    }
  }

  #respond(code: ErrorCode, detail: string): void {
    if (this.response.destroyed) return;
    sendProblem(this.response, { code, detail });
  }
}

/** Reports whether the balancer forwards requests with this method. */
export function isPassedMethod(method: string | undefined): boolean {
  return passedMethods.some((passed) => passed === method);
}

function toFailure(end: AttemptEnd): AttemptFailure {
  if (end.type === "rejected") return { type: "rejected", retryAfterMs: null };
  return { type: end.sent ? "broken" : "notSent" };
}
