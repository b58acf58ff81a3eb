/**
 * Assembles and runs the operator. Every process watches, and only the holder of the Lease
 * reconciles. This file owns the order of startup and shutdown.
 */
import { randomUUID } from "node:crypto";
import type { Logger } from "pino";
import {
  Controller,
  HealthServer,
  OperatorMetrics,
  type OperatorSettings,
  WorkQueue,
} from "./controller/index.ts";
import {
  Caches,
  type CrdError,
  checkCrd,
  createKubePort,
  EventRecorder,
  isKubeError,
  type KubeConnection,
  type KubeError,
  LeaseElector,
  type ReflectorHooks,
  systemClock,
  TokenIssuer,
} from "./kube/index.ts";
import { StoreMembers } from "./members/index.ts";
import { plan } from "./model/index.ts";
import { type ReconcileParts, reconcile } from "./reconcile/index.ts";
import { version } from "./version.ts";
import { whileLeading } from "./while-leading.ts";

export interface OperatorParts {
  readonly settings: OperatorSettings;
  readonly log: Logger;
  /** Made with `onResponse` leading to `metrics`, which therefore is made before it. */
  readonly connection: KubeConnection;
  readonly metrics: OperatorMetrics;
  readonly view: OperatorView;
}

/** What metrics and probes read. Filled in as the parts are created. */
export class OperatorView {
  caches: Caches | null = null;
  /** While this process leads. */
  queue: WorkQueue | null = null;
}

/** Why the operator ended, when nothing threw. */
export type OperatorEnd =
  | { readonly type: "stopped" }
  /** Another process may act now. */
  | { readonly type: "leaseLost" }
  | { readonly type: "crdRejected"; readonly error: CrdError };

const CRD_RETRY_MS = 2_000;
/** A pass takes seconds; one that takes this long hangs, and only a restart heals it. */
const STUCK_AFTER_MS = 600_000;

export function createMetrics(view: OperatorView): OperatorMetrics {
  return new OperatorMetrics(version, {
    queue: () => view.queue,
    watches: () => view.caches?.reports() ?? [],
  });
}

/** Runs until `signal` aborts or it cannot go on. @throws when a part has a defect */
export async function runOperator(parts: OperatorParts, signal: AbortSignal): Promise<OperatorEnd> {
  const { settings, log, metrics, view } = parts;
  const health = createHealth(parts);
  const port = await health.listen(settings.httpPort);
  log.info({ port, version, watchNamespaces: settings.watchNamespaces }, "starting the operator");
  const life = new AbortController();
  const all = AbortSignal.any([signal, life.signal]);
  try {
    const error = await untilCrdIsKnown(parts, signal);
    if (error !== null) return { type: "crdRejected", error };
    const work = new Work(parts);
    view.caches = work.caches;
    const watched = Promise.all([work.caches.run(all), work.issuer.run(all)]);
    const ended = work.lead(signal).finally(() => life.abort());
    const [end] = await Promise.all([ended, watched.finally(() => life.abort())]);
    return end;
  } finally {
    life.abort();
    metrics.setLeader(false);
    await health.close();
  }
}

/** Null once the CRD is there and right, or when `signal` aborts; waits for the API server. */
async function untilCrdIsKnown(
  { connection, log }: OperatorParts,
  signal: AbortSignal,
): Promise<CrdError | null> {
  while (!signal.aborted) {
    try {
      return await checkCrd(connection);
    } catch (error) {
      if (!isKubeError(error, "unavailable", "timeout", "tooManyRequests")) throw error;
      log.warn({ err: error }, "waiting for the API server");
      await pause(CRD_RETRY_MS, signal);
    }
  }
  return null;
}

/** The time for which this process may act. */
interface Term {
  /** Aborts when the Lease is lost or the process shuts down. */
  readonly leading: AbortSignal;
  /** Aborts only in the latter case: then passes under way may end in order. */
  readonly reported: AbortSignal;
  /** Aborts only when the Lease is lost: then nothing may be on its way any more. */
  readonly held: AbortSignal;
  readonly isLeader: () => boolean;
}

class Work {
  readonly caches: Caches;
  readonly issuer: TokenIssuer;
  readonly #parts: OperatorParts;
  readonly #identity: string;
  #controller: Controller | null = null;

  constructor(parts: OperatorParts) {
    const { connection, settings, log } = parts;
    this.#parts = parts;
    this.#identity = `${settings.podName}_${randomUUID()}`;
    this.caches = new Caches({
      connection,
      clock: systemClock,
      random: Math.random,
      watchNamespaces: settings.watchNamespaces,
      onChange: (key) => this.#controller?.add(key),
      hooks: watchHooks(parts),
      onDiscoveryFailure: (error) => warn(log, error, "API discovery failed"),
    });
    this.issuer = new TokenIssuer({
      connection,
      clock: systemClock,
      onChange: () => this.caches.enqueueAll(),
      onFailure: (error) => warn(log, error, "couldn't read the API server's token keys"),
    });
  }

  /** Waits for caches and Lease, then works until `signal` aborts or the Lease is lost. */
  async lead(signal: AbortSignal): Promise<OperatorEnd> {
    const { connection, settings, log } = this.#parts;
    await this.caches.waitForSync(signal);
    if (signal.aborted) return { type: "stopped" };
    log.info({}, "caches are synced");
    if (!settings.leaderElection) {
      const held = new AbortController().signal;
      await this.#work({ leading: signal, reported: signal, held, isLeader: () => true });
      return { type: "stopped" };
    }
    const elector = new LeaseElector({
      connection,
      clock: systemClock,
      random: Math.random,
      lease: { namespace: settings.podNamespace, name: settings.leaseName },
      identity: this.#identity,
      onFailure: (error) => warn(log, error, "couldn't acquire or renew the Lease"),
    });
    const isLeader = (): boolean => elector.isLeader;
    const end = await elector.run(signal, (leading, held) =>
      this.#work({ leading, reported: signal, held, isLeader }),
    );
    return { type: end === "lost" ? "leaseLost" : "stopped" };
  }

  async #work({ leading, reported, held, isLeader }: Term): Promise<void> {
    const { settings, log, metrics, view } = this.#parts;
    const queue = new WorkQueue({ clock: systemClock, random: Math.random });
    await using members = new StoreMembers();
    const over = new AbortController();
    const { kube, ...rest } = this.#passParts(AbortSignal.any([held, over.signal]));
    const mayWrite = (): boolean => !over.signal.aborted && isLeader();
    const passes: ReconcileParts = { ...rest, ...whileLeading({ kube, members }, mayWrite) };
    const controller = new Controller({
      reconcile: (key) => reconcile(passes, key),
      clock: systemClock,
      workers: settings.workers,
      resyncMs: settings.resyncSeconds * 1_000,
      ...{ queue, metrics, log },
    });
    view.queue = queue;
    this.#controller = controller;
    metrics.setLeader(true);
    log.info({ identity: this.#identity }, "acquired the Lease");
    const ended = controller.run(leading);
    this.caches.enqueueAll();
    await Promise.race([ended, this.#overdue(leading, reported)]);
    // Whatever still runs must not write after the Lease was given back, nor be on its way.
    over.abort();
    this.#controller = null;
    view.queue = null;
  }

  /** @param signal ends every request to the API server that a pass has made */
  #passParts(signal: AbortSignal): Omit<ReconcileParts, "members"> {
    const { settings, log } = this.#parts;
    const connection = this.#parts.connection.within(signal);
    const { caches, issuer } = this;
    const instance = this.#identity;
    const events = new EventRecorder({
      ...{ connection, instance },
      clock: systemClock,
      onDropped: ({ metadata: { namespace, name } }, { reason, note }) => {
        log.info({ namespace, name, reason, note }, "Event dropped by the rate limit");
      },
    });
    return {
      kube: createKubePort({ connection, caches, issuer, events, clock: systemClock }),
      clock: systemClock,
      plan,
      operatorClass: settings.operatorClass || `${settings.podNamespace}/${settings.leaseName}`,
      defaults: {
        image: settings.nodeImage,
        operatorNamespace: settings.podNamespace,
        operatorLabels: settings.operatorLabels,
        runbookBaseUrl: settings.runbookBaseUrl,
      },
    };
  }

  /** Resolves when passes under way may not be waited for any longer: at once without the Lease. */
  async #overdue(leading: AbortSignal, reported: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      if (leading.aborted) resolve();
      leading.addEventListener("abort", () => resolve(), { once: true });
    });
    const { settings, log } = this.#parts;
    if (!reported.aborted) return;
    await pause(settings.stopSeconds * 1_000, null);
    log.warn({ seconds: settings.stopSeconds }, "abandoning running reconciliations");
  }
}

function createHealth({ view, metrics }: OperatorParts): HealthServer {
  const synced = () => ({
    name: "synced",
    error: view.caches?.hasSynced === true ? null : "the caches haven't synced yet",
  });
  const contact = () => ({
    name: "contact",
    error: view.caches?.isFresh === true ? null : "a watch has been silent for five minutes",
  });
  const workers = () => {
    const isStuck = (view.queue?.longestMs ?? 0) > STUCK_AFTER_MS;
    return { name: "workers", error: isStuck ? "a reconciliation is stuck" : null };
  };
  return new HealthServer({
    live: () => [workers()],
    ready: () => [synced(), contact()],
    started: () => [synced()],
    metrics: () => metrics.render(),
    metricsType: metrics.contentType,
  });
}

function watchHooks({ metrics, log }: OperatorParts): ReflectorHooks {
  return {
    onListed: (kind, reason, objects) => {
      metrics.noteRelist(kind, reason);
      log.debug({ kind, reason, objects }, "listed");
    },
    onWatch: (kind, isOpen) => metrics.noteWatch(kind, isOpen),
    onFailure: (kind, error, retryMs) => {
      metrics.noteWatchFailure(kind);
      if (retryMs > 0) warn(log, error, `restarting the watch of ${kind} in ${retryMs} ms`);
    },
  };
}

function warn(log: Logger, error: KubeError, message: string): void {
  log.warn({ code: error.code, reason: error.message }, message);
}

/** Ends early when `signal` aborts. Does not keep the process alive. */
function pause(ms: number, signal: AbortSignal | null): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve();
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    timer.unref();
    signal?.addEventListener(
      "abort",
      () => {
        clearTimeout(timer);
        resolve();
      },
      { once: true },
    );
  });
}
