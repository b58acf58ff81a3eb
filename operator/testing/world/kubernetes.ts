/**
 * Simulates Kubernetes: a StatefulSet (Parallel, OnDelete) with its controller, claims that are
 * bound to a node, a scheduler, and kubelets that die and come back.
 */

import type { KVCluster } from "../../src/model/index.ts";
import { restoreIdOf } from "../../src/model/index.ts";
import { claimName } from "../../src/model/names.ts";
import type {
  ObservedClaim,
  ObservedPod,
  ObservedStatefulSet,
  RejectedPod,
} from "../../src/model/observed.ts";
import type { Random } from "./random.ts";
import type { Live } from "./store.ts";
import type { SimClaim, SimStorageClass } from "./volumes.ts";
import { observeAnnotations } from "./volumes.ts";

export interface SimPod {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  /** The revision of the pod template that the pod was created from. */
  readonly revision: string;
  image: string;
  nodeName: string | null;
  /** Simulation ticks until the pod's process is up. Null if it isn't starting. */
  startsIn: number | null;
  isUp: boolean;
  /** Whether the pod's container was running when the kubelet last reported. */
  isRunning: boolean;
  /** Whether the pod's startup probe had succeeded when the kubelet last reported. */
  isStarted: boolean;
  isReady: boolean;
  /** Readiness as the kubelet last reported it. */
  wasReady: boolean;
  readySince: number;
  /** Whether the Service sends clients to the pod. It follows readiness one tick later. */
  isInService: boolean;
  /** When the node's drain ends, in ms since the epoch. 0 if no drain was requested. */
  drainingUntil: number;
  deletingUntil: number | null;
  problem: string | null;
  /** A failure that was injected after the pod had started. */
  defect?: BadImage;
}

/** The storage class of a claim, which it inherits from its claim template. */

export interface SimStatefulSet {
  uid: string;
  replicas: number;
  image: string;
  /** Hash of the pod template. */
  revision: string;
  readonly claimSize: string;
  readonly storageClass?: SimStorageClass;
  restartedAt?: string | null;
  generation: number;
  observedGeneration: number;
}

/** The ways in which an image or a template edit can fail. The image's name starts with one. */
export type BadImage =
  /** The container is in a crash loop. */
  | "broken"
  /** The pod requests more memory than any Kubernetes node has. */
  | "huge"
  /** The container runs but never responds. */
  | "mute"
  /** A pod defect: the store's container works, but a sidecar container crashes. */
  | "sidecar"
  /** The node works, but a readiness gate keeps its pod from becoming ready. */
  | "gated"
  /** A simulated fault: the node never gets its encryption keys, and waits forever. */
  | "keyless"
  /** The node can't reach its peers. */
  | "isolated"
  /** The node works with its peers, but neither the operator nor clients can reach it. */
  | "hidden";

export function isBad(pod: SimPod, what: BadImage): boolean {
  return pod.image.startsWith(what) || pod.defect === what;
}

const GRACE_MS = 30_000;
/** How long it takes Kubernetes to notice that a node is down. Its pods are evicted later. */
const NOTICED_AFTER_MS = 20_000;
const EVICTED_AFTER_MS = 60_000;

export class SimKubernetes {
  statefulSet: SimStatefulSet | null = null;
  pods: SimPod[] = [];
  /** The claims that the StatefulSet's pods mount. */
  claims: SimClaim[] = [];
  /** Volume claims that the StatefulSet doesn't mount, such as those from before a recovery. */
  inactiveClaims: SimClaim[] = [];
  /** The volume generation of the latest StatefulSet's claim template. */
  volumeGeneration = 1;
  /** When each Kubernetes node went down, by name. Null if it is up. */
  readonly nodes: Map<string, number | null>;
  /** The name of the StatefulSet. */
  readonly name: string;
  /** Pods with this ordinal or a higher one can't be scheduled. */
  unschedulableFrom = 100;
  /** Whether volumes are provisioned. If false, new claims stay unbound. */
  isProvisioning = true;
  now: number = Date.UTC(2026, 0, 1);
  /** Storage classes that provision no volumes. */
  readonly brokenClasses: Set<string> = new Set(["missing"]);
  /** Simulates a quota: the maximum number of pods that can be created. */
  podsMax: number = Number.POSITIVE_INFINITY;
  /** Simulates rate-limited Events, so that none reports why a pod was rejected. */
  areEventsDropped = false;
  readonly #rejectedSince = new Map<number, number>();
  readonly #random: Random;
  #uids = 0;

  constructor(random: Random, name: string, nodes: Map<string, number | null> = new Map()) {
    this.name = name;
    this.nodes = nodes;
    this.#random = random;
    for (let i = 0; i < 6; i++) this.nodes.set(`node-${i}`, null);
  }

  newUid(): string {
    this.#uids += 1;
    return `uid-${this.#uids}`;
  }

  podAt(ordinal: number): SimPod | undefined {
    return this.pods.find((pod) => pod.ordinal === ordinal);
  }

  claimAt(ordinal: number): SimClaim | undefined {
    return this.claims.find((claim) => claim.ordinal === ordinal);
  }

  isNodeUp(name: string | null): boolean {
    return name !== null && this.nodes.get(name) === null;
  }

  /** Returns the running node processes, with their disks. */
  live(): readonly Live[] {
    return this.pods
      .filter(({ isUp, nodeName }) => isUp && this.isNodeUp(nodeName))
      .filter((pod) => !isBad(pod, "keyless") && !isBad(pod, "isolated"))
      .map((pod) => ({ pod: pod.name, disk: this.claimAt(pod.ordinal)?.disk ?? null }));
  }

  /**
   * Advances the simulation by `ms`.
   * @param isReady the result of a node's readiness probe
   */
  tick(ms: number, isReady: (pod: SimPod) => boolean): void {
    this.now += ms;
    this.#control();
    for (const pod of [...this.pods]) this.#runPod(pod, isReady);
    this.inactiveClaims = this.inactiveClaims.filter(({ isDeleting }) => !isDeleting);
    // Only pods that are on a Kubernetes node protect a claim that is being deleted.
    this.claims = this.claims.filter(
      ({ isDeleting, ordinal }) => !isDeleting || (this.podAt(ordinal)?.nodeName ?? null) !== null,
    );
  }

  #control(): void {
    const set = this.statefulSet;
    if (set === null) return;
    set.observedGeneration = set.generation;
    for (const pod of this.pods) {
      if (pod.ordinal >= set.replicas) this.deletePod(pod);
    }
    for (let ordinal = 0; ordinal < set.replicas; ordinal++) {
      const pod = this.podAt(ordinal);
      if (pod !== undefined) {
        if (pod.nodeName === null && this.claimAt(ordinal) === undefined) {
          this.#createClaim(ordinal, set);
        }
        continue;
      }
      // The StatefulSet controller doesn't use a claim that is being deleted.
      if (this.claimAt(ordinal)?.isDeleting === true) continue;
      if (this.claimAt(ordinal) === undefined) this.#createClaim(ordinal, set);
      if (this.pods.length >= this.podsMax) {
        if (!this.#rejectedSince.has(ordinal)) this.#rejectedSince.set(ordinal, this.now);
        continue;
      }
      this.#rejectedSince.delete(ordinal);
      this.#createPod(ordinal, set);
    }
  }

  #createClaim(ordinal: number, { claimSize, storageClass = {} }: SimStatefulSet): void {
    const isLocal = this.#random.chance(0.5);
    this.claims.push({
      ...this.#newClaim(ordinal, claimSize),
      isLocal,
      storageClass,
      wasCreatedBlank: true,
    });
  }

  /** Creates the first pod's volume claim ahead of the StatefulSet, to restore a backup into. */
  createRestoreClaim(size: string, restoreId: string, restoreSource = ""): void {
    const claim = this.#newClaim(0, size);
    this.claims.push({ ...claim, capacity: size, isOwned: true, restoreId, restoreSource });
  }

  createSalvageClaim(
    size: string,
    target: { generation: number; subject: string; storageClass: SimStorageClass },
  ): void {
    const claim = this.#newClaim(0, size, target.generation);
    const salvage = { subject: target.subject, recovered: null };
    const { storageClass } = target;
    const capacity = this.brokenClasses.has(storageClass.storageClassName ?? "") ? null : size;
    this.inactiveClaims.push({ ...claim, capacity, salvage, storageClass });
  }

  useGeneration(generation: number): void {
    const all = [...this.claims, ...this.inactiveClaims];
    this.volumeGeneration = generation;
    this.claims = all.filter((claim) => claim.generation === generation);
    this.inactiveClaims = all.filter((claim) => claim.generation !== generation);
  }

  #newClaim(ordinal: number, requested: string, generation = this.volumeGeneration): SimClaim {
    return {
      name: claimName(this.name, ordinal, generation),
      generation,
      ordinal,
      uid: this.newUid(),
      nodeName: null,
      isLocal: false,
      requested,
      capacity: null,
      isOwned: false,
      disk: null,
      isDeleting: false,
      createdAt: this.now,
    };
  }

  #createPod(ordinal: number, { image, revision }: SimStatefulSet): void {
    this.pods.push({
      name: `${this.name}-${ordinal}`,
      ordinal,
      uid: this.newUid(),
      revision,
      image,
      nodeName: null,
      startsIn: null,
      isUp: false,
      isRunning: false,
      isStarted: false,
      isReady: false,
      wasReady: false,
      readySince: this.now,
      isInService: false,
      drainingUntil: 0,
      deletingUntil: null,
      problem: null,
    });
  }

  #runPod(pod: SimPod, isReady: (pod: SimPod) => boolean): void {
    pod.isInService = pod.isReady && pod.deletingUntil === null;
    if (pod.deletingUntil !== null && (pod.nodeName === null || this.isNodeUp(pod.nodeName))) {
      // Remove a terminating pod after a random delay, as a kubelet takes a moment to stop it.
      if (this.#random.chance(0.6)) this.removePod(pod);
      return;
    }
    if (pod.nodeName === null) this.#schedule(pod);
    const downSince = pod.nodeName === null ? null : (this.nodes.get(pod.nodeName) ?? null);
    if (downSince !== null) {
      this.#missPod(pod, downSince);
      return;
    }
    this.#startPod(pod);
    pod.isStarted = pod.isUp;
    const isCrashing = pod.isUp && isBad(pod, "sidecar");
    if (pod.isUp) pod.problem = isCrashing ? "CrashLoopBackOff: exit code 1 (container log)" : null;
    const areOthersReady = !isCrashing && !isBad(pod, "gated");
    pod.wasReady = pod.isUp && this.now >= pod.drainingUntil && isReady(pod) && areOthersReady;
    this.#setReady(pod, pod.wasReady);
  }

  #schedule(pod: SimPod): void {
    const claim = this.claimAt(pod.ordinal);
    if (claim === undefined || claim.isDeleting) return;
    if (claim.capacity === null && !this.isProvisioning) {
      pod.problem = "Unschedulable: pod has unbound immediate PersistentVolumeClaims";
      return;
    }
    if (isBad(pod, "huge") || pod.ordinal >= this.unschedulableFrom) {
      pod.problem = "Unschedulable: 0/6 nodes are available: 6 Insufficient memory";
      return;
    }
    if (
      claim.capacity === null &&
      this.brokenClasses.has(claim.storageClass?.storageClassName ?? "")
    ) {
      pod.problem = "Unschedulable: pod has unbound immediate PersistentVolumeClaims";
      return;
    }
    const up = [...this.nodes].filter(([, since]) => since === null).map(([name]) => name);
    const able = claim.nodeName === null ? up : up.filter((name) => name === claim.nodeName);
    if (able.length === 0) {
      pod.problem = "Unschedulable: no node has the volume";
      return;
    }
    pod.problem = null;
    pod.nodeName = this.#emptiest(able);
    claim.capacity ??= claim.requested;
    if (claim.isLocal) claim.nodeName = pod.nodeName;
    pod.startsIn = 1 + this.#random.below(3);
  }

  /** Returns the Kubernetes node with the fewest pods, to spread the pods. */
  #emptiest(nodes: readonly string[]): string {
    const podsOn = (name: string): number =>
      this.pods.filter(({ nodeName }) => nodeName === name).length;
    const fewest = Math.min(...nodes.map(podsOn));
    return this.#random.pick(nodes.filter((name) => podsOn(name) === fewest));
  }

  #missPod(pod: SimPod, since: number): void {
    pod.isUp = false;
    pod.startsIn = 1;
    if (this.now - since >= NOTICED_AFTER_MS) this.#setReady(pod, false);
    if (this.now - since >= EVICTED_AFTER_MS) this.deletePod(pod);
  }

  #startPod(pod: SimPod): void {
    if (pod.isUp || pod.nodeName === null) return;
    if (isBad(pod, "broken") || isBad(pod, "mute")) {
      pod.isRunning = true;
      pod.problem = isBad(pod, "broken") ? "CrashLoopBackOff: exit code 1" : null;
      return;
    }
    pod.startsIn = (pod.startsIn ?? 1) - 1;
    if (pod.startsIn > 0) return;
    pod.isUp = true;
    pod.isRunning = true;
  }

  #setReady(pod: SimPod, isReady: boolean): void {
    if (pod.isReady === isReady) return;
    pod.isReady = isReady;
    pod.readySince = this.now;
  }

  deletePod(pod: SimPod): void {
    pod.deletingUntil ??= this.now + GRACE_MS;
  }

  removePod(pod: SimPod): void {
    this.pods = this.pods.filter((one) => one !== pod);
  }

  observedPods(): readonly ObservedPod[] {
    return this.pods
      .map(
        (pod): ObservedPod => ({
          name: pod.name,
          ordinal: pod.ordinal,
          uid: pod.uid,
          revision: pod.revision,
          ip: pod.nodeName === null ? null : `ip-${pod.uid}`,
          nodeName: pod.nodeName,
          phase: pod.isRunning ? "Running" : "Pending",
          isReady: pod.isReady,
          readySince: pod.readySince,
          deletingUntil: pod.deletingUntil,
          isStarted: pod.isStarted,
          isKubeletSilent: pod.wasReady && !pod.isReady,
          problem: pod.problem,
          ...(pod.isStarted && pod.problem !== null ? { isSidecarProblem: true } : {}),
          image: pod.image,
        }),
      )
      .sort((a, b) => a.ordinal - b.ordinal);
  }

  rejectedPods(): readonly RejectedPod[] {
    return [...this.#rejectedSince]
      .filter(([ordinal]) => ordinal < (this.statefulSet?.replicas ?? 0))
      .map(([ordinal, since]) => {
        const name = `${this.name}-${ordinal}`;
        const why = `pods "${name}" is forbidden: exceeded quota: pods, requested: pods=1`;
        return { name, why: this.areEventsDropped ? null : why, since };
      });
  }

  observedClaims(
    cluster: KVCluster | null,
    restoreId: string | null = cluster && restoreIdOf(cluster),
  ): readonly ObservedClaim[] {
    return [...this.claims, ...this.inactiveClaims]
      .map(
        (claim): ObservedClaim => ({
          name: claim.name,
          ordinal: claim.ordinal,
          uid: claim.uid,
          phase: claim.isLost === true ? "Lost" : claim.capacity === null ? "Pending" : "Bound",
          ...(claim.capacity === null ? { isUnprovisioned: true } : {}),
          requested: claim.requested,
          capacity: claim.capacity,
          ...(claim.resize === undefined ? {} : { resize: claim.resize }),
          ...claim.storageClass,
          isDeleting: claim.isDeleting,
          isOwned: claim.isOwned,
          isForRestore: claim.restoreId === restoreId,
          ...(claim.restoreSource ? { restoreSource: claim.restoreSource } : {}),
          generation: claim.generation,
          isSuperseded: claim.isSuperseded === true,
          ...(claim.salvage === undefined ? {} : { salvage: claim.salvage }),
          createdAt: claim.createdAt,
          wasCreatedBlank: claim.wasCreatedBlank === true,
          ...(cluster === null ? {} : observeAnnotations(cluster, claim)),
        }),
      )
      .sort((a, b) => a.ordinal - b.ordinal);
  }

  observedStatefulSet(): ObservedStatefulSet | null {
    const set = this.statefulSet;
    if (set === null) return null;
    const { revision, restartedAt, storageClass, ...observed } = set;
    const updateRevision = set.observedGeneration === set.generation ? revision : null;
    return {
      ...observed,
      volumeGeneration: this.volumeGeneration,
      ...(storageClass?.requestedClass === undefined
        ? {}
        : { requestedClass: storageClass.requestedClass }),
      ...(restartedAt == null ? {} : { restartedAt }),
      updateRevision,
      isDeleting: false,
    };
  }
}
