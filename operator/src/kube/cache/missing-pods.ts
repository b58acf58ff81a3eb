/**
 * Remembers when this process first saw that a pod is missing. The StatefulSet controller drops
 * Events when it has written many, so a rejected pod may have none.
 */

import type { ObjectKey } from "../client/objects.ts";
import type { KubeClock } from "../clock.ts";

export class AbsenceMemory {
  readonly #clock: Pick<KubeClock, "now">;
  /** By cluster, then by pod: at most one for each replica. */
  readonly #byCluster = new Map<string, ReadonlyMap<string, number>>();

  constructor(clock: Pick<KubeClock, "now">) {
    this.#clock = clock;
  }

  /** @returns since when each of the pods that are missing now is, ms since the epoch */
  note(cluster: ObjectKey, missing: readonly string[]): ReadonlyMap<string, number> {
    const now = this.#clock.now();
    const before = this.#byCluster.get(keyOf(cluster));
    const since = new Map(missing.map((pod) => [pod, before?.get(pod) ?? now]));
    if (missing.length === 0) this.forget(cluster);
    else this.#byCluster.set(keyOf(cluster), since);
    return since;
  }

  /** The cluster is gone. */
  forget(cluster: ObjectKey): void {
    this.#byCluster.delete(keyOf(cluster));
  }
}

function keyOf({ namespace, name }: ObjectKey): string {
  return `${namespace}/${name}`;
}
