/** Tells people what a pass has decided and what failed: Events, and then the resource's status. */
import { canonicalJson, type KVCluster, type KVClusterStatus } from "../model/index.ts";
import type { Attempts } from "./attempts.ts";
import type { Decision } from "./decision.ts";
import { CONFLICT_CODE, codeOf } from "./failure.ts";
import type { ReconcileParts } from "./reconcile.ts";
import { tellFailures, withRejections } from "./report-failures.ts";

export interface StatusWriterParts extends Pick<ReconcileParts, "kube" | "clock"> {
  readonly operatorClass: string;
  readonly decision: Decision;
  readonly attempts: Attempts;
}

export class StatusWriter {
  readonly #parts: StatusWriterParts;
  /** Of the store that this pass has made. */
  #newClusterId: string | undefined;
  /** What this pass has written last, and for which version of the resource. */
  #written: { readonly cluster: KVCluster; readonly status: KVClusterStatus } | null = null;
  /** Events of this pass: the status may be told more than once. */
  readonly #recorded = new Set<string>();

  constructor(parts: StatusWriterParts) {
    this.#parts = parts;
  }

  /** Before anything is changed: of two operators that see a new cluster, one has a conflict. */
  async claim(): Promise<void> {
    const { decision, operatorClass } = this.#parts;
    const { spec, status = {} } = decision.cluster;
    if (spec.operatorClass !== undefined || status.operatorClass !== undefined) return;
    await this.#put({ ...status, operatorClass });
  }

  noteNewStore(clusterId: string): void {
    this.#newClusterId = clusterId;
  }

  /** As it should be now, whether or not it can be written. */
  status(): KVClusterStatus {
    const { decision, attempts, clock, operatorClass } = this.#parts;
    const { metadata, status: live = {} } = decision.cluster;
    const planned = decision.plan?.status;
    // Once known it is never forgotten: it is the proof that the store must not be made again.
    // Only a recovery from that very ID replaces it.
    const kept = live.clusterId === planned?.recoveredFrom ? undefined : live.clusterId;
    const clusterId = kept ?? this.#newClusterId ?? planned?.clusterId;
    const status = {
      ...(planned ?? live),
      operatorClass,
      ...(clusterId === undefined ? {} : { clusterId }),
    };
    const { generation } = metadata;
    const isPlanned = planned !== undefined;
    const told = { live, generation, now: clock.now(), isPlanned };
    return tellFailures(status, attempts.failures, told);
  }

  /**
   * Events first: they say how the status changes. Killed in between, they are told again. If the
   * resource has changed meanwhile, so may have what is to be told. @throws ClusterLost
   */
  async tell(): Promise<void> {
    await this.#recordEvents();
    if (await this.#write()) return;
    await this.#parts.decision.renew();
    await this.#recordEvents();
    if (!(await this.#write())) throw new Error("the resource changes faster than it is told of");
  }

  /** False when the resource has changed since it was read. */
  async #write(): Promise<boolean> {
    const { cluster } = this.#parts.decision;
    const written = this.#written?.cluster === cluster ? this.#written.status : cluster.status;
    const status = this.status();
    if (canonicalJson(status) === canonicalJson(written ?? {})) return true;
    try {
      await this.#put(status);
      return true;
    } catch (error) {
      if (codeOf(error) === CONFLICT_CODE) return false;
      throw error;
    }
  }

  async #put(status: KVClusterStatus): Promise<void> {
    const { kube, decision } = this.#parts;
    const { cluster } = decision;
    await kube.writeStatus(cluster, status);
    this.#written = { cluster, status };
  }

  async #recordEvents(): Promise<void> {
    const { kube, decision, attempts } = this.#parts;
    for (const event of withRejections(decision.events, attempts.failures)) {
      const said = JSON.stringify(event);
      if (this.#recorded.has(said)) continue;
      this.#recorded.add(said);
      await attempts.make(`record the event ${event.reason}`, () =>
        kube.recordEvent(decision.cluster, event),
      );
    }
  }
}
