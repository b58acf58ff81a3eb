/** The pod that restores a backup into the first volume of a simulated world. */
import {
  intentAnnotation,
  type KubeObject,
  type ObservedRestorePod,
  type RestoreOutcome,
} from "../../operator/src/model/index.ts";
import type { World } from "../../operator/testing/model/plan/world.ts";

const RUNS_MS = 10_000;

export class SimRestore {
  readonly #world: World;
  #pod: (Omit<ObservedRestorePod, "outcome" | "isLeaving"> & { readonly endsAt: number }) | null =
    null;
  /** Uid of the claim that was made for it. */
  claim: string | null = null;
  #outcome: RestoreOutcome = { type: "running", problem: null };

  constructor(world: World) {
    this.#world = world;
  }

  /** @returns the claim's uid */
  applyClaim(): string {
    const { kubernetes } = this.#world;
    this.claim = kubernetes.newUid();
    const volume = { nodeName: null, isLocal: false, isBound: true, disk: null };
    const claim = { ordinal: 0, uid: this.claim, isDeleting: false, createdAt: this.#world.now };
    kubernetes.claims.push({ ...claim, ...volume });
    return this.claim;
  }

  applyPod({ metadata }: KubeObject): void {
    if (this.#pod !== null) return;
    const intent = metadata.annotations?.[intentAnnotation] ?? null;
    const uid = this.#world.kubernetes.newUid();
    this.#pod = { name: metadata.name, uid, intent, endsAt: this.#world.now + RUNS_MS };
    this.#outcome = { type: "running", problem: null };
  }

  /** @returns false when the pod is another */
  deletePod(uid: string): boolean {
    if (this.#pod?.uid !== uid) return false;
    this.#pod = null;
    return true;
  }

  observe(): ObservedRestorePod | null {
    if (this.#pod === null) return null;
    const { endsAt, ...pod } = this.#pod;
    if (this.#outcome.type === "running" && this.#world.now >= endsAt) this.#outcome = this.#end();
    return { ...pod, isLeaving: false, outcome: this.#outcome };
  }

  /** As the program with `--if-blank`: data that is there stays. */
  #end(): RestoreOutcome {
    const { kubernetes, store } = this.#world;
    const claim = kubernetes.claimAt(0);
    if (claim === undefined) return { type: "failed", why: "it has no volume" };
    claim.disk ??= store.bootstrap("demo-0");
    return { type: "restored", clusterId: claim.disk.clusterId, keys: 1, revision: 1 };
  }
}
