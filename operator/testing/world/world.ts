/**
 * A simulated world: the API server with one KVCluster and its objects, the controllers and
 * kubelets behind it (`kubernetes.ts`), and the store's nodes (`nodes.ts`). Tests of
 * the planner and of the whole operator share it. Time passes only in `tick`, and `execute` checks
 * the rules. A sharded store has one for each shard (`sharded-world.ts`).
 */

import { createHash } from "node:crypto";
import { at, listOf, textOf } from "../../src/kube/client/decode-json.ts";
import { resources } from "../../src/kube/client/resources.ts";
import { saveStatus } from "../../src/model/api/saved-status.ts";
import { canonicalJson } from "../../src/model/desired/stable-hash.ts";
import type {
  Action,
  KubeAction,
  KubeObject,
  KVCluster,
  KVClusterSpec,
  KVClusterStatus,
  ObservedSecret,
} from "../../src/model/index.ts";
import {
  generationOfTemplate,
  REQUEST_ANNOTATION,
  RESTART_ANNOTATION,
  RESTORE_ANNOTATION,
  SHARD_LABEL,
} from "../../src/model/names.ts";
import { hasHibernateAnnotation } from "../../src/model/plan/facts/effective-spec.ts";
import { formatTime } from "../../src/model/time.ts";
import type { KubeView } from "../../src/reconcile/index.ts";
import { makeCluster } from "../model/plan.ts";
import { admitApply, admitOwnerChange } from "./admission.ts";
import { SimCertificates } from "./certificates.ts";
import { SimKubeError } from "./error.ts";
import { admitEviction } from "./eviction.ts";
import { SimKubernetes, type SimPod } from "./kubernetes.ts";
import { SimKVUsers } from "./kv-users.ts";
import { type ShardsReport, SimNodes } from "./nodes.ts";
import { createRandom, type Random } from "./random.ts";
import { SimRecovery } from "./recovery.ts";
import { SimRestore } from "./restore.ts";
import { checkData, Violation } from "./rules.ts";
import { SimStore } from "./store.ts";
import { SimUsers } from "./users.ts";
import {
  observeAnnotations,
  resizeClaim,
  storageClassOf,
  storedQuantity,
  type VolumeGrowth,
} from "./volumes.ts";

type ActionOf<Type> = Extract<KubeAction, { readonly type: Type }>;

const LATE_VIEWS_MAX = 60;
export const STATEFUL_SET = "StatefulSet/demo";

function keyOf({ kind, metadata }: KubeObject): string {
  return `${kind}/${metadata.name}`;
}

function sizeOf(claim: unknown): string {
  return String(at(claim, "spec", "resources", "requests", "storage") ?? "1Gi");
}

/** Connects the simulated worlds of a sharded store, one for each shard. */
export interface Sharding {
  readonly shards: readonly World[];
  tick(): void;
  /** Returns what a shard's KVCluster observes of its parent and of the other shards. */
  relativesOf(shard: World): Pick<KubeView, "children" | "shards" | "parent">;
  isDetached(shard: World): boolean;
  hasKeys(shard: World): boolean;
  report(shard: World, pod: SimPod): ShardsReport;
  /**
   * Executes an operator action that affects several shards.
   * @returns false for any other
   */
  execute(shard: World, action: Action): boolean;
}

export class World {
  readonly name: string;
  /** The simulated world of shard 0, which shares its machines and Secrets. Null in shard 0. */
  readonly parent: World | null;
  sharding: Sharding | null = null;
  /** The pod template revisions in which sharding is turned on for the nodes. */
  readonly shardedRevisions: Set<string> = new Set();
  readonly random: Random;
  readonly kubernetes: SimKubernetes;
  store: SimStore;
  nodes: SimNodes = new SimNodes(this);
  readonly recovery: SimRecovery = new SimRecovery(this);
  readonly users: SimUsers = new SimUsers();
  readonly kvUsers: SimKVUsers = new SimKVUsers();
  readonly certificates: SimCertificates;
  /** Objects that the operator applied, by `KIND/NAME`. */
  readonly children: Map<string, KubeObject> = new Map();
  readonly secrets: Map<string, ObservedSecret>;
  /** Secrets and claims that the operator didn't create but whose names it needs (`KIND/NAME`). */
  readonly unmanaged: Set<string> = new Set();
  readonly log: string[];
  /** Every rule that was broken, even if the operator caught the error. */
  readonly violations: Violation[];
  /** The number of log entries that clients write per tick. */
  writes = 5;
  restartsByUs = 0;
  /** How far the simulated operator's clock is ahead of the true time, in ms. */
  clockErrorMs = 0;
  /** Whether the test has destroyed data on purpose, so losing it isn't the operator's fault. */
  mayLoseData = false;
  volumeGrowth: VolumeGrowth = "done";
  /** If set, the simulated API server rejects every StatefulSet as invalid, with this message. */
  templateError: string | null = null;
  /** The simulated error, such as a quota, that blocks recreating the StatefulSet, or null. */
  replacementError: string | null = null;
  /** Runs when an eviction arrives, before the API server handles it. */
  beforeEviction: (() => void) | null = null;
  /** Simulates a quota or admission policy: returns why an object is rejected, or null. */
  forbid: (object: KubeObject) => string | null = () => null;
  /** Simulates a mutating admission webhook. */
  webhook: (object: KubeObject) => KubeObject = (object) => object;
  readonly restore: SimRestore = new SimRestore(this);
  /** The access annotation of each pod, by name. */
  readonly #accessMarks = new Map<string, string>();
  readonly #history: KubeView[] = [];
  #cluster: KVCluster | null = null;
  #clustersCreated = 0;
  #resourceVersion = 0;

  constructor(seed: number, name = "demo", parent: World | null = null) {
    this.name = name;
    this.parent = parent;
    this.random = parent?.random ?? createRandom(seed);
    this.kubernetes = new SimKubernetes(this.random, name, parent?.kubernetes.nodes);
    this.store = new SimStore(name, parent === null ? "" : name);
    this.certificates = parent?.certificates ?? new SimCertificates();
    this.secrets = parent?.secrets ?? new Map();
    this.log = parent?.log ?? [];
    this.violations = parent?.violations ?? [];
  }

  /** The simulations of all shards of the store, including this one. */
  get shards(): readonly World[] {
    return this.sharding?.shards ?? [this];
  }

  get statefulSetKey(): string {
    return `StatefulSet/${this.name}`;
  }

  countKeys(): number {
    return Number(this.sharding?.hasKeys(this) ?? true);
  }

  reportShards(pod: SimPod): ShardsReport {
    return this.sharding?.report(this, pod) ?? {};
  }

  get now(): number {
    return this.kubernetes.now;
  }

  tick(ms = 5_000): void {
    for (const shard of this.shards) shard.#tick(ms);
    this.sharding?.tick();
  }

  #tick(ms: number): void {
    const isAttached = this.sharding?.isDetached(this) !== true;
    this.kubernetes.tick(ms, (pod) => isAttached && this.nodes.isServing(pod));
    this.store.tick(this.kubernetes.live(), this.writes);
    this.restore.tick();
    this.recovery.tick();
    if (!this.mayLoseData) checkData(this);
    this.remember();
  }

  /** Simulates total data loss by emptying every volume. */
  loseData(): void {
    this.mayLoseData = true;
    for (const claim of this.kubernetes.claims) claim.disk = null;
  }

  /** The KVCluster. Throws if there is none. */
  get cluster(): KVCluster {
    if (this.#cluster === null) throw new SimKubeError("notFound", "there is no KVCluster");
    return this.#cluster;
  }

  findCluster(): KVCluster | null {
    return this.#cluster;
  }

  create(spec: Partial<KVClusterSpec> = {}, given: object = {}): void {
    this.#clustersCreated += 1;
    const cluster = makeCluster(spec);
    const uid = `uid-${this.name}-${this.#clustersCreated}`;
    const firstMs = Date.parse(cluster.metadata.creationTimestamp);
    const creationTimestamp = formatTime(firstMs + 1_000 * (this.#clustersCreated - 1));
    this.#save({ ...cluster, metadata: { ...cluster.metadata, creationTimestamp, ...given, uid } });
  }

  editSpec(changes: Partial<KVClusterSpec>): void {
    this.log.push(`user edits spec: ${JSON.stringify(changes)}`);
    this.replaceSpec({ ...this.cluster.spec, ...changes });
  }

  /** Removes `image` from the spec, as a user would. */
  dropImage(): void {
    const { image: _, ...spec } = this.cluster.spec;
    this.replaceSpec(spec);
  }

  replaceSpec(spec: KVClusterSpec, given: object = {}): void {
    const { metadata } = this.cluster;
    const generation = metadata.generation + 1;
    this.#save({ ...this.cluster, metadata: { ...metadata, ...given, generation }, spec });
  }

  /** Replaces the KVCluster's annotations, which doesn't change its generation. */
  annotate(annotations: Readonly<Record<string, string>> | undefined): void {
    const { annotations: _, ...metadata } = this.cluster.metadata;
    this.#save({ ...this.cluster, metadata: { ...metadata, ...(annotations && { annotations }) } });
  }

  /**
   * Deletes the KVCluster and, as the garbage collector does, everything that it owns.
   * @throws SimKubeError invalid if the chart's admission policy rejects the deletion
   */
  delete(): void {
    const { spec, status } = this.cluster;
    if (spec.storage.retention.whenDeleted === "Retain" && status?.whenDeleted === "Delete") {
      throw new SimKubeError("invalid", "the operator hasn't applied whenDeleted yet");
    }
    for (const shard of this.shards) shard.#deleteOwned();
  }

  /** Deletes only the KVCluster resource, and leaves its Kubernetes objects in place. */
  deleteResource(): void {
    this.#cluster = null;
  }

  #deleteOwned(): void {
    const { kubernetes } = this;
    this.#cluster = null;
    for (const [key, { metadata }] of this.children) {
      if (key === this.statefulSetKey || metadata.ownerReferences !== undefined)
        this.deleteChild(key);
    }
    this.certificates.deleteOwned();
    this.restore.loseOwner("delete");
    for (const pod of kubernetes.pods) kubernetes.deletePod(pod);
    for (const [name, { isOwned }] of this.secrets) if (isOwned) this.secrets.delete(name);
    for (const claim of kubernetes.claims.filter(({ isOwned }) => isOwned)) {
      claim.isDeleting = true;
      this.mayLoseData = true;
    }
  }

  /** Simulates `kubectl delete --cascade=orphan`: all objects stay but lose their owner. */
  orphan(): void {
    this.#cluster = null;
    for (const shard of this.shards) shard.#disown();
  }

  #disown(): void {
    this.restore.loseOwner("orphan");
    for (const [key, child] of this.children) {
      const { ownerReferences: _, ...metadata } = child.metadata;
      this.children.set(key, { ...child, metadata });
    }
    for (const name of [...this.secrets.keys(), ...this.certificates.secrets.keys()]) {
      this.#setOwned({ type: "setOwned", kind: "Secret", name, isOwned: false });
    }
    for (const claim of this.kubernetes.claims) claim.isOwned = false;
  }

  /** Simulates `kubectl rollout restart statefulset/demo`. */
  restartPods(): void {
    const set = structuredClone(this.children.get(this.statefulSetKey));
    if (set === undefined) return;
    const annotations = Object(at(set, "spec", "template", "metadata", "annotations"));
    annotations[RESTART_ANNOTATION] = new Date(this.now).toISOString();
    this.#applyChild(set);
  }

  /** Simulates `kubectl scale statefulset`. The operator's safety rules don't apply to a user. */
  scaleStatefulSet(replicas: number): void {
    const object = this.children.get(this.statefulSetKey);
    const set = this.kubernetes.statefulSet;
    if (object === undefined || set === null) return;
    const metadata = { ...object.metadata, resourceVersion: this.#nextResourceVersion() };
    const spec = { ...Object(at(object, "spec")), replicas };
    this.children.set(this.statefulSetKey, { ...object, metadata, spec });
    this.kubernetes.statefulSet = { ...set, replicas, generation: set.generation + 1 };
  }

  /** Deletes the child `KIND/NAME`. The pods of a StatefulSet are orphaned. */
  deleteChild(key: string): void {
    this.children.delete(key);
    if (key === this.statefulSetKey) this.kubernetes.statefulSet = null;
  }

  /**
   * Writes the status.
   * @returns false if `seen` isn't the KVCluster's latest version
   */
  writeStatus(seen: KVCluster, status: KVClusterStatus): boolean {
    if (seen.metadata.resourceVersion !== this.#cluster?.metadata.resourceVersion) return false;
    const { clusterId } = this.cluster.status ?? {};
    if (clusterId !== undefined && ![status.clusterId, status.recoveredFrom].includes(clusterId)) {
      const violation = new Violation(`status.clusterId ${clusterId} becomes ${status.clusterId}`);
      this.violations.push(violation);
      throw violation;
    }
    this.store.limitSize(seen.spec.replicas);
    this.#save({ ...this.cluster, status });
    return true;
  }

  #save(cluster: KVCluster): void {
    const resourceVersion = this.#nextResourceVersion();
    this.#cluster = { ...cluster, metadata: { ...cluster.metadata, resourceVersion } };
    this.remember();
  }

  #nextResourceVersion(): string {
    this.#resourceVersion += 1;
    return String(this.#resourceVersion);
  }

  /** The current state of everything but the KVCluster. */
  view(): Omit<KubeView, "cluster"> {
    const { kubernetes } = this;
    return {
      children: new Map(this.children),
      // Report no webhook changes here, because the operator keeps track of those itself.
      mutations: new Map(),
      secrets: new Map(this.secrets),
      passwords: new Map(this.users.passwords),
      unmanaged: new Set(this.unmanaged),
      configMaps: new Map(),
      statefulSet: kubernetes.observedStatefulSet(),
      pods: kubernetes.observedPods().map((pod) => {
        const accessMark = this.#accessMarks.get(pod.name);
        return accessMark === undefined ? pod : { ...pod, accessMark };
      }),
      rejectedPods: kubernetes.rejectedPods(),
      claims: kubernetes.observedClaims(this.#cluster),
      restorePod: this.restore.observe(),
      planPod: this.restore.observePlanPod(),
      restores: this.recovery.restores,
      recoveryPods: this.recovery.observePods(),
      issuer: { type: "known", issuers: ["https://issuer"], jwks: '{"keys":[]}' },
      capabilities: { serviceMonitor: true, prometheusRule: true },
      ...(this.#cluster?.spec.tls.mode === "Operator"
        ? { certificates: this.certificates.observe() }
        : {}),
      ...this.sharding?.relativesOf(this),
    };
  }

  observe(): KubeView {
    return { cluster: this.cluster, ...this.view() };
  }

  /** Saves the current state, so that it can later be served as a stale cache. */
  remember(): void {
    if (this.#cluster === null || this.sharding !== null) return;
    this.#history.push(this.observe());
    if (this.#history.length > LATE_VIEWS_MAX) this.#history.shift();
  }

  /** Returns the state as it was `by` changes ago, as a stale cache would. */
  observeLate(by: number): KubeView {
    return this.#history.at(-1 - by) ?? this.#history[0] ?? this.observe();
  }

  /**
   * Executes an action of the operator.
   * @throws Violation, SimKubeError
   */
  execute(action: Action): void {
    const logged = "object" in action ? { ...action, object: keyOf(action.object) } : action;
    this.log.push(`operator: ${JSON.stringify(logged)}`);
    try {
      if (this.sharding?.execute(this, action) !== true) this.#dispatch(action);
    } catch (error) {
      if (error instanceof Violation) this.violations.push(error);
      throw error;
    }
    this.remember();
  }

  #dispatch(action: Action): void {
    switch (action.type) {
      case "apply":
        this.#apply(action.object);
        break;
      case "createSecret":
        this.#createSecret(action);
        break;
      case "promoteFollower":
        this.restore.promote(action.uid, action.plan);
        break;
      case "deleteChild":
        this.#deleteObject(action.object);
        break;
      case "orphanStatefulSet":
        this.#orphanStatefulSet(action.uid);
        break;
      case "setOwned":
        admitOwnerChange(action.kind === "Secret" ? resources.secret : resources.claim);
        this.#setOwned(action);
        break;
      case "deletePod":
        if (this.restore.deletePod(action.uid)) break;
        if (this.recovery.deletePod(action.uid, action.force)) break;
        this.#deletePod(action.uid, action.force);
        break;
      case "writeRestoreStatus":
      case "commitRecovery":
      case "supersedeClaim":
        this.recovery.execute(action);
        break;
      case "evictPod":
        this.evict(action.pod, action.uid);
        break;
      case "deleteClaim":
        this.#deleteClaim(action);
        break;
      case "resizeClaim":
        this.#resizeClaim(action);
        break;
      case "renewCertificates":
        this.certificates.renew(this.cluster, this.now);
        break;
      case "updatePassword":
        this.users.updatePassword(this.cluster, action.user, action.accepted);
        break;
      case "refreshAccess":
        this.#accessMarks.set(action.pod, action.mark);
        break;
      case "writeShard":
      case "deleteShardObject":
      case "rotateKey":
      case "deleteKeys":
        throw new Violation(`no simulation of ${action.type}`);
      default:
        this.nodes.execute(action);
    }
  }

  #deleteObject(object: KubeObject): void {
    if (object.kind === "PersistentVolumeClaim") this.restore.discardClaim();
    else this.deleteChild(keyOf(object));
    if (object.kind !== "StatefulSet") return;
    for (const pod of this.kubernetes.pods) this.kubernetes.deletePod(pod);
  }

  #apply(intent: KubeObject): void {
    const rejection = this.forbid(intent);
    if (rejection !== null) throw new SimKubeError("forbidden", rejection);
    const object = storedQuantity(this.webhook(intent));
    admitApply(object, this.children.get(keyOf(object)));
    if (this.recovery.apply(object)) return;
    if (object.kind === "Pod") this.restore.applyPod(object);
    else if (object.kind === "PersistentVolumeClaim") {
      const { [RESTORE_ANNOTATION]: id = "", [REQUEST_ANNOTATION]: source } =
        object.metadata.annotations ?? {};
      this.kubernetes.createRestoreClaim(sizeOf(object), id, source);
    } else this.#applyChild(object);
  }

  #applyChild(object: KubeObject): void {
    const uid = this.children.get(keyOf(object))?.metadata.uid ?? this.kubernetes.newUid();
    if (object.kind === "StatefulSet") this.#applyStatefulSet(object, uid);
    const metadata = { ...object.metadata, uid, resourceVersion: this.#nextResourceVersion() };
    // Like a real API server, add fields that the comparison with the desired object must ignore.
    this.children.set(keyOf(object), { ...object, metadata, status: { filledIn: true } });
  }

  #applyStatefulSet(object: KubeObject, uid: string): void {
    this.#validateTemplate();
    const replicas = Number(at(object, "spec", "replicas"));
    const isRecovering = this.recovery.restores.some(({ status }) => status?.phase === "Running");
    if (replicas > 0 || !isRecovering) this.#checkReplicas(replicas);
    this.#useClaimTemplate(object, replicas);
    const template = at(object, "spec", "template");
    const image = String(at(listOf(at(template, "spec", "containers"))[0], "image"));
    const revision = createHash("sha256").update(canonicalJson(template)).digest("hex");
    if (at(template, "metadata", "labels", SHARD_LABEL)) this.shardedRevisions.add(revision);
    const claimSize = sizeOf(listOf(at(object, "spec", "volumeClaimTemplates"))[0]);
    const { kubernetes } = this;
    const set = kubernetes.statefulSet ?? {
      uid,
      claimSize,
      storageClass: storageClassOf(object),
      generation: 0,
      observedGeneration: 0,
    };
    const restartedAt = textOf(at(template, "metadata", "annotations", RESTART_ANNOTATION));
    const generation = set.generation + 1;
    kubernetes.statefulSet = { ...set, replicas, image, revision, restartedAt, generation };
  }

  #useClaimTemplate(set: KubeObject, replicas: number): void {
    const { kubernetes } = this;
    const name = at(listOf(at(set, "spec", "volumeClaimTemplates"))[0], "metadata", "name");
    const generation = generationOfTemplate(String(name)) ?? 1;
    const claims = [...kubernetes.claims, ...kubernetes.inactiveClaims];
    const isReplaced = claims.some((one) => one.salvage?.recovered && one.generation > generation);
    if (isReplaced && replicas > 0) throw new Violation("old members start after a recovery");
    if (generation === kubernetes.volumeGeneration) return;
    if (kubernetes.statefulSet !== null) throw new SimKubeError("invalid", "an immutable field");
    kubernetes.useGeneration(generation);
  }

  #validateTemplate(): void {
    if (this.templateError !== null) throw new SimKubeError("invalid", this.templateError);
  }

  #checkReplicas(replicas: number): void {
    const { members } = this.store;
    const current = this.kubernetes.statefulSet?.replicas;
    if (replicas > (current ?? members.length) && this.unmanaged.size > 0) {
      throw new Violation(`a pod starts with ${[...this.unmanaged]} of somebody else`);
    }
    const ordinals = members.map(({ name }) => Number(name.slice(this.name.length + 1)));
    const needed = Math.max(-1, ...ordinals) + 1;
    const isHibernated = this.cluster.spec.replicas === 0 || hasHibernateAnnotation(this.cluster);
    if (replicas < Math.min(needed, current ?? needed) && !isHibernated) {
      throw new Violation(`the StatefulSet gets ${replicas} replicas, ${needed} hold members`);
    }
  }

  #orphanStatefulSet(uid: string): void {
    this.#validateTemplate();
    if (this.replacementError !== null) throw new SimKubeError("forbidden", this.replacementError);
    if (this.kubernetes.statefulSet?.uid === uid) this.deleteChild(this.statefulSetKey);
  }

  #createSecret({ name, contents, isOwned }: ActionOf<"createSecret">): void {
    if (this.secrets.has(name)) return;
    const isUsed = this.kubernetes.claims.some((claim) => !claim.isDeleting && claim.disk);
    const isFree =
      contents === "jwtSecret" ||
      (contents === "peerSecret" && this.cluster.status?.copyOf !== undefined);
    if (isUsed && !isFree) {
      throw new Violation(`Secret ${name} is recreated although nodes have the former one`);
    }
    const keys = { jwtSecret: "jwt-secret", keyRing: "key-ring.json", peerSecret: "peer-secret" };
    const uid = this.kubernetes.newUid();
    this.secrets.set(name, {
      name,
      uid,
      keys: [keys[contents]],
      isOwned,
      isGeneratedHere: true,
      error: null,
    });
  }

  #setOwned({ kind, name, isOwned }: ActionOf<"setOwned">): void {
    if (kind === "Secret") {
      const secret = this.secrets.get(name);
      if (secret !== undefined) this.secrets.set(name, { ...secret, isOwned, lacks: [] });
      if (this.certificates.secrets.has(name)) this.certificates.secrets.set(name, isOwned);
      return;
    }
    const { claims, inactiveClaims } = this.kubernetes;
    const claim = [...claims, ...inactiveClaims].find((one) => one.name === name);
    if (claim === undefined) return;
    claim.isOwned = isOwned;
    if (observeAnnotations(this.cluster, claim).unsaved === undefined) return;
    claim.annotations = { ...claim.annotations, ...saveStatus(this.cluster) };
  }

  /**
   * Evicts a pod if the disruption budget allows it. The budget's status is never stale here.
   * @param uid the operator's precondition; a drain has none
   */
  evict(name: string, uid?: string): void {
    const { kubernetes } = this;
    this.beforeEviction?.();
    const pod = kubernetes.pods.find((one) => one.name === name);
    if (pod === undefined) return;
    if (uid !== undefined && pod.uid !== uid) throw new SimKubeError("conflict", "another pod");
    admitEviction(kubernetes, pod, this.children.get(`PodDisruptionBudget/${this.name}`));
    if (uid === undefined) kubernetes.deletePod(pod);
    else this.#deletePod(uid, false);
  }

  #deletePod(uid: string, force: boolean): void {
    const { kubernetes, nodes } = this;
    const pod = kubernetes.pods.find((one) => one.uid === uid);
    if (pod === undefined) return;
    const isRestart = force ? kubernetes.isNodeUp(pod.nodeName) : pod.deletingUntil === null;
    if (isRestart) nodes.checkRestart(pod);
    if (force) kubernetes.removePod(pod);
    else kubernetes.deletePod(pod);
  }

  #deleteClaim({ uid, member }: ActionOf<"deleteClaim">): void {
    const claim = this.kubernetes.claims.find((one) => one.uid === uid);
    if (claim === undefined) return;
    const isMember = this.store.members.some(
      ({ id, name }) => name === member || id === claim.disk?.nodeId,
    );
    // Fail on any plan that deletes a member's claim, even though the reconciler would reject it.
    if (isMember) throw new Violation(`the claim of member ${member} would be deleted`);
    claim.isDeleting = true;
  }

  #resizeClaim({ claim: name, size }: ActionOf<"resizeClaim">): void {
    const claim = this.kubernetes.claims.find((one) => one.name === name);
    if (claim === undefined) throw new SimKubeError("notFound", name);
    resizeClaim(claim, size, this.volumeGrowth);
  }
}
