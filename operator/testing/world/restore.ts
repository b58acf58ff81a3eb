/** The pod that restores a backup into the first volume of a simulated world. */
import {
  INTENT_ANNOTATION,
  type KubeObject,
  type ObservedRestorePod,
  type RestoreOutcome,
} from "../../src/model/index.ts";
import type { Scene } from "./rules.ts";

const RUNS_MS = 10_000;

export class SimRestore {
  readonly #world: Scene;
  #pod: (Omit<ObservedRestorePod, "outcome" | "isLeaving"> & { readonly endsAt: number }) | null =
    null;
  #outcome: RestoreOutcome = { type: "running", problem: null };

  constructor(world: Scene) {
    this.#world = world;
  }

  applyPod({ metadata }: KubeObject): void {
    if (this.#pod !== null) return;
    const intent = metadata.annotations?.[INTENT_ANNOTATION] ?? null;
    const uid = this.#world.kubernetes.newUid();
    this.#pod = { name: metadata.name, uid, intent, endsAt: this.#world.kubernetes.now + RUNS_MS };
    this.#outcome = { type: "running", problem: null };
  }

  /** @returns false when the pod is another */
  deletePod(uid: string): boolean {
    if (this.#pod?.uid !== uid) return false;
    this.#pod = null;
    return true;
  }

  tick(): void {
    if (this.#pod === null || this.#outcome.type !== "running") return;
    if (this.#world.kubernetes.now >= this.#pod.endsAt) this.#outcome = this.#end();
  }

  observe(): ObservedRestorePod | null {
    if (this.#pod === null) return null;
    const { endsAt: _, ...pod } = this.#pod;
    return { ...pod, isLeaving: false, outcome: this.#outcome };
  }

  /** As the program with `--if-blank`: data that is there stays. */
  #end(): RestoreOutcome {
    const { kubernetes, store } = this.#world;
    const claim = kubernetes.claimAt(0);
    if (claim === undefined) return { type: "failed", why: "it has no volume" };
    claim.disk ??= store.bootstrap(`${kubernetes.name}-0`);
    return { type: "restored", clusterId: claim.disk.clusterId, keys: 1, revision: 1 };
  }
}
