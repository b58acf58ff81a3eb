/** The faults of a sharded store: those of one cluster on any shard, and those between shards. */
import type { TestNode } from "../harness/node.test-kit.ts";
import { pause } from "../harness/polling.test-kit.ts";
import type { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import type { LinkState } from "../linearizability/fault-network.test-kit.ts";
import {
  type Fault,
  type PlainSite,
  plainFaults,
  type Scene,
} from "../linearizability/faults.test-kit.ts";

/** What a fault in a sharded store acts on: the store, and the shard (`cluster`) that it hits. */
export type ShardSite = PlainSite & { readonly store: ShardedStore };
type ShardScene = Scene<ShardSite>;
type Links = readonly (readonly [from: string, to: string])[];

const HELD: LinkState = { type: "held" };

/** Waits for a random time, sometimes long enough for routers to declare a shard down. */
function lasts({ random }: ShardScene): Promise<void> {
  return pause(random.between(600, 7_000));
}

function outsiders({ site }: ShardScene): readonly TestNode[] {
  return site.store.nodes.filter((node) => !site.cluster.nodes.includes(node));
}

function links(from: readonly TestNode[], to: readonly TestNode[]): Links {
  return from.flatMap((one) => to.map((other) => [one.name, other.name] as const));
}

function between(some: readonly TestNode[], others: readonly TestNode[]): Links {
  return [...links(some, others), ...links(others, some)];
}

async function disturbed(scene: ShardScene, affected: Links, state = HELD): Promise<void> {
  const { network } = scene.site;
  for (const [from, to] of affected) network.set(from, to, state);
  await lasts(scene);
  for (const [from, to] of affected) if (scene.random.chance(0.5)) network.reset(from, to);
  network.heal();
}

async function killed(scene: ShardScene, nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
  await lasts(scene);
  for (const node of nodes) node.start();
}

// Omits the catch-up-by-snapshot fault, which needs steady writes on the affected shard.
const { "catch-up by snapshot": _, ...others } = plainFaults;
export const faultsWithinShard: Readonly<Record<string, Fault<ShardSite>>> = others;

export const faultsBetweenShards: Readonly<Record<string, Fault<ShardSite>>> = {
  "shard down": (scene) => killed(scene, scene.site.cluster.nodes),
  "kill -9 of every leader": async (scene) =>
    killed(scene, await Promise.all(scene.site.store.shards.map((shard) => shard.leader()))),
  "SIGSTOP of a shard": async (scene) => {
    for (const node of scene.site.cluster.nodes) node.pause();
    await lasts(scene);
    for (const node of scene.site.cluster.nodes) node.resume();
  },
  "shard cut off": (scene) => disturbed(scene, between(scene.site.cluster.nodes, outsiders(scene))),
  "shard reaches no other": (scene) =>
    disturbed(scene, links(scene.site.cluster.nodes, outsiders(scene))),
  "partition between two shards": (scene) => {
    const { store, cluster } = scene.site;
    const other = scene.random.pick(store.shards.filter((shard) => shard !== cluster));
    return disturbed(scene, between(cluster.nodes, other.nodes));
  },
  "leader cut off from other shards": async (scene) =>
    disturbed(scene, between([await scene.site.cluster.leader()], outsiders(scene))),
  "slow links between shards": (scene) =>
    disturbed(scene, between(scene.site.cluster.nodes, outsiders(scene)), {
      type: "delayed",
      delayMs: scene.random.between(10, 200),
    }),
};
