/** A router's connection to one member of a shard. It reconnects, but never repeats a call. */
import { ByteReader, ByteWriter } from "../../codec/index.ts";
import {
  Deadline,
  type LateOutcome,
  LateOutcomes,
  type ShardPosition,
  tolerate,
} from "../../replica/index.ts";
import type { Channel, ChannelHandlers, ShardAddress, ShardsOptions } from "../ports.ts";
import { BACKGROUND_MS, TICK_MS } from "../tasks.ts";
import {
  type Failure,
  FORMATS,
  FRAME_BYTES,
  failureFormat,
  isChange,
  type Method,
  methodFormat,
  REPORT_MS,
  RETRY,
  type Report,
  type RequestOf,
  type ResponseOf,
  trailerFormat,
} from "./calls.ts";

const RECONNECT_MS = 250;
/**
 * After a failed attempt, a link waits for a random time of up to this many times its duration.
 * Every node dials every other one. On busy nodes, handshakes that all time out together would
 * otherwise begin together again, and none would ever finish.
 */
const BACKOFF_FACTOR = 4;
const BACKOFF_MS_MAX = 5000;
/** Extra wait after a deadline, so that the remote node can send its more precise error. */
const DEADLINE_GRACE_MS = 2 * TICK_MS;
/** The feature version from which a member understands the call `cancel`. */
const CANCEL_VERSION = 2;
const UNSENT = { code: "DEADLINE_EXCEEDED", message: "the deadline passed before it was asked" };
/** Maximum proposals that ended with OUTCOME_UNKNOWN and can still get a late response. */
const LATE_OUTCOMES_MAX = 16_384;
/** After these errors, a proposal will never be applied. */
const NOT_APPLIED: ReadonlySet<string> = new Set([
  RETRY,
  "NO_LEADER",
  "OVERLOADED",
  "DEADLINE_EXCEEDED",
  "SHARD_UNAVAILABLE",
]);

/** The error of a call that was sent to another node. */
export class CallError extends Error {
  override readonly name = "CallError";
  readonly code: string;
  /** If a write's outcome is unknown, a promise of the outcome once the shard learns it. */
  late: LateOutcome | null = null;

  constructor({ code, message }: Failure) {
    super(message);
    this.code = code || "INTERNAL";
  }
}

interface Pending {
  readonly method: Method;
  readonly deadline: Deadline;
  /** Whether the call's cancellation has been handled. */
  isCanceled: boolean;
  resolve(response: ResponseOf<Method>): void;
  reject(error: CallError): void;
}

function isProposalResult(
  method: Method,
  _response: ResponseOf<Method>,
): _response is ResponseOf<"propose"> {
  return method === "propose";
}

export interface LinkListener {
  /** Called with the shard's revision and state from a frame, before its responses are used. */
  onPosition(position: ShardPosition): void;
  /** Called when the link's `report` or `problem` has changed. */
  onStatus(): void;
}

export class Link {
  readonly address: ShardAddress;
  /** The member's latest report. null while it isn't connected. */
  report: Report | null = null;
  /** Why the last connection attempt failed, or null if it succeeded. */
  problem: string | null = null;
  /** The last log index that the member has applied. */
  index = 0;
  readonly #options: ShardsOptions;
  readonly #listener: LinkListener;
  readonly #pending = new Map<number, Pending>();
  readonly #late = new LateOutcomes(LATE_OUTCOMES_MAX);
  #channel: Channel | null = null;
  #state: ShardPosition["state"] = null;
  #frame: ByteWriter | null = null;
  #lastId = 0;
  /** A lower bound, in ms, on how far the remote member's clock is ahead of this node's. */
  #aheadMs = 0;
  /** Time since the remote member last sent anything, excluding pauses of this process. */
  #silentMs = 0;
  #reconnectMs = RECONNECT_MS;
  #isDialing = false;
  #isClosed = false;

  constructor(address: ShardAddress, options: ShardsOptions, listener: LinkListener) {
    this.address = address;
    this.#options = options;
    this.#listener = listener;
    void this.#connect();
  }

  /**
   * Calls the remote shard.
   * @throws CallError, with OUTCOME_UNKNOWN for an unanswered write
   */
  call<M extends Method>(
    method: M,
    request: RequestOf<M>,
    { deadline, minIndex }: { readonly deadline: Deadline; readonly minIndex: number },
  ): Promise<ResponseOf<M>> {
    const { runtime } = this.#options;
    const { leftMs } = deadline;
    if (leftMs === 0) return Promise.reject(new CallError(UNSENT));
    if (this.#frame === null) runtime.defer(this.#flush);
    this.#frame ??= new ByteWriter(method === "propose" ? 4096 : 1024, "pooled");
    const frame = this.#frame;
    const start = frame.length;
    const expiresAtMs = Math.max(0, Math.floor(deadline.endsAtMs + this.#aheadMs));
    this.#lastId += 1;
    try {
      methodFormat.write(frame.u64(this.#lastId), method);
      FORMATS[method][0].write(frame.u64(leftMs).u64(expiresAtMs).u64(minIndex), request);
    } catch (error) {
      // Remove the partly written call, so that the frame's other calls stay intact.
      this.#frame = new ByteWriter().raw(frame.finish().subarray(0, start));
      throw error;
    }
    if (frame.length >= FRAME_BYTES) this.#flush();
    return new Promise((resolve, reject) =>
      this.#pending.set(this.#lastId, { method, deadline, isCanceled: false, resolve, reject }),
    );
  }

  tick(): void {
    this.#silentMs += TICK_MS;
    if (this.#pending.size > 0) {
      const overdueMs = this.#options.runtime.monotonicMs() - DEADLINE_GRACE_MS;
      this.#abandon("it didn't respond in time", ({ deadline }) => deadline.endsAtMs <= overdueMs);
      this.#passOnCancellations();
    }
    if (this.#channel === null) {
      if (!this.#isDialing && this.#silentMs >= this.#reconnectMs) void this.#connect();
    } else if (this.#silentMs > REPORT_MS.other + 2 * this.#options.electionTimeoutMs) {
      this.problem = `silent for ${this.#silentMs} ms`;
      this.#channel.close(this.problem);
    }
  }

  /** Fails the pending calls that can safely be retried on another member. */
  abandonReads(why: string): void {
    this.#abandon(why, ({ method }) => !isChange(method));
  }

  close(): void {
    this.#isClosed = true;
    this.#channel?.close("the connection is no longer needed");
  }

  /** Tells the member which calls have lost their client. A change still waits for its outcome. */
  #passOnCancellations(): void {
    const ids: number[] = [];
    for (const [id, pending] of this.#pending) {
      if (pending.isCanceled || !pending.deadline.isCanceled) continue;
      pending.isCanceled = true;
      ids.push(id);
    }
    if (ids.length === 0) return;
    // This shard's own version proves nothing: a new shard raises it before it joins its store.
    if ((this.report?.announcement.featureVersion ?? 0) < CANCEL_VERSION) return;
    // Preparing a part costs as much as a write, so its client's limits must go on counting it.
    const writes = (method: Method): boolean => isChange(method) || method === "prepare";
    this.#abandon("the client has left", (one) => one.isCanceled && !writes(one.method));
    const deadline = new Deadline(this.#options.runtime, BACKGROUND_MS);
    this.call("cancel", ids, { deadline, minIndex: 0 }).catch(tolerate);
  }

  async #connect(): Promise<void> {
    const { runtime } = this.#options;
    const startedMs = runtime.monotonicMs();
    this.#isDialing = true;
    this.problem = await this.#options.network.connect(this.address, (one) => this.#accept(one));
    this.#isDialing = false;
    const failedMs = this.problem === null ? 0 : runtime.monotonicMs() - startedMs;
    const backoffMs = Math.min(BACKOFF_MS_MAX, BACKOFF_FACTOR * failedMs);
    this.#reconnectMs = RECONNECT_MS + runtime.random() * backoffMs;
    this.#silentMs = 0;
    if (this.#isClosed) this.close();
    else this.#listener.onStatus();
  }

  #accept(channel: Channel): ChannelHandlers {
    this.#channel = channel;
    this.#state = null;
    return {
      onFrame: (frame) => this.#receive(frame),
      // A large frame can take longer than the limit on silence, and the reports queue behind it.
      onBytes: () => {
        this.#silentMs = 0;
      },
      onClosed: (reason) => {
        this.#channel = null;
        this.#frame = null;
        this.#silentMs = RECONNECT_MS;
        this.report = null;
        this.#abandon(`the connection broke: ${reason}`, () => true);
        this.#late.clear();
        this.#listener.onStatus();
      },
    };
  }

  readonly #flush = (): void => {
    if (this.#frame !== null) this.#channel?.send(this.#frame.finish());
    this.#frame = null;
  };

  /** Handles a response frame. Its trailer is processed before any response is delivered. */
  #receive(frame: Uint8Array): void {
    const reader = new ByteReader(frame);
    const responses: [number, Method, ResponseOf<Method> | CallError][] = [];
    for (let id = reader.u64(); id !== 0; id = reader.u64()) {
      const method = methodFormat.read(reader);
      const [, format] = FORMATS[method];
      responses.push([
        id,
        method,
        reader.u8() === 1 ? format.read(reader) : new CallError(failureFormat.read(reader)),
      ]);
    }
    const { position, report, clockMs } = trailerFormat.read(reader);
    reader.end();
    this.#aheadMs = clockMs - this.#options.runtime.monotonicMs();
    this.#silentMs = 0;
    this.#state = position.state ?? this.#state;
    this.index = position.index;
    this.report = report ?? this.report;
    // A rolled-back member's log index says nothing about the other members' logs.
    if (this.report?.isRolledBack !== true)
      this.#listener.onPosition({ ...position, state: this.#state });
    if (report !== null) this.#listener.onStatus();
    for (const [id, method, response] of responses) {
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      if (pending === undefined) this.#settleLate(id, method, response);
      else if (response instanceof CallError) this.#fail(id, pending, response);
      else pending.resolve(response);
    }
  }

  #fail(id: number, { method, reject }: Pending, error: CallError): void {
    const isUnknown = method === "propose" && error.code === "OUTCOME_UNKNOWN";
    if (isUnknown) error.late = this.#late.add(id, null);
    reject(error);
  }

  /** Handles the second response that a member sends once a proposal's outcome becomes known. */
  #settleLate(id: number, method: Method, response: ResponseOf<Method> | CallError): void {
    if (response instanceof CallError) {
      if (NOT_APPLIED.has(response.code)) this.#late.settle(id, null);
    } else if (isProposalResult(method, response)) this.#late.settle(id, response);
  }

  #abandon(message: string, isAbandoned: (pending: Pending) => boolean): void {
    for (const [id, pending] of this.#pending) {
      if (!isAbandoned(pending)) continue;
      this.#pending.delete(id);
      const code = isChange(pending.method) ? "OUTCOME_UNKNOWN" : RETRY;
      this.#fail(id, pending, new CallError({ code, message }));
    }
  }
}
