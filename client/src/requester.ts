/**
 * Executes one call: picks an endpoint, sends the request, and retries what is safe to retry,
 * within a deadline, an attempt limit and a retry budget. A write that got no response is retried
 * only with an idempotency key, so that it takes effect once.
 */

import { randomUUID } from "node:crypto";
import {
  concernsData,
  defaultLimits,
  type ErrorCode,
  headers,
  parseEtag,
} from "@kvcluster/protocol";
import { callOptionsOf } from "./argument-checks.ts";
import {
  type AttemptView,
  classify,
  describeCall,
  describeFailure,
  toError,
  wasOnlyQueued,
} from "./attempt.ts";
import type { TokenSource } from "./credentials.ts";
import { KVClientError } from "./errors.ts";
import { decodeProblem } from "./http/decode-response.ts";
import type { HttpResponse, Transport } from "./http/transport.ts";
import { type LeaderTracker, SLOW_ATTEMPT_MS } from "./leader-tracker.ts";
import type { CallOptions, ClientLimits } from "./options.ts";
import { OwnWrites } from "./own-writes.ts";
import { pause } from "./pause.ts";
import { isAboutCluster, type Picked, type Picker } from "./picking/picker.ts";
import { backoffMs, judge, type RequestKind, RetryBudget } from "./picking/retry-policy.ts";
import { Slots } from "./slots.ts";
import { traceHeaders } from "./trace-context.ts";

export interface Call {
  readonly kind: RequestKind;
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | null;
  /** Whether to send this read to the leader, whose view is the most complete, if it's known. */
  readonly prefersLeader?: boolean;
  /** Whether the call reads one key, which costs a node little however long it takes. */
  readonly isPointRead?: boolean;
  /** Whether the node is silent for a long time by design, so an attempt has no limit of its own. */
  readonly isLong?: boolean;
  /** Whether the call renews a lease. It has its own connections and is exempt from `callsMax`. */
  readonly isUrgent?: boolean;
  /** Whether the call follows one that has already waited for a connection. */
  readonly isContinued?: boolean;
  /** Whether the call is a login, which needs no token and is exempt from `callsMax`. */
  readonly isLogin?: boolean;
  /** Statuses other than 2xx that aren't errors, such as 304, or 404 for a missing key. */
  readonly accept?: readonly number[];
}

export interface RequesterOptions {
  readonly transport: Transport;
  /** Connections for urgent calls, which must not queue behind a burst of others. */
  readonly urgentTransport: Transport;
  readonly picker: Picker;
  readonly tokens: TokenSource;
  readonly leader: LeaderTracker;
  readonly limits: ClientLimits;
}

/** The state of one call across its attempts. */
interface CallState {
  readonly call: Call;
  /** The idempotency key that all attempts of a write share, or null if it has none. */
  readonly idempotencyKey: string | null;
  /** Whether an attempt was sent and may have taken effect. */
  isUncertain: boolean;
  /** When the first attempt started, in milliseconds on a monotonic clock. */
  readonly startedMs: number;
  readonly signal: AbortSignal;
  readonly callerSignal: AbortSignal | undefined;
  readonly deadlineMs: number;
  readonly tried: Set<string>;
  attempts: number;
  hasRenewedToken: boolean;
  /** The error of the previous attempt. */
  lastError: KVClientError | null;
}

type Step =
  | { readonly type: "response"; readonly response: HttpResponse }
  | { readonly type: "again"; readonly afterMs: number };

/** A write isn't retried if less than this time is left before its deadline. */
const LAST_WRITE_MS = 20;

export class Requester {
  readonly writes: OwnWrites = new OwnWrites();
  readonly #parts: RequesterOptions;
  readonly #slots: Slots;
  readonly #budget: RetryBudget;
  /** The budget for retries that wait for a shard, so that they can't use up those of others. */
  readonly #shardBudget: RetryBudget;
  readonly #closing = new AbortController();
  #calls = 0;
  #clusterId: string | null = null;

  constructor(parts: RequesterOptions) {
    const { limits, picker, transport } = parts;
    const slotsMax = transport.requestsMax ?? limits.connectionsPerEndpointMax * picker.urls.length;
    this.#parts = parts;
    this.#slots = new Slots(limits.connectionsInitial, slotsMax);
    this.#budget = new RetryBudget(parts.limits);
    this.#shardBudget = new RetryBudget(parts.limits);
  }

  /** The number of pending calls. */
  get calls(): number {
    return this.#calls;
  }

  /**
   * The first characters of the cluster ID, from the last response with an ETag, or null before
   * that. The revisions that the caller holds belong to this cluster.
   */
  get clusterId(): string | null {
    return this.#clusterId;
  }

  /**
   * Sends a call, with retries.
   * @throws KVClientError; UnknownOutcomeError if it may have run
   */
  async send(call: Call, options: CallOptions = {}): Promise<HttpResponse> {
    const { limits } = this.#parts;
    const { timeoutMs = limits.timeoutMs, signal } = callOptionsOf(options, {});
    if (this.#closing.signal.aborted) throw closedError();
    if (this.#calls >= limits.callsMax && call.isLogin !== true && call.isUrgent !== true) {
      throw new KVClientError("OVERLOADED", {
        message: `${this.#calls} calls are under way (limits.callsMax)`,
        retryable: true,
      });
    }
    this.#calls += 1;
    this.#budget.deposit();
    this.#shardBudget.deposit();
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(new Error("deadline")), timeoutMs);
    const signals = [deadline.signal, this.#closing.signal];
    if (signal !== undefined) signals.push(signal);
    try {
      return await this.#run({
        call,
        idempotencyKey: call.kind === "idempotentWrite" ? randomUUID() : null,
        isUncertain: false,
        startedMs: performance.now(),
        signal: AbortSignal.any(signals),
        callerSignal: signal,
        deadlineMs: performance.now() + timeoutMs,
        tried: new Set(),
        attempts: 0,
        hasRenewedToken: false,
        lastError: null,
      });
    } finally {
      clearTimeout(timer);
      this.#calls -= 1;
    }
  }

  /** Fires when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Fails all pending and future calls. */
  close(): void {
    this.#closing.abort(closedError());
  }

  async #run(state: CallState): Promise<HttpResponse> {
    for (;;) {
      const step = await this.#attemptInTurn(state);
      if (step.type === "response") return step.response;
      await pause(step.afterMs, state.signal);
      // If the call ends between two attempts, its error is based on the last failure.
      if (state.signal.aborted || isTooLate(state)) throw this.#endedBetweenAttempts(state);
    }
  }

  #endedBetweenAttempts(state: CallState): KVClientError {
    const { isCaller, isClosed } = this.#endings(state);
    if (state.isUncertain && state.lastError !== null) return state.lastError;
    if (isClosed) return closedError();
    if (isCaller) return new KVClientError("ABORTED", { message: "aborted by the caller" });
    const message = `${describeCall(state.call)}: the deadline passed`;
    return state.lastError ?? new KVClientError("DEADLINE_EXCEEDED", { message, retryable: true });
  }

  async #attemptInTurn(state: CallState): Promise<Step> {
    const { call, signal, attempts } = state;
    // The calls that have the slots may be waiting for a login.
    if (call.isUrgent || call.isLogin) return await this.#attempt(state);
    const hasSlot = await this.#slots.take(signal, attempts > 0 || call.isContinued === true);
    if (!hasSlot) throw this.#endedBetweenAttempts(state);
    try {
      return await this.#attempt(state);
    } finally {
      this.#slots.release();
    }
  }

  /** Makes one attempt. Returns a response or a decision to retry, or throws the call's error. */
  async #attempt(state: CallState): Promise<Step> {
    const { picker, leader, limits } = this.#parts;
    const { call, tried } = state;
    const token = await this.#tokenFor(state);
    const preferLeader = call.kind !== "read" || call.prefersLeader === true;
    if (preferLeader || leader.hasLeftOut) leader.refreshWhenStale();
    const isSpread = picker.hasSeveralLeaders && !isAboutCluster(call.path);
    const picked = picker.pick({ preferLeader: preferLeader && !isSpread, avoid: tried });
    tried.add(picked.url);
    state.attempts += 1;
    const sentMs = performance.now();
    const view = await this.#exchange(state, picked, token);
    // Waiting for a free connection is limited only by the deadline.
    if (wasOnlyQueued(view)) state.attempts -= 1;
    this.#learnCluster(view);
    if (endsConnection(view)) leader.suspect();
    const failure = classify(view, call.accept ?? []);
    if (failure === null) return responded(view);
    if (this.#mayRenewToken(state, view)) return { type: "again", afterMs: 0 };
    const judged = judge(kindOf(state), failure);
    state.isUncertain ||= failure.type === "broken" && call.kind !== "read";
    const verdict = state.isUncertain && !isSettled(view) ? "outcomeUnknown" : judged;
    // Retrying a request that was never sent, or a slow read of one key, adds little load to the
    // nodes, so it doesn't use the retry budget.
    const isFree = wasOnlyQueued(view) || isSlowGet(call, performance.now() - sentMs, limits);
    const signals = this.#endings(state);
    const error = toError({ view, verdict, failure, signals, earlier: state.lastError });
    const budget = error.code === "SHARD_UNAVAILABLE" ? this.#shardBudget : this.#budget;
    const isOver =
      judged !== "retry" ||
      state.signal.aborted ||
      state.attempts >= limits.attemptsMax ||
      (state.isUncertain && performance.now() - state.startedMs >= limits.repeatMsMax) ||
      !(isFree || budget.withdraw());
    leader.suspect();
    if (isOver) throw error;
    state.lastError = error;
    return { type: "again", afterMs: this.#pauseBefore(state, failure) };
  }

  /**
   * Gets the auth token.
   * @throws CREDENTIALS, or UnknownOutcomeError if a write may have run
   */
  async #tokenFor(state: CallState): Promise<string | null> {
    const { call, signal, isUncertain, lastError } = state;
    if (call.isLogin === true) return null;
    try {
      return await this.#parts.tokens.token(signal);
    } catch (error) {
      if (signal.aborted) throw this.#endedBetweenAttempts(state);
      throw isUncertain && lastError !== null ? lastError : error;
    }
  }

  async #exchange(state: CallState, picked: Picked, token: string | null): Promise<AttemptView> {
    const { transport, urgentTransport, leader, limits } = this.#parts;
    const { call } = state;
    const remainingMs = Math.max(1, state.deadlineMs - performance.now());
    const isReadWithOthers =
      call.kind === "read" && !call.isLong && state.attempts < limits.attemptsMax;
    const attemptMs = isReadWithOthers
      ? Math.min(remainingMs, limits.readAttemptTimeoutMs)
      : remainingMs;
    // Give the attempt its own timeout only if that's before the call's deadline. A timer for the
    // same moment could fire first, and the caller would see a broken connection, not a timeout.
    const attempt = new AbortController();
    const startTimer = () =>
      attemptMs < remainingMs
        ? setTimeout(
            () => attempt.abort(new Error(`no response within ${attemptMs} ms`)),
            attemptMs,
          )
        : undefined;
    let timer = startTimer();
    const slow = setInterval(() => {
      leader.suspect();
      leader.refreshWhenStale();
    }, SLOW_ATTEMPT_MS);
    const outcome = await (call.isUrgent ? urgentTransport : transport).exchange({
      origin: picked.url,
      method: call.method,
      path: call.path,
      headers: requestHeaders(state, token, attemptMs),
      body: call.body ?? null,
      responseBytesMax: limits.responseBytesMax,
      signal: AbortSignal.any([state.signal, attempt.signal]),
      // Progress restarts the attempt's timer, so a large value on a slow link doesn't time out.
      onProgress: () => {
        clearTimeout(timer);
        timer = startTimer();
        clearInterval(slow);
      },
    });
    clearTimeout(timer);
    clearInterval(slow);
    const view: AttemptView = { endpoint: picked.url, call, outcome };
    picked.settle(describeFailure(view, this.#endings(state)));
    return view;
  }

  #learnCluster({ outcome }: AttemptView): void {
    if (outcome.type === "failed") return;
    this.#clusterId = parseEtag(outcome.response.headers.etag ?? "")?.clusterId ?? this.#clusterId;
  }

  #endings(state: CallState): { isCaller: boolean; isClosed: boolean; isDeadline: boolean } {
    return {
      isCaller: state.callerSignal?.aborted === true,
      isClosed: this.#closing.signal.aborted,
      isDeadline: performance.now() >= state.deadlineMs || state.signal.aborted,
    };
  }

  /** Whether to retry a 401 with a fresh token, in case it was rotated. Allowed once per call. */
  #mayRenewToken(state: CallState, view: AttemptView): boolean {
    if (state.call.isLogin === true) return false;
    const isRejected = view.outcome.type === "response" && view.outcome.response.status === 401;
    if (!isRejected || state.hasRenewedToken || !this.#parts.tokens.renew()) return false;
    state.hasRenewedToken = true;
    state.tried.clear();
    return true;
  }

  /** Returns the pause before a retry, or 0 if there is an endpoint that wasn't tried yet. */
  #pauseBefore(state: CallState, failure: { readonly type: string }): number {
    const { picker, limits } = this.#parts;
    const retryAfterMs =
      "retryAfterMs" in failure && typeof failure.retryAfterMs === "number"
        ? failure.retryAfterMs
        : null;
    if (picker.countOthers(state.tried) > 0) return 0;
    state.tried.clear();
    const number = Math.max(0, Math.floor((state.attempts - 1) / picker.urls.length));
    return backoffMs({ number, retryAfterMs }, limits, Math.random);
  }
}

/** Whether the response has `Connection: close`, which means that the node is about to stop. */
function endsConnection({ outcome }: AttemptView): boolean {
  return outcome.type === "response" && outcome.response.headers.connection === "close";
}

/** Whether a read of one key ran into the attempt timeout, at the client or at the node. */
function isSlowGet({ isPointRead }: Call, elapsedMs: number, limits: ClientLimits): boolean {
  return isPointRead === true && elapsedMs >= nodeTimeoutMs(limits.readAttemptTimeoutMs);
}

function responded(view: AttemptView): Step {
  if (view.outcome.type !== "response") throw new Error("a failed exchange has no response");
  return { type: "response", response: view.outcome.response };
}

/** Whether the deadline is too close to start a write, whose outcome would then be unknown. */
function isTooLate({ call, deadlineMs, isUncertain }: CallState): boolean {
  return call.kind !== "read" && !isUncertain && deadlineMs - performance.now() < LAST_WRITE_MS;
}

/** Returns a call's kind for the retry policy. An idempotent write needs an idempotency key. */
function kindOf({ call, idempotencyKey }: CallState): RequestKind {
  return call.kind === "idempotentWrite" && idempotencyKey === null ? "write" : call.kind;
}

/** Error codes that a retry can get even though an earlier attempt took effect. */
const copyCodes: ReadonlySet<string> = new Set<ErrorCode>([
  "REVISION_COMPACTED",
  // Idempotency keys are random, so this error means that a proxy altered a retry of a write.
  "IDEMPOTENCY_KEY_REUSED",
]);

/**
 * Whether an error proves that no attempt of a write took effect. Errors such as a failed condition
 * do, because the cluster returns a write's original result to each of its retries.
 */
function isSettled({ outcome }: AttemptView): boolean {
  if (outcome.type !== "response") return false;
  const code = decodeProblem(outcome.response)?.code ?? "";
  return concernsData(code) && !copyCodes.has(code);
}

/** Returns the node's deadline, a little before the client's, so its precise error arrives. */
export function nodeTimeoutMs(attemptMs: number): number {
  const nodeMs = Math.max(1, Math.floor(attemptMs - Math.min(250, attemptMs / 10)));
  return Math.min(nodeMs, defaultLimits.requestDeadlineMaxMs);
}

function requestHeaders(
  { call, idempotencyKey }: CallState,
  token: string | null,
  attemptMs: number,
): Record<string, string> {
  return {
    ...traceHeaders(),
    ...call.headers,
    ...(idempotencyKey === null ? {} : { "idempotency-key": idempotencyKey }),
    [headers.timeoutMs]: String(nodeTimeoutMs(attemptMs)),
    ...(token === null ? {} : { authorization: `Bearer ${token}` }),
  };
}

function closedError(): KVClientError {
  return new KVClientError("CLOSED", { message: "the client is closed" });
}
