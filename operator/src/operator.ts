/**
 * Assembles and runs the operator. Every process watches, and only the holder of the Lease
 * reconciles. This file owns the order of startup and shutdown.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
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
import { type ReconcileOptions, reconcile } from "./reconcile/index.ts";
import { version } from "./version.ts";
import { whileLeading } from "./while-leading.ts";

export interface OperatorOptions {
  readonly settings: OperatorSettings;
  readonly log: Logger;
  /** The connection to the API server. It records its responses in the operator's metrics. */
  readonly connection: KubeConnection;
  readonly metrics: OperatorMetrics;
  readonly view: OperatorView;
}

/** The operator state that metrics and probes read. It's filled in as the parts are created. */
export class OperatorView {
  caches: Caches | null = null;
  /** The work queue. Null unless this process is the leader. */
  queue: WorkQueue | null = null;
}

/** Why the operator stopped, if no exception was thrown. */
export type OperatorEnd =
  | { readonly type: "stopped" }
  /** The Lease was lost, so another process may be reconciling now. */
  | { readonly type: "leaseLost" }
  | { readonly type: "crdRejected"; readonly error: CrdError };

const CRD_RETRY_MS = 2_000;
/** A pass takes seconds. One that takes this long is hung, and the operator must restart. */
const STUCK_AFTER_MS = 600_000;

export function createMetrics(view: OperatorView): OperatorMetrics {
  return new OperatorMetrics(version, {
    queue: () => view.queue,
    watches: () => view.caches?.reports() ?? [],
  });
}

/**
 * Runs the operator until `signal` aborts or it can't continue.
 * @throws if a part has a bug
 */
export async function runOperator(
  options: OperatorOptions,
  signal: AbortSignal,
): Promise<OperatorEnd> {
  const { settings, log, metrics, view } = options;
  const health = createHealth(options);
  const port = await health.listen(settings.httpPort);
  log.info({ port, version, watchNamespaces: settings.watchNamespaces }, "starting the operator");
  const life = new AbortController();
  const all = AbortSignal.any([signal, life.signal]);
  try {
    const error = await untilCrdIsKnown(options, signal);
    if (error !== null) return { type: "crdRejected", error };
    const work = new Work(options);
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

/** Checks the CRD once the API server responds. Returns null if it's valid or `signal` aborts. */
async function untilCrdIsKnown(
  { connection, log }: OperatorOptions,
  signal: AbortSignal,
): Promise<CrdError | null> {
  while (!signal.aborted) {
    try {
      return await checkCrd(connection);
    } catch (error) {
      if (!isKubeError(error, "unavailable", "timeout", "tooManyRequests")) throw error;
      log.warn({ err: error }, "waiting for the API server");
      await sleep(CRD_RETRY_MS, undefined, { signal, ref: false }).catch(() => undefined);
    }
  }
  return null;
}

/** The period during which this process is the leader and may reconcile. */
interface Term {
  /** Aborts when the Lease is lost or the process shuts down. */
  readonly leading: AbortSignal;
  /** Aborts when the process shuts down. Reconciles that are running may still finish. */
  readonly shutdown: AbortSignal;
  /** Aborts only when the Lease is lost. Requests in flight must then be canceled. */
  readonly held: AbortSignal;
  readonly isLeader: () => boolean;
}

class Work {
  readonly caches: Caches;
  readonly issuer: TokenIssuer;
  readonly #options: OperatorOptions;
  readonly #identity: string;
  #controller: Controller | null = null;

  constructor(options: OperatorOptions) {
    const { connection, settings, log } = options;
    this.#options = options;
    this.#identity = `${settings.podName}_${randomUUID()}`;
    this.caches = new Caches({
      connection,
      clock: systemClock,
      random: Math.random,
      watchNamespaces: settings.watchNamespaces,
      onChange: (key) => this.#controller?.add(key),
      hooks: watchHooks(options),
      onDiscoveryFailure: (error) => warn(log, error, "API discovery failed"),
    });
    this.issuer = new TokenIssuer({
      connection,
      clock: systemClock,
      onChange: () => this.caches.enqueueAll(),
      onFailure: (error) => warn(log, error, "couldn't read the API server's token keys"),
    });
  }

  /** Waits for the caches and the Lease, then reconciles until `signal` aborts or it's lost. */
  async lead(signal: AbortSignal): Promise<OperatorEnd> {
    const { connection, settings, log } = this.#options;
    await this.caches.waitForSync(signal);
    if (signal.aborted) return { type: "stopped" };
    log.info({}, "caches are synced");
    if (!settings.leaderElection) {
      const held = new AbortController().signal;
      await this.#work({ leading: signal, shutdown: signal, held, isLeader: () => true });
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
      this.#work({ leading, shutdown: signal, held, isLeader }),
    );
    return { type: end === "lost" ? "leaseLost" : "stopped" };
  }

  async #work({ leading, shutdown, held, isLeader }: Term): Promise<void> {
    const { settings, log, metrics, view } = this.#options;
    const queue = new WorkQueue({ clock: systemClock, random: Math.random });
    await using members = new StoreMembers();
    const over = new AbortController();
    const { kube, ...rest } = this.#passParts(AbortSignal.any([held, over.signal]));
    const mayWrite = (): boolean => !over.signal.aborted && isLeader();
    const passes: ReconcileOptions = { ...rest, ...whileLeading({ kube, members }, mayWrite) };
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
    await Promise.race([ended, this.#overdue(leading, shutdown)]);
    // Cancel running reconciles and their requests, so none writes after the Lease is lost.
    over.abort();
    this.#controller = null;
    view.queue = null;
  }

  /**
   * Creates the dependencies of one reconcile.
   * @param signal cancels its API server requests
   */
  #passParts(signal: AbortSignal): Omit<ReconcileOptions, "members"> {
    const { settings, log } = this.#options;
    const connection = this.#options.connection.within(signal);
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

  /** Resolves when running reconciles must be dropped: at the stop timeout, or on a lost Lease. */
  async #overdue(leading: AbortSignal, shutdown: AbortSignal): Promise<void> {
    if (!leading.aborted) await once(leading, "abort");
    const { settings, log } = this.#options;
    if (!shutdown.aborted) return;
    await sleep(settings.stopSeconds * 1_000, undefined, { ref: false });
    log.warn({ seconds: settings.stopSeconds }, "abandoning running reconciliations");
  }
}

function createHealth({ view, metrics }: OperatorOptions): HealthServer {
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

function watchHooks({ metrics, log }: OperatorOptions): ReflectorHooks {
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
