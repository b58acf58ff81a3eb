/**
 * The admission path, which every call of every API takes. A method declares its `MethodRules`, and
 * a transport reports what the call receives, holds and sends. The decisions are all made here:
 *
 * 1. Before the body is read: authentication, the client's limits, and the method's verb.
 * 2. Everything that is received, held or sent counts against the memory budget and the rates.
 * 3. Each message waits for its client's turn, and is authorized under the current policies.
 * 4. A rejection is recorded in the audit log.
 *
 * No decision depends on a call's connection, because a proxy puts many clients' calls on one.
 */

import { isDeepStrictEqual } from "node:util";
import {
  errorInfo,
  type LoginRequest,
  type LoginResponse,
  type RequestKind,
  type Verb,
} from "@kvcluster/protocol";
import type { LimitsConfig } from "../../config/index.ts";
import { Cancellation, Deadline, type Runtime, Stage } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import { type Audit, type Peer, recordRejection } from "../audit.ts";
import type { Authorizer, ClientCertificate, Identity, Permission } from "../authorization.ts";
import type { Context } from "../context.ts";
import type { Gate } from "../gate.ts";
import type { MemoryBudget, MemoryKind } from "../limits/memory-budget.ts";
import { onBehalfOf } from "../limits/scheduler.ts";
import type { RequestMonitor } from "../monitoring/request-monitor.ts";
import type { RequestRecord, RequestSource } from "../monitoring/request-record.ts";
import type { UserSync } from "../users/user-sync.ts";
import type { Clients, ClientUsage } from "./clients.ts";
import type { FairQueue, Lane } from "./fair-queue.ts";
import { Groups } from "./groups.ts";
import { VerificationQueue } from "./verification-queue.ts";

/**
 * Who may call a method. Others are rejected before the body is read.
 * - A verb: a caller who has it on at least one key.
 * - `readOrWrite`: a caller who has either.
 * - `token`: any authenticated caller.
 * - `public`: anyone.
 */
export type Access = Verb | "readOrWrite" | "token" | "public";

/** What each API method declares for admission control, such as the access that it needs. */
export interface MethodRules {
  /** How metrics, reports, dashboards and alerts count the method's calls. */
  readonly kind: RequestKind;
  readonly access: Access;
  /**
   * Set if the method confines a client to its namespace. Otherwise such a client is rejected. It's
   * the access that the client needs, or true if that's `access`. See api/namespaces.test.ts.
   */
  readonly inNamespace?: Access | true | undefined;
  /** Whether the call streams nothing, only responses, or both requests and responses. */
  readonly streams: "nothing" | "responses" | "both";
  /**
   * Whether the call lasts as long as its client likes, like a watch or a wait for a lock. It
   * counts as a request when it begins, but not as one in flight, and ends when its token expires.
   */
  readonly isOpenEnded: boolean;
  /** Whether the call is a login, which is scheduled as its user instead of as anonymous. */
  readonly isLogin?: boolean | undefined;
  /** Returns the maximum bytes of one request that the call may hold in memory. */
  requestBytesMax(limits: LimitsConfig): number;
}

/** One API call, as its transport (HTTP or gRPC) describes it. */
export interface CallSource extends RequestSource {
  /** The `Authorization` header. */
  readonly authorization: string | undefined;
  /** The client's certificate. It's used only if there's no `Authorization` header. */
  readonly certificate: ClientCertificate | null;
  /** Reports that the call's client has permissions, so that its connection counts as its own. */
  identified(identity: Identity): void;
  /** Handles a rejected client certificate: forces a reconnect, and returns the error. */
  rejectCertificate(error: unknown): unknown;
  /** Returns the longest timeout that the request can have. It's called before the validation. */
  timeoutMs(): number;
  /** Aborts the call, because another call needs its memory. */
  evict(): void;
}

export interface AdmissionOptions {
  readonly runtime: Runtime;
  readonly gate: Gate;
  readonly authorizer: Pick<Authorizer, "version" | "hasVerb" | "isCostlyToVerify">;
  readonly clients: Clients;
  readonly queue: FairQueue;
  readonly memory: MemoryBudget;
  readonly audit: Audit | null;
  readonly userSync: UserSync;
  readonly monitor: RequestMonitor;
}

/** The admission rules for a request that matches no method. */
export const NO_METHOD: MethodRules = {
  kind: "admin",
  access: "public",
  streams: "nothing",
  isOpenEnded: false,
  requestBytesMax: () => 1024,
};

/** Maximum size of a user's name and password, and of the HTTP request that has them. */
export const LOGIN_BYTES_MAX = 4096;

/** Maximum unfinished calls whose tokens grant no permissions, including abandoned calls. */
export const CALLS_WITHOUT_OWNER_MAX = 256;

const UNTIMED_BYTES_MAX = 16_384;
const VERBS: readonly Verb[] = ["read", "write", "admin"];
const NO_PERMISSIONS: readonly Permission[] = [];
/** HTTP statuses that count as rejecting a request, such as for bad syntax, auth or limits. */
const REJECTED_STATUSES: ReadonlySet<number> = new Set([400, 401, 403, 408, 413, 415, 429, 431]);

function isRejection({ code }: ApiError): boolean {
  if (code === "OVERLOADED" || code === "QUOTA_EXCEEDED") return true;
  return REJECTED_STATUSES.has(errorInfo(code).status);
}

/** Applies authentication, rate limits and memory limits to the calls of all of a node's APIs. */
export class Admission {
  readonly #shared: Shared;

  constructor(options: AdmissionOptions) {
    this.#shared = {
      ...options,
      evictable: new Groups(),
      large: new Set(),
      withoutOwner: new Set(),
      verifications: new VerificationQueue(options.runtime),
    };
  }

  /** Admits or rejects a call by its headers. The transport must `finish` it in either case. */
  open(rules: MethodRules, source: CallSource): AdmittedCall {
    return new AdmittedCall(this.#shared, rules, source);
  }

  /** Writes an audit entry for a request that was rejected before its method or token was read. */
  recordUnreadable(peer: Peer, error: ApiError): void {
    const rejection = { action: "call", about: { method: "unknown" }, error };
    recordRejection(this.#shared.audit, { identity: null, peer }, rejection);
  }
}

interface Shared extends AdmissionOptions {
  /** The calls of anonymous or permissionless clients that hold memory, by address. */
  readonly evictable: Groups<AdmittedCall>;
  /** The anonymous or permissionless calls that use more memory than a login, oldest first. */
  readonly large: Set<AdmittedCall>;
  /** The unfinished calls of tokens without permissions. */
  readonly withoutOwner: Set<AdmittedCall>;
  readonly verifications: VerificationQueue;
}

/** Tracks one API call's authentication, rate limits and memory, from start to finish. */
export class AdmittedCall {
  /** The client as of the last check. Null for a public method, or if authentication failed. */
  identity: Identity | null = null;
  /**
   * The client that the call's memory is charged to. Tokens without any permission cost nothing to
   * get, so they have no owner and share the memory of unauthenticated clients.
   */
  owner: Identity | null = null;
  /** The error with which the call is rejected, or null if it may be served. */
  rejection: unknown = null;
  /**
   * Set if the call's token is queued for verification. The transport must await this before it
   * reads `rejection`, or the call is rejected.
   */
  readonly verifying: Promise<void> | undefined;
  /** When the call's headers arrived, and when its latest request did, on the monotonic clock. */
  readonly openedAtMs: number;
  receivedAtMs: number;
  readonly record: RequestRecord;
  readonly #shared: Shared;
  readonly #rules: MethodRules;
  readonly #source: CallSource;
  #usage: ClientUsage | null = null;
  #isInFlight = false;
  /** The version of the token keys and policies with which the call was authenticated. */
  #version: unknown;
  /** The permissions that the gate has granted to the call's request. */
  #permissions = NO_PERMISSIONS;
  #grantedTo: Identity | null = null;
  #streamBytes = 0;
  #requestBytes = 0;
  #responseBytes = 0;
  /** Bytes that were counted against the client's byte rate before they were sent. */
  #prepaidBytes = 0;
  #requests = 0;
  /** The client's address. Set only while the call may be dropped to make room for others. */
  #address: string | null = null;
  /** Ends the call's waits in queues, and the deadlines of its requests. */
  readonly #cancellation = new Cancellation();
  #errorTurn: Cancellation | null = null;
  #isFinished = false;
  #isClosed = false;

  constructor(shared: Shared, rules: MethodRules, source: CallSource) {
    this.#shared = shared;
    this.#rules = rules;
    this.#source = source;
    this.openedAtMs = shared.runtime.monotonicMs();
    this.receivedAtMs = this.openedAtMs;
    this.record = shared.monitor.open(source, rules.kind, this.openedAtMs);
    if (rules.access === "public") return;
    const turn = this.#verificationTurn(source.authorization);
    if (turn === undefined) {
      this.#admit();
      return;
    }
    this.rejection = new ApiError("OVERLOADED", "the call ended before its token was verified");
    this.record.enter(Stage.admission, this.openedAtMs);
    this.verifying = turn.then(() => {
      if (this.isOpen) this.#admit();
    });
  }

  #admit(): void {
    const { authorizer, clients, withoutOwner } = this.#shared;
    this.rejection = null;
    try {
      this.#version = authorizer.version();
      const identity = this.#authenticate();
      this.identity = identity;
      if (authorizer.hasVerb(identity, null)) {
        this.#setOwner(identity);
        this.#source.identified(identity);
      }
      this.#isInFlight = this.owner !== null && !this.#rules.isOpenEnded;
      // Count forbidden requests against the limits too, or a client could send any number.
      this.#usage = clients.enter(identity, this.#isInFlight);
      this.#checkAccess(identity);
      if (this.owner !== null) return;
      if (withoutOwner.size >= CALLS_WITHOUT_OWNER_MAX)
        throw new ApiError("OVERLOADED", "clients without permissions have too many open calls");
      withoutOwner.add(this);
    } catch (error) {
      this.rejection = error;
    }
  }

  /** Queues a token that is costly to verify, if the verifier is busy. Returns the wait. */
  #verificationTurn(authorization: string | undefined): Promise<void> | undefined {
    const { authorizer, verifications } = this.#shared;
    if (!verifications.isBusy || !authorizer.isCostlyToVerify(authorization)) return undefined;
    return verifications.wait(this.#source.peer.remoteAddress ?? "", this.#cancellation);
  }

  /** Verifies a request's auth token, and records how long a costly verification takes. */
  #verify(authorization: string | undefined): Identity {
    const { gate, authorizer, verifications, runtime } = this.#shared;
    const { peer } = this.#source;
    if (!authorizer.isCostlyToVerify(authorization)) return gate.authenticate(authorization, peer);
    const startedMs = runtime.monotonicMs();
    let isUseful = false;
    try {
      const identity = gate.authenticate(authorization, peer);
      isUseful = authorizer.hasVerb(identity, null);
      return identity;
    } finally {
      verifications.charge(peer.remoteAddress ?? "", runtime.monotonicMs() - startedMs, isUseful);
    }
  }

  /** Moves the call's reserved memory from the anonymous pool to the now verified client. */
  #setOwner(owner: Identity): void {
    if (this.#address !== null) {
      const { memory, evictable, large } = this.#shared;
      for (const kind of [memory.streams, memory.uploads, memory.responses]) {
        kind.release(null, this.#bytesOf(kind));
        kind.overdraw(owner, this.#bytesOf(kind));
      }
      evictable.delete(this.#address, this);
      large.delete(this);
    }
    this.owner = owner;
    this.record.identity = owner;
  }

  /** Runs an API method so that all work it starts is scheduled fairly as this client's. */
  run<T>(method: () => T): T {
    return onBehalfOf(this.#lane(), method);
  }

  /**
   * Returns the context for a request to the service, with the client's current permissions.
   * @param startedAtMs when the timeout began, on the monotonic clock. Default: now.
   * @throws ApiError TOKEN_EXPIRED, TOKEN_INVALID, FORBIDDEN or STALENESS_EXCEEDED if it must end
   */
  context(timeoutMs: number, startedAtMs?: number): Context {
    const { gate, userSync, runtime } = this.#shared;
    const [identity, cancellation] = [this.identify(), this.#cancellation];
    const timer = this.record;
    const deadline = new Deadline(runtime, timeoutMs, { startedAtMs, cancellation, timer });
    const context = { identity, peer: this.#source.peer, deadline, call: this };
    if (identity === null) return context;
    if (identity.user === undefined) {
      // A new node may not know yet that the client has lost a namespace. If the users are damaged,
      // it never will, and an administrator must still be able to rescue the keys.
      const isKnown = userSync.hasBeenValid || (userSync.isUnreadable && gate.isAdmin(context));
      return isKnown ? context : { ...context, confirmUser: this.#confirmationOf(identity) };
    }
    if (userSync.isValid) return context;
    // This node's data may be current even so, and would reach a removed user without end.
    if (userSync.isCutOff) {
      const why = "this node is cut off from shard 0, which stores the users";
      throw new ApiError("STALENESS_EXCEEDED", `${why}. Reconnect to another node`);
    }
    return { ...context, confirmUser: this.#confirmationOf(identity) };
  }

  /** Returns a function that loads the current users, and fails if a user's grants differ. */
  #confirmationOf(identity: Identity): Context["confirmUser"] {
    const { gate, userSync } = this.#shared;
    const grantsOf = (one: Identity | null) =>
      VERBS.map((verb) => gate.rangesOf({ identity: one }, verb));
    let isConfirmed = false;
    return async (deadline, isWrite) => {
      if (isConfirmed) return;
      await (isWrite ? userSync.beforeWrite(deadline) : userSync.current(deadline));
      const current = this.identify();
      if (current !== identity && !isDeepStrictEqual(grantsOf(current), grantsOf(identity))) {
        const why = "this node had missed a change of the user's permissions";
        throw new ApiError("STALENESS_EXCEEDED", `${why}. Send the request again`);
      }
      isConfirmed = true;
    };
  }

  /**
   * Returns the call's identity, verifying it again if the call is open-ended or the token keys or
   * policies have changed. So a finite call, such as a backup, may outlast its token.
   * @throws as `context`
   */
  identify(): Identity | null {
    if (this.identity === null) return null;
    const { gate, authorizer, clients } = this.#shared;
    const version = authorizer.version();
    if (version === this.#version && !this.#rules.isOpenEnded) return this.identity;
    const identity = gate.resume(this.identity, this.#source.peer) ?? this.#authenticate();
    if (version === this.#version) return this.identity;
    if (identity.namespace !== this.identity.namespace) {
      throw new ApiError("TOKEN_INVALID", "The client's namespace has changed. Call again.");
    }
    this.#checkAccess(identity);
    clients.updateLimits(identity);
    [this.identity, this.#version] = [identity, version];
    return identity;
  }

  /** Saves a request's permissions, to recheck them while its response is being sent. */
  granted(permissions: readonly Permission[]): void {
    if (this.#rules.streams === "both") return;
    this.#permissions = permissions;
    this.#grantedTo = this.identity;
    const { record } = this;
    // The keys count for the tenant that the client belongs to under the rules that grant them.
    if (record.identity !== null) record.identity = this.identity;
    record.permissions = permissions;
    if (record.kind === "read" && permissions[0]?.ranges[0]?.end) record.kind = "list";
  }

  /** Counts keys that a scan has passed. */
  scanned(rows: number): void {
    this.record.rows += rows;
    this.#shared.monitor.progress(this.record);
  }

  /**
   * Rechecks the client's permissions before more of its response is sent.
   * @throws ApiError
   */
  authorizeResponse(): void {
    if (this.identify() === this.#grantedTo || this.#permissions.length === 0) return;
    this.#shared.gate.check(this.context(0), this.#permissions);
  }

  /**
   * Rechecks the client's permissions when a unary method has returned. A lagging node may learn of
   * a revocation only while the request waits for data, which can then be from after it.
   * @throws ApiError as `authorizeResponse`, or OUTCOME_UNKNOWN if the method may have written
   */
  authorizeResult(mutates: boolean): void {
    if (this.record.timeline !== null) this.#enter(Stage.sending);
    // An administrator may end its own access, and an open-ended call checks at each step.
    if (this.#rules.access === "admin" || this.#rules.isOpenEnded) return;
    try {
      this.authorizeResponse();
    } catch (error) {
      if (!mutates) throw error;
      const why = "the client lost its access while the request was running";
      throw new ApiError("OUTCOME_UNKNOWN", why, { cause: error, outcome: "unknown" });
    }
  }

  /** Reserves memory for the call until it's finished and closed. Returns false if none is free. */
  holdStream(bytes: number): boolean {
    if (!this.#tryReserve(this.#shared.memory.streams, bytes, 0)) return false;
    this.#streamBytes += bytes;
    this.#track();
    return true;
  }

  /**
   * Reserves memory for received bytes, until `finish`.
   * @throws ApiError OVERLOADED
   */
  holdRequest(bytes: number): void {
    if (!this.tryHoldRequest(bytes)) throw this.#shared.memory.uploads.exhausted(this.owner);
  }

  /** Reserves memory for received request bytes. Returns false if there isn't enough. */
  tryHoldRequest(bytes: number): boolean {
    const { uploads } = this.#shared.memory;
    if (this.#isFinished || !this.#tryReserve(uploads, bytes, this.#requestBytes)) return false;
    this.#requestBytes += bytes;
    this.#track();
    return true;
  }

  /** Reduces the memory that is reserved for this call's requests to at most `bytes`. */
  keepRequest(bytes: number): void {
    if (bytes >= this.#requestBytes) return;
    this.#shared.memory.uploads.release(this.owner, this.#requestBytes - bytes);
    this.#requestBytes = bytes;
    this.#track();
  }

  /**
   * Reserves memory for a response, until `releaseResponse`.
   * @throws ApiError OVERLOADED
   */
  holdResponse(bytes: number): void {
    if (!this.tryHoldResponse(bytes)) throw this.#shared.memory.responses.exhausted(this.owner);
  }

  /** Reserves memory for a response. Returns false if there isn't enough. */
  tryHoldResponse(bytes: number): boolean {
    // Reserve no memory for a stream that has already finished: nothing would release it.
    if (this.#isFinished && this.#rules.streams === "both") return true;
    if (!this.#tryReserve(this.#shared.memory.responses, bytes, this.#responseBytes)) return false;
    this.#responseBytes += bytes;
    this.#track();
    return true;
  }

  /** @param bytes default: all of it */
  releaseResponse(bytes: number = this.#responseBytes): void {
    // Never release more memory than the call holds. An aborted call has released all of it.
    const heldBytes = Math.min(bytes, this.#responseBytes);
    this.#shared.memory.responses.release(this.owner, heldBytes);
    this.#responseBytes -= heldBytes;
    this.#track();
  }

  /**
   * Admits the next request of a call. If the client has reached a rate limit since the call was
   * opened, the request is delayed, because rejecting it would end the whole stream.
   * @returns a promise if it must wait, which rejects with DEADLINE_EXCEEDED after its timeout
   */
  nextRequest(bytes: number): Promise<void> | undefined {
    this.#requests += 1;
    this.receivedAtMs = this.#shared.runtime.monotonicMs();
    this.record.bytes += bytes;
    this.record.enter(Stage.execution, this.receivedAtMs);
    if (!this.isOpen || this.#rules.isLogin) return undefined;
    const usage = this.#requests > 1 ? this.#usage : null;
    const paced =
      usage === null ? undefined : this.#shared.clients.paceRequest(usage, this.#cancellation);
    return paced?.then(() => this.#receive(bytes)) ?? this.#receive(bytes);
  }

  /**
   * Admits a compressed request again, with its real size.
   * @throws ApiError OVERLOADED
   */
  nextInflated(bytes: number): Promise<void> | undefined {
    this.holdRequest(bytes);
    this.#shared.queue.endRequest(this.#lane(), this.#cancellation);
    return this.#rules.isLogin ? undefined : this.#receive(bytes);
  }

  /** Waits until a stream may send a message of about this size. Authorize it afterwards. */
  nextResponse(bytes: number): Promise<void> | undefined {
    this.#prepaidBytes += bytes;
    return this.#pace(bytes, "message");
  }

  /** Counts bytes that were sent against the client's rate. */
  count(bytes: number): void {
    const prepaidBytes = Math.min(bytes, this.#prepaidBytes);
    this.#prepaidBytes -= prepaidBytes;
    const { clients, monitor } = this.#shared;
    if (this.#usage !== null) clients.count(this.#usage, bytes - prepaidBytes);
    this.record.bytes += bytes;
    // A short response is sent at once, which isn't worth reading the clock.
    if (this.record.bytes < UNTIMED_BYTES_MAX) return;
    this.#enter(Stage.sending);
    monitor.progress(this.record);
  }

  /**
   * Completes the call's record. The transport calls it once, before any delay of an error.
   * @param code "OK", "CANCELED" if the client has left, or the error code
   */
  end(code: string): RequestRecord {
    const { record } = this;
    record.code = code;
    record.enter(Stage.sending, this.#shared.runtime.monotonicMs());
    this.#shared.monitor.finish(record);
    return record;
  }

  #enter(stage: Stage): void {
    if (this.record.stage !== stage) this.record.enter(stage, this.#shared.runtime.monotonicMs());
  }

  /**
   * Reports that the method has returned. Only the first call has an effect.
   * @param error the method's error, or null if it succeeded
   * @returns a promise to await before sending the error, which slows down a flood of errors
   */
  finish(error: ApiError | null): Promise<unknown> | undefined {
    if (this.#isFinished) return undefined;
    this.#isFinished = true;
    this.cancel();
    this.keepRequest(0);
    if (this.#isClosed) this.#releaseStream();
    const { clients, queue, audit, withoutOwner } = this.#shared;
    if (this.owner === null) withoutOwner.delete(this);
    queue.endRequest(this.#lane(), this.#cancellation);
    if (this.#usage !== null) clients.leave(this.#usage, this.#isInFlight);
    if (error === null || !isRejection(error)) return undefined;
    const { name: method, peer } = this.#source;
    const rejection = { action: "call", about: { method }, error };
    recordRejection(audit, { identity: this.identity, peer }, rejection);
    if (error.extras.delay !== undefined || this.#isClosed) return error.extras.delay;
    this.#errorTurn = new Cancellation();
    return queue.nextMessage(this.#lane(), this.#errorTurn, 0);
  }

  /** Stops the work for the call, because its client won't get any more of the response. */
  cancel(): void {
    this.#cancellation.cancel();
  }

  /** Reports that the transport has sent everything, or that the client has left. */
  close(): void {
    this.#isClosed = true;
    this.#errorTurn?.cancel();
    this.cancel();
    if (this.#isFinished) this.#releaseStream();
  }

  /**
   * Exchanges a user's password for a token. A successful login counts as a request of that user.
   * @throws ApiError LOGIN_FAILED, LIMIT_REACHED, OVERLOADED
   */
  async logIn(request: LoginRequest): Promise<LoginResponse & { identity: Identity }> {
    const { gate, clients, queue } = this.#shared;
    const login = await gate.logIn(request, this.#source.peer);
    if (this.isOpen) await queue.nextMessage(clients.laneOf(login.identity), this.#cancellation, 0);
    return login;
  }

  /**
   * Verifies a token that was sent in place of a password.
   * @throws as `Gate.authenticate`
   */
  async logInWithToken(token: string): Promise<Identity> {
    const { authorizer, clients, queue } = this.#shared;
    const turn = this.isOpen ? this.#verificationTurn(`Bearer ${token}`) : undefined;
    // Await only if the token check is queued, so each login is counted before the next starts.
    if (turn !== undefined) await turn;
    if (!this.isOpen) throw new ApiError("LOGIN_FAILED", "the client has left");
    const identity = this.#verify(`Bearer ${token}`);
    const lane = authorizer.hasVerb(identity, null) ? clients.laneOf(identity) : queue.anonymous;
    await queue.nextMessage(lane, this.#cancellation, 0);
    return identity;
  }

  #releaseStream(): void {
    this.#shared.memory.streams.release(this.owner, this.#streamBytes);
    this.#streamBytes = 0;
    this.#track();
  }

  /** Lists an unprivileged call as abortable while it holds memory that others may need. */
  #track(): void {
    if (this.owner !== null) return;
    const { evictable, large } = this.#shared;
    const messageBytes = this.#requestBytes + this.#responseBytes;
    if (messageBytes > LOGIN_BYTES_MAX) large.add(this);
    else large.delete(this);
    const holdsMemory = messageBytes + this.#streamBytes > 0;
    if (holdsMemory && this.#address === null) {
      this.#address = this.#source.peer.remoteAddress ?? "";
      evictable.add(this.#address, this);
    } else if (!holdsMemory && this.#address !== null) {
      evictable.delete(this.#address, this);
      this.#address = null;
    }
  }

  #lane(): Lane {
    return (this.owner && this.#usage?.lane) ?? this.#shared.queue.anonymous;
  }

  /** Whether work for the call is still wanted. */
  get isOpen(): boolean {
    return !this.#cancellation.isCanceled;
  }

  #authenticate(): Identity {
    const { gate } = this.#shared;
    const { authorization, certificate, peer } = this.#source;
    if (authorization !== undefined || certificate === null) return this.#verify(authorization);
    try {
      return gate.authenticateCertificate(certificate, peer);
    } catch (error) {
      throw this.#source.rejectCertificate(error);
    }
  }

  #checkAccess(identity: Identity): void {
    const access = identity.namespace === undefined ? this.#rules.access : this.#namespaceAccess();
    if (access === "token" || access === "public") return;
    const { gate, authorizer } = this.#shared;
    const context = { identity, peer: this.#source.peer };
    if (access !== "readOrWrite") gate.authorizeVerb(context, access);
    else if (!authorizer.hasVerb(identity, "write")) gate.authorizeVerb(context, "read");
  }

  /** Returns the access that a client in a namespace needs. It never has `admin`. */
  #namespaceAccess(): Access {
    const { access, inNamespace = "admin" } = this.#rules;
    const needed = inNamespace === true ? access : inNamespace;
    // An identity with two namespaces has no grants, and must not see the leases of either.
    return needed === "token" ? "readOrWrite" : needed;
  }

  #receive(bytes: number): Promise<void> | undefined {
    const turn = this.#pace(bytes, this.#rules.streams === "both" ? "message" : "request");
    if (turn === undefined || this.#rules.isOpenEnded || this.#rules === NO_METHOD) return turn;
    const start = { startedAtMs: this.receivedAtMs };
    const deadline = new Deadline(this.#shared.runtime, this.#source.timeoutMs(), start);
    this.record.enter(Stage.admission, this.receivedAtMs);
    return deadline.race(turn).then((result) => {
      this.#enter(Stage.execution);
      if (result !== null) return;
      throw new ApiError("DEADLINE_EXCEEDED", "timed out behind this client's other requests");
    });
  }

  /** Waits until the client is within its byte rate, and then for its turn among the clients. */
  #pace(bytes: number, kind: "request" | "message"): Promise<void> | undefined {
    if (!this.isOpen) return undefined;
    const usage = this.#usage;
    const paced = usage && this.#shared.clients.paceBytes(usage, bytes, this.#cancellation);
    return paced?.then(() => this.#turn(bytes, kind)) ?? this.#turn(bytes, kind);
  }

  #turn(bytes: number, kind: "request" | "message"): Promise<void> | undefined {
    if (!this.isOpen) return undefined;
    const [{ queue }, lane] = [this.#shared, this.#lane()];
    // Queue anonymous and admin calls, such as monitoring's, without marking a client active.
    if (this.owner === null || this.#rules.access === "admin")
      return queue.nextMessage(lane, this.#cancellation, bytes);
    queue.noteActive(lane);
    return kind === "request"
      ? queue.startRequest(lane, this.#cancellation, bytes)
      : queue.nextMessage(lane, this.#cancellation, bytes);
  }

  /**
   * Reserves memory. Anonymous calls share one pool, so a new one evicts another if necessary: one
   * that is larger than any login, or else the oldest from the address with the most calls.
   */
  #tryReserve(kind: MemoryKind, bytes: number, heldBytes: number): boolean {
    const { evictable, large } = this.#shared;
    while (!kind.tryReserve(this.owner, bytes, heldBytes)) {
      if (this.owner !== null) return false;
      let victim = kind === this.#shared.memory.streams ? null : this.#findHolder(large, kind);
      for (const calls of victim === null ? evictable.largerThan(0) : []) {
        victim = this.#findHolder(calls, kind);
        if (victim !== null) break;
      }
      if (victim === null) return false;
      victim.#evict();
    }
    return true;
  }

  #findHolder(calls: Iterable<AdmittedCall>, kind: MemoryKind): AdmittedCall | null {
    for (const call of calls) if (call !== this && call.#bytesOf(kind) > 0) return call;
    return null;
  }

  #bytesOf(kind: MemoryKind): number {
    const { uploads, streams } = this.#shared.memory;
    if (kind === uploads) return this.#requestBytes;
    return kind === streams ? this.#streamBytes : this.#responseBytes;
  }

  #evict(): void {
    this.close();
    this.#source.evict();
    this.keepRequest(0);
    this.releaseResponse();
    this.#releaseStream();
  }
}
