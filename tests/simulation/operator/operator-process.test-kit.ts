/**
 * The operator's process in the simulation. Its ports count every write, and can kill it before,
 * during or after one, after which it has no more effects. The cache of each kind can lag
 * independently, as if events were lost until the next list.
 */
import { MutationMemory } from "../../../operator/src/kube/cache/mutation-memory.ts";
import type { KVCluster, OperatorDefaults } from "../../../operator/src/model/index.ts";
import { childKey, hasSharding, plan } from "../../../operator/src/model/index.ts";
import {
  type ClusterKey,
  type KubePort,
  type KubeView,
  type MembersPort,
  type Planner,
  type ReadMode,
  type ReconcileResult,
  reconcile,
  type StoreAccess,
} from "../../../operator/src/reconcile/index.ts";
import { SimKubeError } from "../../../operator/testing/world/error.ts";
import type { Random } from "../../../operator/testing/world/random.ts";
import type { World } from "../../../operator/testing/world/world.ts";

/** When, relative to a write, the operator is killed. "middle": halfway through `addMember`. */
export type Moment = "before" | "middle" | "after";

export interface Kill {
  /** The index, from 0, of the operator's write during which the simulation kills it. */
  readonly write: number;
  readonly moment: Moment;
}

export function randomKill(random: Random): Kill | null {
  return random.chance(0.15)
    ? { write: random.below(4), moment: random.pick(["before", "middle", "after"] as const) }
    : null;
}

export interface ProcessOptions {
  readonly kill?: Kill | null;
  /** The maximum lag of the caches, in observations. */
  readonly lateBy?: number;
  readonly random?: Random;
  readonly plan?: Planner;
  readonly operatorClass?: string;
}

/** All simulated objects at one moment. A lagging cache shows an older snapshot. */
interface Snapshot {
  readonly cluster: KVCluster | null;
  readonly view: Omit<KubeView, "cluster">;
}

export type CacheKind = "clusters" | "children" | "pods" | "claims" | "restores";

const defaults: OperatorDefaults = {
  image: "kv:1",
  operatorNamespace: "kvcluster-system",
  operatorLabels: { "app.kubernetes.io/name": "kvcluster-operator" },
  runbookBaseUrl: "",
};

/** Returns a promise that never settles, because a killed process gets no more responses. */
function never(): Promise<never> {
  return new Promise(() => {});
}

export class OperatorProcess {
  readonly writes: string[] = [];
  readonly #world: World;
  readonly #options: ProcessOptions;
  readonly #history: Snapshot[] = [];
  /** For each object kind, the newest version of the world that the operator's cache has shown. */
  readonly #seen = new Map<string, number>();
  readonly #frozen = new Map<string, Snapshot>();
  #taken = 0;
  readonly #mutations = new MutationMemory();
  readonly #killed = Promise.withResolvers<"killed">();
  isKilled = false;

  constructor(world: World, options: ProcessOptions = {}) {
    this.#world = world;
    this.#options = options;
    this.#remember();
  }

  /** Runs one reconciliation, or as much of it as happens before the process is killed. */
  async pass(): Promise<ReconcileResult | "killed"> {
    this.#remember();
    const parts = {
      kube: this.#kube(),
      members: this.#members(),
      clock: { now: () => this.#world.now + this.#world.clockErrorMs },
      plan: this.#options.plan ?? plan,
      operatorClass: this.#options.operatorClass ?? "kvcluster-system/kvcluster-operator",
      defaults,
    };
    return await Promise.race([this.#killed.promise, reconcile(parts, this.#key)]);
  }

  /** Stops the cache of one kind at the current state, like a watch that silently hangs. */
  freeze(kind: CacheKind): void {
    this.#frozen.set(kind, this.#snapshot());
  }

  get #key(): ClusterKey {
    return { namespace: "test", name: this.#world.name };
  }

  #snapshot(): Snapshot {
    return { cluster: this.#world.findCluster(), view: this.#world.view() };
  }

  #remember(): void {
    this.#history.push(this.#snapshot());
    this.#taken += 1;
    const kept = (this.#options.lateBy ?? 0) + 1;
    while (this.#history.length > kept) this.#history.shift();
  }

  /** Simulates a stale informer cache: returns a state that is up to `lateBy` updates old. */
  #cached(kind: string): Snapshot {
    const frozen = this.#frozen.get(kind);
    if (frozen !== undefined) return frozen;
    const { lateBy = 0, random } = this.#options;
    // Half of the time, the cache has the maximum lag, as if an event had been lost.
    const behind = random === undefined || random.chance(0.5) ? lateBy : random.below(lateBy + 1);
    const at = Math.max(this.#seen.get(kind) ?? 0, this.#taken - 1 - behind);
    this.#seen.set(kind, at);
    const oldest = this.#taken - this.#history.length;
    return this.#history[Math.max(0, at - oldest)] ?? this.#snapshot();
  }

  /** Performs one of the operator's writes, unless the simulation kills the operator first. */
  async #write<T>(what: string, act: () => T, half: () => void = () => {}): Promise<T> {
    if (this.isKilled) return await never();
    const number = this.writes.length;
    this.writes.push(what);
    const { kill } = this.#options;
    const moment = kill?.write === number ? kill.moment : null;
    if (moment === "before") return await this.#die();
    if (moment === "middle") half();
    if (moment === "middle") return await this.#die();
    try {
      return act();
    } finally {
      if (moment === "after") await this.#die();
    }
  }

  #die(): Promise<never> {
    this.isKilled = true;
    this.#killed.resolve("killed");
    return never();
  }

  #kube(): KubePort {
    const world = this.#world;
    const users = world.kvUsers.port();
    return {
      users: {
        list: (key, mode) => users.list(key, mode),
        secret: (user) => users.secret(user),
        execute: async (action) => {
          await this.#write(`${action.type} of a KVUser`, () => undefined);
          await users.execute(action);
        },
      },
      cluster: async (_key, mode = "cached") =>
        mode === "fresh" ? world.findCluster() : this.#cached("clusters").cluster,
      observe: async (cluster, mode = "cached") => ({
        cluster,
        kvUsers: await users.list(cluster.metadata, "cached"),
        ...this.#observe(mode),
        ...this.#observeRelatives(cluster, mode),
      }),
      adminSecret: async () => (world.secrets.has("demo-auth") ? new Uint8Array(32) : null),
      recordEvent: async () => {},
      execute: (cluster, action) =>
        this.#write(`${action.type} ${nameOf(action)}`, () => {
          if (world.findCluster()?.metadata.uid !== cluster.metadata.uid) {
            throw new SimKubeError("notFound", "the owner is gone");
          }
          world.execute(action);
          if (action.type !== "apply") return;
          const stored = world.children.get(childKey(action.object)) ?? action.object;
          this.#mutations.note(cluster.metadata, action.object, stored);
        }),
      writeStatus: (cluster, status) =>
        this.#write("status", () => {
          if (world.writeStatus(cluster, status)) return;
          throw new SimKubeError("conflict", "the object has been modified");
        }),
    };
  }

  /** Returns a KVCluster's parent or shards. */
  #observeRelatives(cluster: KVCluster, mode: ReadMode): Pick<KubeView, "shards" | "parent"> {
    const { sharding } = this.#world;
    if (sharding === null) return {};
    const { parent, shards = [] } =
      mode === "fresh" ? sharding.relativesOf(this.#world) : this.#cached("clusters").view;
    if (!hasSharding(cluster)) return parent === undefined ? { shards: [] } : { parent };
    if (mode === "fresh") return { shards };
    const [children, pods, claims] = ["children", "pods", "claims"].map(
      (kind) => this.#cached(kind).view.shards,
    );
    return {
      shards: shards.map((shard, at) => ({
        ...shard,
        children: children?.[at]?.children ?? [],
        pods: pods?.[at]?.pods ?? [],
        claims: claims?.[at]?.claims ?? [],
      })),
    };
  }

  #observe(mode: ReadMode): Omit<KubeView, "cluster"> {
    const mutations = this.#mutations.of(this.#key);
    if (mode === "fresh") return { ...this.#world.view(), mutations };
    const { secrets, passwords, unmanaged, configMaps, issuer, capabilities, certificates } =
      this.#world.view();
    return {
      ...(certificates === undefined ? {} : { certificates }),
      ...(passwords === undefined ? {} : { passwords }),
      secrets,
      // Report only Secrets as name conflicts here, since foreign claims need an uncached read.
      unmanaged: new Set([...unmanaged].filter((key) => key.startsWith("Secret/"))),
      configMaps,
      issuer,
      capabilities,
      mutations,
      children: this.#cached("children").view.children,
      statefulSet: this.#cached("children").view.statefulSet,
      pods: this.#cached("pods").view.pods,
      rejectedPods: this.#cached("pods").view.rejectedPods,
      claims: this.#cached("claims").view.claims,
      restorePod: this.#cached("pods").view.restorePod,
      restores: this.#cached("restores").view.restores,
      recoveryPods: this.#cached("pods").view.recoveryPods,
    };
  }

  #members(): MembersPort {
    const world = this.#world;
    return {
      queryNodes: async (_cluster, { pods }) => world.nodes.queryNodes(pods, 0),
      execute: (_cluster, action) =>
        this.#write(
          `${action.type} ${nameOf(action)}`,
          () => {
            world.execute(action);
            const { clusterId } = world.store;
            return action.type === "bootstrap" && clusterId !== null
              ? { type: "bootstrapped" as const, clusterId }
              : { type: "done" as const };
          },
          () => {
            if (action.type === "addMember") world.store.addLearner(action.pod);
          },
        ),
      confirmMembers: async (_cluster: unknown, _access: StoreAccess) => {
        if (world.store.leader === null) throw new SimKubeError("unavailable", "no leader");
        return new Set(world.store.members.map(({ name }) => name));
      },
      forget: () => {},
    };
  }
}

function nameOf(action: object): string {
  const { pod, member, claim, name, object } = action as Record<string, unknown>;
  const ofObject = object as { kind: string; metadata: { name: string } } | undefined;
  const kind = ofObject === undefined ? "" : `${ofObject.kind}/${ofObject.metadata.name}`;
  return String(pod ?? member ?? claim ?? name ?? kind);
}
