/**
 * Remembers when the operator first saw that a pod is missing. Events can't provide that time,
 * because Kubernetes drops them when the StatefulSet controller writes many.
 */

import type { ObjectKey } from "../client/objects.ts";
import type { KubeClock } from "../clock.ts";

export class AbsenceMemory {
  readonly #clock: Pick<KubeClock, "now">;
  /** When each pod was first seen missing, by cluster and pod. At most one entry per replica. */
  readonly #byCluster = new Map<string, ReadonlyMap<string, number>>();

  constructor(clock: Pick<KubeClock, "now">) {
    this.#clock = clock;
  }

  /**
   * Records the missing pods.
   * @returns when each was first seen missing, in epoch ms
   */
  note(cluster: ObjectKey, missing: readonly string[]): ReadonlyMap<string, number> {
    const now = this.#clock.now();
    const before = this.#byCluster.get(keyOf(cluster));
    const since = new Map(missing.map((pod) => [pod, before?.get(pod) ?? now]));
    if (missing.length === 0) this.forget(cluster);
    else this.#byCluster.set(keyOf(cluster), since);
    return since;
  }

  /** Drops the entries of a deleted cluster. */
  forget(cluster: ObjectKey): void {
    this.#byCluster.delete(keyOf(cluster));
  }
}

function keyOf({ namespace, name }: ObjectKey): string {
  return `${namespace}/${name}`;
}
