/**
 * Tracks which of prometheus-operator's kinds the API server serves. It runs API discovery every
 * minute, and watches each kind while it exists.
 */
import type { Capabilities } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { at, type LiveObject, recordsOf } from "../client/decode-json.ts";
import { isKubeError, KubeError } from "../client/kube-error.ts";
import { MONITORING_GROUP_VERSION, type Resource, resources } from "../client/resources.ts";
import { type KubeClock, pause } from "../clock.ts";
import type { CacheReport, ResourceCache } from "./resource-cache.ts";

export interface MonitoringKindsOptions {
  readonly connection: KubeConnection;
  readonly clock: KubeClock;
  readonly createCache: (resource: Resource, onSynced: () => void) => ResourceCache;
  /** A kind has appeared or disappeared, so every cluster has to be reconciled. */
  readonly onChange: () => void;
  readonly onFailure?: (error: KubeError) => void;
}

interface Watched {
  readonly cache: ResourceCache;
  readonly stop: AbortController;
}

const POLL_MS = 60_000;
const OPTIONAL: readonly Resource[] = [resources.serviceMonitor, resources.prometheusRule];

export class MonitoringKinds {
  readonly #options: MonitoringKindsOptions;
  readonly #watched = new Map<Resource, Watched>();
  #isDiscovered = false;

  constructor(options: MonitoringKindsOptions) {
    this.#options = options;
  }

  /** Whether API discovery has succeeded yet. */
  get isDiscovered(): boolean {
    return this.#isDiscovered;
  }

  /**
   * Which monitoring kinds the API server serves. A kind counts only once its cache has synced,
   * because its objects would otherwise look missing and be applied over and over.
   */
  get capabilities(): Capabilities {
    return {
      serviceMonitor: this.#watched.get(resources.serviceMonitor)?.cache.hasSynced ?? false,
      prometheusRule: this.#watched.get(resources.prometheusRule)?.cache.hasSynced ?? false,
    };
  }

  inNamespace(namespace: string): readonly LiveObject[] {
    return [...this.#watched.values()].flatMap(({ cache }) => cache.inNamespace(namespace));
  }

  reports(): readonly CacheReport[] {
    return [...this.#watched.values()].map(({ cache }) => cache.report());
  }

  /** Runs discovery and the watches until `signal` aborts. Rejects if a watch throws (a bug). */
  async run(signal: AbortSignal): Promise<void> {
    const { promise: defect, reject } = Promise.withResolvers<never>();
    await Promise.race([this.#poll(signal, reject), defect]);
  }

  async #poll(signal: AbortSignal, reject: (error: unknown) => void): Promise<void> {
    while (!signal.aborted) {
      const served = await this.#discover(signal);
      for (const kind of OPTIONAL) {
        if (served === null) break;
        if (served.has(kind.kind)) this.#start(kind, signal, reject);
        else this.#stop(kind);
      }
      await pause(this.#options.clock, POLL_MS, signal);
    }
  }

  /** Returns the kinds in the monitoring API group, or null if discovery failed this time. */
  async #discover(signal: AbortSignal): Promise<ReadonlySet<unknown> | null> {
    const path = `/apis/${MONITORING_GROUP_VERSION}`;
    try {
      const response = await this.#options.connection.request({ method: "GET", path, signal });
      this.#isDiscovered = true;
      return new Set(recordsOf(at(response, "resources")).map((one) => one["kind"]));
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      if (isKubeError(error, "notFound")) {
        this.#isDiscovered = true;
        return new Set();
      }
      if (!signal.aborted) this.#options.onFailure?.(error);
      return null;
    }
  }

  #start(kind: Resource, signal: AbortSignal, reject: (error: unknown) => void): void {
    if (this.#watched.has(kind)) return;
    const stop = new AbortController();
    const cache = this.#options.createCache(kind, this.#options.onChange);
    this.#watched.set(kind, { cache, stop });
    cache.run(AbortSignal.any([signal, stop.signal])).catch(reject);
  }

  #stop(kind: Resource): void {
    const watched = this.#watched.get(kind);
    if (watched === undefined) return;
    watched.stop.abort();
    this.#watched.delete(kind);
    this.#options.onChange();
  }
}
