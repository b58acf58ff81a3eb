/** KVRestores in a simulated world, with the pods and the claim of their recovery. */

import { at, recordsOf } from "../../src/kube/client/decode-json.ts";
import type { KVCluster } from "../../src/model/index.ts";
import {
  generationOfTemplate,
  INTENT_ANNOTATION,
  type KubeAction,
  type KubeObject,
  type KVRestore,
  type ObservedRecoveryPod,
  type RecoveryOutcome,
  SUBJECT_ANNOTATION,
} from "../../src/model/index.ts";
import { SimKubeError } from "./error.ts";
import type { SimKubernetes } from "./kubernetes.ts";
import { Violation } from "./rules.ts";
import type { Disk, SimStore } from "./store.ts";
import type { SimClaim } from "./volumes.ts";
import { storageClassOf } from "./volumes.ts";

type RecoveryAction = Extract<
  KubeAction,
  { readonly type: "writeRestoreStatus" | "commitRecovery" | "supersedeClaim" }
>;

interface SimRecoveryPod extends ObservedRecoveryPod {
  /** The volume claims that the pod reads and writes. Without a target, it only inspects. */
  readonly source: string | null;
  readonly target: string | null;
  readonly readsArchive: boolean;
  readonly endsAt: number;
  outcome: RecoveryOutcome;
}

const RUNS_MS = 10_000;

/** The parts of the simulated environment that a recovery from a lost quorum uses. */
interface World {
  readonly cluster: KVCluster;
  readonly kubernetes: SimKubernetes;
  readonly store: SimStore;
  readonly now: number;
}

export class SimRecovery {
  restores: KVRestore[] = [];
  pods: SimRecoveryPod[] = [];
  commits = 0;
  /** Volume claims whose Raft logs pass inspection, but fail when a recovery replays them. */
  readonly unreplayable: Set<string> = new Set();
  /** Whether the archive is behind or ahead of every member's data, or can't be read. */
  archive: "behind" | "ahead" | "unreadable" = "behind";
  readonly #world: World;
  #versions = 0;

  constructor(world: World) {
    this.#world = world;
  }

  /** The user creates a KVRestore, by default for the current cluster ID. */
  request(name = "recovery", salvage: Partial<KVRestore["spec"]["salvage"]> = {}): void {
    const { cluster, kubernetes } = this.#world;
    const clusterId = cluster.status?.clusterId ?? "";
    this.#save({
      metadata: { ...cluster.metadata, name, uid: kubernetes.newUid(), generation: 1 },
      spec: {
        cluster: kubernetes.name,
        salvage: { clusterId, skipMembers: [], skipArchive: false, abandon: false, ...salvage },
      },
    });
  }

  get(name = "recovery"): KVRestore {
    const restore = this.restores.find(({ metadata }) => metadata.name === name);
    if (restore === undefined) throw new SimKubeError("notFound", `KVRestore ${name}`);
    return restore;
  }

  skip(skipMembers: readonly string[], skipArchive = false): void {
    const { spec, metadata, ...restore } = this.get();
    const salvage = { ...spec.salvage, skipMembers, skipArchive };
    const edited = { ...metadata, generation: metadata.generation + 1 };
    this.#save({ ...restore, metadata: edited, spec: { ...spec, salvage } });
  }

  /** Deletes the KVRestores and, as the garbage collector does, the objects that they own. */
  cancel(): void {
    const { kubernetes } = this.#world;
    this.restores = [];
    kubernetes.inactiveClaims = kubernetes.inactiveClaims.filter(
      ({ salvage }) => salvage?.recovered !== null,
    );
  }

  #save(restore: KVRestore): void {
    this.#versions += 1;
    const metadata = { ...restore.metadata, resourceVersion: String(this.#versions) };
    const saved = { ...restore, metadata };
    const index = this.restores.findIndex((one) => one.metadata.name === metadata.name);
    this.restores = index < 0 ? [...this.restores, saved] : this.restores.with(index, saved);
  }

  /** Applies a quorum recovery's pod or claim. Returns false for any other object. */
  apply(object: KubeObject): boolean {
    const { kind, metadata, spec } = object;
    const { name, annotations = {} } = metadata;
    const subject = annotations[SUBJECT_ANNOTATION];
    if (subject === undefined) return false;
    const { kubernetes, now } = this.#world;
    if (kubernetes.pods.length > 0) throw new Violation(`${name} is created while nodes run`);
    if (kind === "PersistentVolumeClaim") {
      const generation = generationOfTemplate(name.split("-")[0] ?? "") ?? 1;
      const size = String(at(spec, "resources", "requests", "storage"));
      kubernetes.createSalvageClaim(size, {
        generation,
        subject,
        storageClass: storageClassOf(object),
      });
      return true;
    }
    const claimOf = (isSource: boolean): string | null =>
      recordsOf(at(spec, "volumes"))
        .filter((volume) => (volume["name"] === "backup") === isSource)
        .map((volume) => at(volume, "persistentVolumeClaim", "claimName"))
        .find((claim) => typeof claim === "string") ?? null;
    this.pods.push({
      ...{ name, subject, uid: kubernetes.newUid(), isLeaving: false, deletingUntil: null },
      intent: annotations[INTENT_ANNOTATION] ?? null,
      ...{ source: claimOf(true), target: claimOf(false) },
      readsArchive: JSON.stringify(spec).includes('"--archive"'),
      endsAt: now + RUNS_MS,
      outcome: { type: "running", problem: null },
    });
    return true;
  }

  /**
   * Deletes a pod of a recovery.
   * @returns false if it doesn't belong to one
   */
  deletePod(uid: string, force: boolean): boolean {
    const pod = this.pods.find((one) => one.uid === uid);
    if (force || pod?.isLeaving === false) this.pods = this.pods.filter((one) => one !== pod);
    return pod !== undefined;
  }

  /** Simulates losing the machines of the recovery pods, which then stay in Terminating. */
  loseMachines(): void {
    const deletingUntil = this.#world.now + RUNS_MS;
    this.pods = this.pods.map((pod) => ({ ...pod, isLeaving: true, deletingUntil }));
  }

  execute(action: RecoveryAction): void {
    if (action.type === "writeRestoreStatus") {
      const restore = this.get(action.name);
      if (restore.metadata.resourceVersion !== action.resourceVersion) {
        throw new SimKubeError("conflict", "the object has been modified");
      }
      this.#save({ ...restore, status: action.status });
      return;
    }
    const claim = this.#claim(action.claim);
    if (claim?.uid !== action.uid) throw new SimKubeError("conflict", "the claim was deleted");
    if (action.type === "supersedeClaim") {
      Object.assign(claim, { isSuperseded: true, isOwned: false });
      return;
    }
    this.#checkCommit(claim);
    claim.salvage = { subject: claim.salvage?.subject ?? "", recovered: action.recovered };
    this.commits += 1;
  }

  /** Asserts that no node runs when a recovery ends, and that it used the longest readable log. */
  #checkCommit({ disk }: SimClaim): void {
    const { kubernetes, store } = this.#world;
    if (kubernetes.pods.length > 0) throw new Violation("a recovery commits while nodes run");
    if (disk === null) throw new Violation("a recovery commits a blank volume");
    const running = this.restores.filter(({ status }) => status?.phase === "Running");
    if (running.length === 0) throw new Violation("a recovery commits without a KVRestore");
    const skipped = running.flatMap(({ spec }) => spec.salvage.skipMembers);
    const better = kubernetes.claims
      .filter(({ ordinal }) => !skipped.includes(`${kubernetes.name}-${ordinal}`))
      .filter((claim) => claim.disk?.clusterId === store.clusterId && !claim.disk.isCorrupt)
      .find((claim) => (claim.disk?.matchIndex ?? 0) > disk.matchIndex);
    if (better !== undefined) throw new Violation(`the recovery loses entries of ${better.name}`);
    store.continueFrom(disk);
  }

  #claim(name: string | null): SimClaim | undefined {
    const { claims, inactiveClaims } = this.#world.kubernetes;
    return [...claims, ...inactiveClaims].find((claim) => claim.name === name);
  }

  tick(): void {
    const { kubernetes, now } = this.#world;
    for (const pod of this.pods.filter(({ outcome }) => outcome.type === "running")) {
      const source = this.#claim(pod.source);
      const isGone = source === undefined && pod.source !== null;
      if (isGone || (source?.nodeName && !kubernetes.isNodeUp(source.nodeName))) {
        pod.outcome = { type: "running", problem: "Unschedulable: no node has the volume" };
      } else if (this.#claim(pod.target)?.capacity === null) {
        pod.outcome = { type: "running", problem: "Unschedulable: it has an unbound claim" };
      } else if (source === undefined) {
        if (now >= pod.endsAt) pod.outcome = this.#rebuild(pod);
      } else if (now >= pod.endsAt) {
        pod.outcome = pod.target === null ? inspect(source.disk) : this.#salvage(source, pod);
      }
    }
  }

  /** Simulates the tool that copies a surviving member's data to a new volume, if it's empty. */
  #salvage({ name, disk }: SimClaim, pod: SimRecoveryPod): RecoveryOutcome {
    const target = this.#claim(pod.target);
    if (target === undefined || disk === null) return { type: "failed", why: "it has no volume" };
    if (this.unreplayable.has(name)) return { type: "failed", why: "the log is damaged" };
    const archive = pod.readsArchive ? this.archive : "skipped";
    if (archive === "unreadable") return { type: "failed", why: "ARCHIVE_REQUIRED: it is down" };
    target.disk ??= this.#world.store.salvage(disk, target.uid);
    const source = archive === "ahead" ? "Archive" : "Member";
    const newest = { source, reason: `the archive is ${archive}` } as const;
    const found = { keys: 1, revision: 1, newest, lastEntry: `1/${disk.matchIndex}` };
    return { type: "restored", clusterId: target.disk.clusterId, ...found };
  }

  /** Simulates the tool that rebuilds a shard without a survivor: from the archive, or empty. */
  #rebuild({ target: name, readsArchive }: SimRecoveryPod): RecoveryOutcome {
    const { store } = this.#world;
    const target = this.#claim(name);
    if (target === undefined) return { type: "failed", why: "it has no volume" };
    if (!readsArchive && !this.restores.some(({ spec }) => spec.salvage.abandon))
      throw new Violation("a shard is abandoned without a request");
    if (readsArchive && this.archive === "unreadable")
      return { type: "failed", why: "ARCHIVE_REQUIRED: it is down" };
    target.disk ??= store.salvage(store.newDisk(0), target.uid);
    const newest = { source: readsArchive ? "Archive" : "None", reason: "no survivor" } as const;
    return { type: "restored", clusterId: target.disk.clusterId, keys: 0, revision: 1, newest };
  }

  observePods(): readonly ObservedRecoveryPod[] {
    return this.pods.map(
      ({ source: _source, target: _target, endsAt: _endsAt, readsArchive: _reads, ...pod }) => pod,
    );
  }
}

function inspect(disk: Disk | null): RecoveryOutcome {
  const type = "inspected";
  if (disk === null) return { type, contents: { state: "blank" } };
  if (disk.isCorrupt) return { type, contents: { state: "damaged", reason: "it is corrupt" } };
  const { clusterId, matchIndex: lastIndex } = disk;
  return { type, contents: { state: "member", clusterId, lastTerm: 1, lastIndex } };
}
