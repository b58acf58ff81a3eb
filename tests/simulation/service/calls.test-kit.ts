/**
 * The simulated transport. It takes each call through admission as the real ones do, and checks what
 * holds for every call: when it ends, with which error, and that a removed user gets nothing.
 */
import type {
  Access,
  AdmittedCall,
  ApiError,
  Context,
  Service,
} from "../../../node/src/service/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { hashText } from "../random.test-kit.ts";
import type { Nodes, ServiceNode } from "./node.test-kit.ts";
import { PROPERTIES } from "./scenario.test-kit.ts";
import { CLERK, GUEST, type User } from "./users.test-kit.ts";
import type { World } from "./world.test-kit.ts";

/** A user who is connected to a node. */
export interface Client {
  readonly user: User;
  readonly node: ServiceNode;
}

export interface CallOptions {
  readonly name: string;
  readonly access: Access;
  /** The error codes that are possible besides those of an unavailable or busy store. */
  readonly errors?: readonly string[];
  /** Identifies the call's commands in the log. */
  readonly tag?: string;
  readonly isOpenEnded?: boolean;
  /** Whether a node may serve it with an old copy of the users. */
  readonly isStale?: boolean;
  /** By default, these two are random. */
  readonly timeoutMs?: number;
  readonly leavesAfterMs?: number;
}

export type Method<T> = (service: Service, context: Context, call: Call) => Promise<T>;

const TIMEOUTS_MS = [5, 30, 150, 400, 400, 1000, 1000, 2500];
const UNAVAILABLE = [
  "NO_LEADER",
  "DEADLINE_EXCEEDED",
  "OUTCOME_UNKNOWN",
  "OVERLOADED",
  "SHARD_UNAVAILABLE",
  "STALENESS_EXCEEDED",
  "STARTING",
];
const ERRORS_BY_USER = new Map([
  [GUEST, ["TOKEN_INVALID"]],
  [CLERK, ["LIMIT_REACHED"]],
]);
const MESSAGE_BYTES = 200;
const REMOVAL_WAIT_MS = 1000;

export class Call implements Client {
  readonly user: User;
  readonly node: ServiceNode;
  readonly options: CallOptions & { readonly timeoutMs: number };
  readonly address: string;
  readonly startedUs: number;
  /** The highest revision that any client had seen at the start. */
  readonly floor: number;
  /** Resolves when the client has left, or has its response. */
  readonly closed: PromiseWithResolvers<void> = Promise.withResolvers();
  /** The highest committed revision at the end. */
  ceiling: number = Infinity;
  deadlineUs: number = Infinity;
  endedUs: number = Infinity;
  /** OK, CRASH or an error code. The checks learn it even if the client has left. */
  code = "PENDING";
  /** False if the service has reported that the call had no effect. */
  mayHaveWritten = true;
  /** Set if the call built a response after its commit, which has no deadline. */
  hasCommitted = false;
  /** When the client left, on `runningUs`. */
  leftUs: number = Infinity;
  /** Whether a write had reached the replica or the router by then. */
  hasProposed = false;
  admitted: AdmittedCall | null = null;
  readonly #world: World;

  constructor(calls: Calls, { user, node }: Client, options: CallOptions) {
    const { world } = calls;
    this.#world = world;
    this.user = user;
    this.node = node;
    this.options = { timeoutMs: world.random.pick(TIMEOUTS_MS), ...options };
    this.address = `call-${calls.nextId()}`;
    this.startedUs = world.queue.nowUs;
    this.floor = calls.floor;
  }

  /** A clock that stands still while the call's node is paused. */
  get runningUs(): number {
    return this.#world.queue.nowUs - this.node.nodeProcess.pausedUs;
  }

  /** Returns the context for the next step of an open-ended call. */
  readonly context = (): Context => (this.admitted as AdmittedCall).context(this.options.timeoutMs);

  leave(afterMs = 0): void {
    this.node.nodeProcess.later(afterMs * 1000, () => {
      if (this.code !== "PENDING" || this.leftUs < Infinity) return;
      this.leftUs = this.runningUs;
      this.record("is left");
      const proposed = [...this.node.proposed].filter(({ isCanceled }) => !isCanceled);
      this.admitted?.close();
      this.hasProposed = proposed.some(({ isCanceled }) => isCanceled);
      this.closed.resolve();
    });
  }

  record(what: string, ...details: readonly unknown[]): void {
    const { trace, queue } = this.#world;
    const { address, user, options, node } = this;
    trace.record({
      atUs: queue.nowUs,
      who: node.nodeProcess.host,
      what: `${options.name} ${what}`,
      details: [address, user.name, ...details, hashText(`${details}`)],
    });
  }

  toString(): string {
    const { address, user, node, options, startedUs, endedUs, code, floor } = this;
    const time = `${startedUs / 1000} to ${endedUs / 1000} ms, timeout ${options.timeoutMs}`;
    return `${address} (${options.name} of ${user.name} at ${node.nodeProcess.host}, after revision ${floor}, ${time}: ${code})`;
  }
}

export class Calls {
  readonly world: World;
  readonly nodes: Nodes;
  readonly pending: Set<Call> = new Set();
  /** The highest revision that any client has seen. */
  floor = 1;
  /** When the guest's removal was acknowledged, and the highest committed revision by then. */
  removal: { readonly atUs: number; readonly revision: number } = {
    atUs: Infinity,
    revision: Infinity,
  };
  #ids = 0;

  constructor(world: World, nodes: Nodes) {
    this.nodes = nodes;
    this.world = world;
  }

  nextId(): number {
    this.#ids += 1;
    return this.#ids;
  }

  /** Picks a node for a user. It may be paused, cut off or down. */
  connect(user: User): Client {
    return { user, node: this.world.random.pick([...this.nodes.values()]) };
  }

  /** Notes that a client has seen a revision, which later calls must then include. */
  saw(revision: number): void {
    this.floor = Math.max(this.floor, revision);
  }

  /** Makes a call, and waits until the service has ended it. The result is null after an error. */
  async send<T>(
    client: Client,
    options: CallOptions,
    method: Method<T>,
  ): Promise<{ readonly call: Call; readonly result: T | null }> {
    const { call, ended } = this.start(client, options, method);
    return { call, result: await ended };
  }

  start<T>(
    client: Client,
    options: CallOptions,
    method: Method<T>,
  ): { readonly call: Call; readonly ended: Promise<T | null> } {
    const { queue, random, commits, coverage, scenario, failed } = this.world;
    const { nodeProcess } = client.node;
    const call = new Call(this, client, options);
    const { promise, resolve } = Promise.withResolvers<T | null>();
    const end = (result: T | null): void => {
      if (!this.pending.delete(call)) return;
      if (call.code === "PENDING") call.code = "CRASH";
      [call.endedUs, call.ceiling] = [queue.nowUs, commits.revision];
      coverage.count(
        call.code === "OK" ? `completed ${options.name}` : `calls ended by ${call.code}`,
      );
      call.closed.resolve();
      resolve(result);
    };
    this.pending.add(call);
    nodeProcess.onEnd(() => end(null));
    if (!nodeProcess.isAlive) queue.schedule(1000, () => end(null));
    nodeProcess.later(0, () => void this.#serve(call, method).then(end, failed));
    const leaves = random.chance(scenario.leaveChance);
    const { leavesAfterMs = leaves ? random.exponential(random.pick([1, 10, 100])) : Infinity } =
      options;
    if (leavesAfterMs < Infinity) call.leave(leavesAfterMs);
    return { call, ended: promise };
  }

  #open(call: Call): AdmittedCall {
    const { queue, commits } = this.world;
    const { name, access, tag, timeoutMs, isOpenEnded = false } = call.options;
    call.deadlineUs = queue.nowUs + timeoutMs * 1000;
    call.record("starts", timeoutMs, tag ?? "");
    commits.expect(call.address, call);
    if (tag !== undefined) commits.expect(tag, call);
    call.admitted = call.node.service.admission.open(
      {
        kind: isOpenEnded ? "stream" : "transaction",
        access,
        inNamespace: true,
        streams: "nothing",
        isOpenEnded,
        requestBytesMax: () => MESSAGE_BYTES,
      },
      {
        name,
        authorization: `Bearer ${call.user.token}`,
        certificate: null,
        peer: { remoteAddress: call.address },
        identified: () => undefined,
        timeoutMs: () => timeoutMs,
        rejectCertificate: (error) => error,
        evict: () => call.leave(),
      },
    );
    return call.admitted;
  }

  async #serve<T>(call: Call, method: Method<T>): Promise<T | null> {
    const mutates = call.options.access === "write" || call.options.access === "admin";
    const admitted = this.#open(call);
    const dueUs = call.runningUs + call.options.timeoutMs * 1000;
    let result: T | null = null;
    let error: ApiError | null = null;
    try {
      admitted.holdStream(MESSAGE_BYTES);
      await admitted.verifying;
      if (admitted.rejection !== null) throw admitted.rejection;
      admitted.holdRequest(MESSAGE_BYTES);
      await admitted.nextRequest(MESSAGE_BYTES);
      const context = admitted.context(call.options.timeoutMs, admitted.openedAtMs);
      const response = await admitted.run(() => method(call.node.service, context, call));
      admitted.authorizeResult(mutates);
      result = response;
    } catch (cause) {
      error = this.world.code.toApiError(cause, mutates);
    }
    call.code = error?.code ?? "OK";
    call.mayHaveWritten = error === null || error.extras.outcome === "unknown";
    call.record(call.code, error?.message ?? "");
    this.#checkOutcome(call, error);
    this.#checkEnd(call, dueUs);
    const { stagesMs, durationMs } = admitted.end(call.code);
    const unexplainedMs = stagesMs.reduce((rest, ms) => rest - Math.abs(ms), durationMs);
    assertProperty(
      Math.abs(unexplainedMs) < 0.01,
      "stages add up",
      () => `${stagesMs} isn't ${durationMs} ms`,
    );
    await admitted.finish(error);
    admitted.close();
    return result;
  }

  #checkOutcome(call: Call, error: ApiError | null): void {
    const { user, options, code } = call;
    const expected = [
      "OK",
      ...UNAVAILABLE,
      ...(options.errors ?? []),
      ...(ERRORS_BY_USER.get(user) ?? []),
    ];
    assertProperty(
      expected.includes(code),
      PROPERTIES.expected,
      () => `${call}: ${error?.cause instanceof Error ? error.cause.stack : error?.message}`,
    );
    if (user !== GUEST || call.startedUs <= this.removal.atUs || options.isStale) return;
    this.world.coverage.count("calls of the removed user");
    assertProperty(!call.mayHaveWritten, PROPERTIES.removed, () => `${call}`);
  }

  #checkEnd(call: Call, dueUs: number): void {
    const { hasProposed } = call;
    const { scenario, coverage, atEnd } = this.world;
    const { timeoutMs, isOpenEnded } = call.options;
    const slackMs = scenario.isSharded ? 200 : 100;
    const lateMs = (call.runningUs - dueUs) / 1000;
    const aloneMs = (call.runningUs - call.leftUs) / 1000;
    // A write waits for its outcome. A lock then also waits a while for the removal of its key.
    const waitMs = hasProposed ? timeoutMs + REMOVAL_WAIT_MS : 0;
    if (aloneMs >= 0) coverage.count("calls whose client left");
    assertProperty(
      (hasProposed && !isOpenEnded) || aloneMs <= slackMs + waitMs,
      PROPERTIES.canceled,
      () => `${call} went on for ${aloneMs} ms`,
    );
    if (isOpenEnded || lateMs <= slackMs) return;
    atEnd(() =>
      assertProperty(call.hasCommitted, PROPERTIES.deadline, () => `${call} was ${lateMs} ms late`),
    );
  }
}
