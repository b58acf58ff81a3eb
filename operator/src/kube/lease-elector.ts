/**
 * Leader election for the operator, which the client library lacks. The leader takes and renews a
 * Lease by compare-and-swap. Timings are client-go's defaults: 15 s duration, 10 s renew deadline,
 * 2 s retry period. Other clocks are never trusted: a Lease expires by this process's monotonic
 * time since it last saw the Lease change.
 */

import type { KubeConnection } from "./client/connection.ts";
import { at, type LiveObject, numberOf, recordOf, textOf } from "./client/decode-json.ts";
import { isKubeError, KubeError } from "./client/kube-error.ts";
import {
  createObject,
  type ObjectKey,
  readObject,
  replaceObject,
  type Target,
} from "./client/objects.ts";
import { resources } from "./client/resources.ts";
import { Deadline, type KubeClock, microTime, pause } from "./clock.ts";

export interface LeaseElectorOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  readonly random: () => number;
  readonly lease: ObjectKey;
  /** The unique identity of this process: the pod's name and a random suffix. */
  readonly identity: string;
  /** Called when an attempt to take or renew the Lease fails. The process may still be leader. */
  readonly onFailure?: (error: KubeError) => void;
}

/** `lost`: another process may act now, so this one must exit. `stopped`: a normal shutdown. */
export type ElectionEnd = "lost" | "stopped";

const LEASE_SECONDS = 15;
const RENEW_LIMIT_MS = 10_000;
const RETRY_MS = 2000;
/** The timeout of a Lease request. It leaves time for a retry before the renew deadline. */
const REQUEST_TIMEOUT_MS = 4000;

interface LeaseSpec {
  readonly holder: string;
  readonly seconds: number;
  readonly transitions: number;
}

/** Leader election on a coordination.k8s.io Lease, like client-go's `leaderelection`. */
export class LeaseElector {
  readonly #options: LeaseElectorOptions;
  /** The deadline of the leader's work. It expires when the Lease must be assumed lost. */
  #work: Deadline | null = null;
  /** When leadership ends, in monotonic ms. A stalled process may resume before its timers fire. */
  #heldUntil = 0;
  /** The Lease's most recent resourceVersion, and when this process first saw it. */
  #seen: { readonly version: string; readonly at: number } | null = null;

  constructor(options: LeaseElectorOptions) {
    this.#options = options;
  }

  /** Whether this process holds the Lease and may act. Still true while it's stopping. */
  get isLeader(): boolean {
    const isOverdue = this.#options.clock.monotonic() >= this.#heldUntil;
    return this.#work !== null && !this.#work.isExpired && !isOverdue;
  }

  /**
   * Acquires the Lease and runs `lead`. When `signal` aborts or the Lease is lost, aborts the
   * signal given to `lead`. Renews the Lease until `lead` has ended, and then releases it.
   * @param lead also gets a second signal, which aborts only when the Lease is lost. Work in
   *   progress may finish until then, but no later.
   * @throws whatever `lead` throws
   */
  async run(
    signal: AbortSignal,
    lead: (signal: AbortSignal, held: AbortSignal) => Promise<void>,
  ): Promise<ElectionEnd> {
    const acquiredAt = await this.#acquire(signal);
    if (acquiredAt === null) return "stopped";
    const work = new Deadline(this.#options.clock, this.#hold(acquiredAt));
    const done = new AbortController();
    this.#work = work;
    const leading = AbortSignal.any([signal, work.signal]);
    const led = lead(leading, work.signal).finally(() => done.abort());
    // The promise is awaited below. Until then, its rejection must not count as unhandled.
    led.catch(() => undefined);
    try {
      while (!done.signal.aborted && !work.isExpired) {
        await pause(this.#options.clock, RETRY_MS, done.signal);
        if (done.signal.aborted || work.isExpired) break;
        const startedAt = await this.#try(done.signal);
        if (startedAt === "taken" || !this.isLeader) work.extend(0);
        else if (typeof startedAt === "number") work.extend(this.#hold(startedAt));
      }
      await led;
    } finally {
      this.#work = null;
      work.release();
      if (!work.isExpired) await this.#release();
    }
    return work.isExpired ? "lost" : "stopped";
  }

  /**
   * Extends leadership.
   * @returns the ms left, counted from before the renewal was sent
   */
  #hold(renewedAt: number): number {
    this.#heldUntil = renewedAt + RENEW_LIMIT_MS;
    return Math.max(0, this.#heldUntil - this.#options.clock.monotonic());
  }

  async #acquire(signal: AbortSignal): Promise<number | null> {
    while (!signal.aborted) {
      const startedAt = await this.#try(signal);
      if (typeof startedAt === "number") return startedAt;
      const jitter = 1 + 0.2 * this.#options.random();
      await pause(this.#options.clock, RETRY_MS * jitter, signal);
    }
    return null;
  }

  /** Tries to take or renew the Lease. Returns the start time on success, or why it didn't work. */
  async #try(signal: AbortSignal): Promise<number | "taken" | "failed"> {
    const { clock, onFailure } = this.#options;
    const startedAt = clock.monotonic();
    const deadline = new Deadline(clock, REQUEST_TIMEOUT_MS, signal);
    try {
      return (await this.#takeOrRenew(deadline.signal)) ? startedAt : "taken";
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      // A conflict means that another process wrote the Lease first. The next read shows which.
      const isRace = isKubeError(error, "conflict", "alreadyExists");
      if (!isRace && !signal.aborted) onFailure?.(error);
      return "failed";
    } finally {
      deadline.release();
    }
  }

  async #takeOrRenew(signal: AbortSignal): Promise<boolean> {
    const { connection, lease, identity } = this.#options;
    const live = await readObject(connection, leaseAt(lease), { signal, retriesMax: 0 });
    if (live === null) {
      const created = { ...leaseHead(lease), spec: this.#spec({ transitions: 0 }, null) };
      this.#note(await createObject(connection, created, { signal, retriesMax: 0 }));
      return true;
    }
    const spec = specOf(live);
    const isOurs = spec.holder === identity;
    this.#note(live);
    if (!isOurs && spec.holder !== "" && !this.#isExpired(spec)) return false;
    const transitions = spec.transitions + (isOurs ? 0 : 1);
    const wanted = this.#spec({ transitions }, isOurs ? at(live, "spec", "acquireTime") : null);
    const body = { ...live, spec: { ...recordOf(live["spec"]), ...wanted } };
    this.#note(await replaceObject(connection, body, { signal, retriesMax: 0 }));
    return true;
  }

  #note(live: LiveObject): void {
    const version = live.metadata.resourceVersion;
    if (this.#seen?.version === version) return;
    this.#seen = { version, at: this.#options.clock.monotonic() };
  }

  #isExpired(spec: LeaseSpec): boolean {
    const seenAt = this.#seen?.at ?? this.#options.clock.monotonic();
    return this.#options.clock.monotonic() > seenAt + spec.seconds * 1000;
  }

  #spec(
    { transitions }: { readonly transitions: number },
    acquiredAt: unknown,
  ): Readonly<Record<string, unknown>> {
    const now = microTime(this.#options.clock.now());
    return {
      holderIdentity: this.#options.identity,
      leaseDurationSeconds: LEASE_SECONDS,
      acquireTime: textOf(acquiredAt) ?? now,
      renewTime: now,
      leaseTransitions: transitions,
    };
  }

  /** Releases the Lease, so that the next leader needn't wait 15 s. A failure is harmless. */
  async #release(): Promise<void> {
    const { connection, clock, lease, identity, onFailure } = this.#options;
    const deadline = new Deadline(clock, REQUEST_TIMEOUT_MS);
    const options = { signal: deadline.signal, retriesMax: 0 };
    try {
      const live = await readObject(connection, leaseAt(lease), options);
      if (live === null || specOf(live).holder !== identity) return;
      const spec = { ...recordOf(live["spec"]), holderIdentity: "", leaseDurationSeconds: 1 };
      await replaceObject(connection, { ...live, spec }, options);
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      onFailure?.(error);
    } finally {
      deadline.release();
    }
  }
}

function leaseAt(key: ObjectKey): Target {
  return { resource: resources.lease, key };
}

function leaseHead(lease: ObjectKey): { apiVersion: string; kind: string; metadata: ObjectKey } {
  return {
    apiVersion: resources.lease.apiVersion,
    kind: resources.lease.kind,
    metadata: lease,
  };
}

function specOf(live: LiveObject): LeaseSpec {
  const spec = live["spec"];
  return {
    holder: textOf(at(spec, "holderIdentity")) ?? "",
    seconds: numberOf(at(spec, "leaseDurationSeconds")) ?? LEASE_SECONDS,
    transitions: numberOf(at(spec, "leaseTransitions")) ?? 0,
  };
}
