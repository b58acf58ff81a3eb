/** The pods that plan and run a restore into the first volume of a simulated world. */
import { at, listOf } from "../../src/kube/client/decode-json.ts";
import {
  INTENT_ANNOTATION,
  type KubeObject,
  type ObservedPlanPod,
  type ObservedRestorePod,
  type PlanOutcome,
  REQUEST_ANNOTATION,
  type RestoreOutcome,
} from "../../src/model/index.ts";
import { paths } from "../../src/model/names.ts";
import { type Scene, Violation } from "./rules.ts";

const RUNS_MS = 10_000;
const RUNNING = { type: "running", problem: null } as const;

interface ToolPod<Outcome> {
  fixed: Omit<ObservedPlanPod, "outcome">;
  readonly args: readonly string[];
  readonly endsAt: number;
  outcome: Outcome;
  plan: string | undefined;
}

interface SimArchive {
  /** The number of shards in the archive. 0 if the archive is empty. */
  shards: number;
  isDemoted: boolean;
  /** Why the archive can't be read. Null if it can. */
  error: string | null;
}

function valueIn(args: readonly string[], flag: string): string | undefined {
  return args.includes(flag) ? args[args.indexOf(flag) + 1] : undefined;
}

export class SimRestore {
  readonly archive: SimArchive = { shards: 0, isDemoted: false, error: null };
  /** The restore plan or the backup file that produced the data on the volume. */
  restoredWith: string | undefined;
  readonly #world: Scene;
  /** The promotion for which a pod has fenced the primary. It does so before it reports. */
  fence: string | undefined;
  #pod: ToolPod<RestoreOutcome> | null = null;
  #planPod: ToolPod<PlanOutcome> | null = null;

  constructor(world: Scene) {
    this.#world = world;
  }

  applyPod({ metadata: { name, annotations = {} }, spec }: KubeObject): void {
    const { kubernetes } = this.#world;
    const intent = annotations[INTENT_ANNOTATION] ?? null;
    const request = annotations[REQUEST_ANNOTATION] ?? null;
    if ((request === null ? this.#pod : this.#planPod) !== null) return;
    const fixed = { name, uid: kubernetes.newUid(), intent, request, isLeaving: false };
    const args = listOf(at(listOf(at(spec, "containers"))[0], "args")).map(String);
    const plan = valueIn(args, "--plan");
    const pod = { fixed, args, plan, endsAt: kubernetes.now + RUNS_MS, outcome: RUNNING };
    if (request === null) this.#pod = pod;
    else this.#planPod = pod;
  }

  /**
   * Deletes a pod of the restore.
   * @returns false if the UID belongs to another pod
   */
  deletePod(uid: string): boolean {
    if (this.#pod?.fixed.uid === uid) this.#pod = null;
    else if (this.#planPod?.fixed.uid === uid) this.#planPod = null;
    else return false;
    return true;
  }

  /** Simulates the garbage collector after the pods' owner was deleted. */
  loseOwner(how: "delete" | "orphan"): void {
    for (const pod of [this.#pod, this.#planPod]) {
      if (pod === null) continue;
      if (how === "delete") this.deletePod(pod.fixed.uid);
      pod.fixed = { ...pod.fixed, isLeaving: true };
    }
  }

  promote(uid: string, plan: string): void {
    if (this.#pod?.fixed.uid === uid) this.#pod.plan = plan;
  }

  discardClaim(): void {
    const { kubernetes, store } = this.#world;
    const claim = kubernetes.claimAt(0);
    if (claim?.restoreId === undefined || this.#pod !== null || kubernetes.statefulSet !== null)
      throw new Violation("a used claim is deleted");
    // No node has run, so the restored store has never existed.
    Object.assign(store, { clusterId: null, bootstraps: 0, members: [], leader: null });
    claim.isDeleting = true;
  }

  tick(): void {
    const [pod, planPod, { now }] = [this.#pod, this.#planPod, this.#world.kubernetes];
    const promote = valueIn(planPod?.args ?? [], "--promote");
    if (this.archive.error === null && (promote === "forced" || this.archive.isDemoted))
      this.fence ??= promote;
    if (planPod !== null && planPod.outcome.type !== "planned" && now >= planPod.endsAt) {
      planPod.outcome = this.#plan(planPod.args);
    }
    if (pod?.outcome.type !== "running" || now < pod.endsAt) return;
    const source = pod.plan ?? pod.args.find((one) => one.startsWith(`${paths.backup}/`));
    if (!pod.args.includes("--follow") || pod.plan !== undefined) pod.outcome = this.#end(source);
  }

  observe(): ObservedRestorePod | null {
    if (this.#pod === null) return null;
    const { fixed, outcome, endsAt, plan } = this.#pod;
    const isReady = this.#world.kubernetes.now >= endsAt && this.archive.error === null;
    return {
      ...fixed,
      outcome: fixed.isLeaving ? RUNNING : outcome,
      isReady,
      hasPlan: plan !== undefined,
    };
  }

  observePlanPod(): ObservedPlanPod | null {
    if (this.#planPod === null) return null;
    const { fixed, outcome, args } = this.#planPod;
    const isForced = valueIn(args, "--promote") === "forced";
    return { ...fixed, outcome, isForced, acceptsLoss: args.includes("--accept-loss") };
  }

  /** Simulates planning a restore. Every call returns a different plan. */
  #plan(args: readonly string[]): PlanOutcome {
    const { shards, isDemoted, error } = this.archive;
    if (error !== null) return { type: "retrying", why: error };
    if (shards === 0 && args.includes("--allow-empty")) return { type: "planned", result: {} };
    if (shards === 0) return { type: "retrying", why: "ARCHIVE_EMPTY: it has no backup" };
    const begun = args.includes("--follow") && args.includes("--standby") ? this.fence : undefined;
    const promote = valueIn(args, "--promote") ?? begun;
    if (promote === "planned" && !isDemoted) return RUNNING;
    const plan = `${promote ?? valueIn(args, "--to") ?? "latest"} at ${this.#world.kubernetes.now}`;
    const loss = promote === undefined ? {} : { lostSecondsMax: isDemoted ? 0 : 7 };
    return { type: "planned", result: { plan, timeline: "old", shards, ...loss } };
  }

  /** Simulates the restore tool with `--if-blank`, which keeps existing data. */
  #end(plan: string | undefined): RestoreOutcome {
    const { kubernetes, store } = this.#world;
    const claim = kubernetes.claimAt(0);
    if (claim === undefined) return { type: "failed", why: "it has no volume" };
    if (this.archive.error !== null) return { type: "failed", why: this.archive.error };
    if (claim.disk === null) this.restoredWith = plan;
    claim.disk ??= store.bootstrap(`${kubernetes.name}-0`);
    return { type: "restored", clusterId: claim.disk.clusterId, keys: 1, revision: 1 };
  }
}
