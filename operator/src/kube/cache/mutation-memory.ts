/**
 * Remembers how mutating webhooks changed the objects that this process applied. This isn't
 * persisted, so a new process applies each of these objects once more.
 */
import { childKey, type KubeObject, type Mutation, mutationOf } from "../../model/index.ts";
import type { ObjectKey } from "../client/objects.ts";

/** Remembers, for each KVCluster, how admission webhooks changed the objects applied for it. */
export class MutationMemory {
  /** The mutations by cluster, then by `KIND/NAME`. At most one entry per child object. */
  readonly #byCluster = new Map<string, ReadonlyMap<string, Mutation>>();

  of(cluster: ObjectKey): ReadonlyMap<string, Mutation> {
    return this.#byCluster.get(keyOf(cluster)) ?? new Map();
  }

  /**
   * Records how webhooks changed an applied object.
   * @param response the API server's version
   */
  note(cluster: ObjectKey, applied: KubeObject, response: KubeObject): void {
    const mutations = new Map(this.of(cluster));
    const mutation = mutationOf(applied, response);
    if (mutation === null) mutations.delete(childKey(applied));
    else mutations.set(childKey(applied), mutation);
    if (mutations.size === 0) this.forget(cluster);
    else this.#byCluster.set(keyOf(cluster), mutations);
  }

  /** Drops the entries of a deleted cluster. */
  forget(cluster: ObjectKey): void {
    this.#byCluster.delete(keyOf(cluster));
  }
}

function keyOf({ namespace, name }: ObjectKey): string {
  return `${namespace}/${name}`;
}
