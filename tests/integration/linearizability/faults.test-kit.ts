/**
 * The faults that the robustness tests inject. Each fault ends by itself and leaves every node
 * running, but the cluster may not have recovered when the next fault begins.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { KVClientError } from "@kvcluster/client";
import type { Random } from "../../simulation/random.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import type { LinkState } from "./fault-network.test-kit.ts";
import type { Site } from "./site.test-kit.ts";

/** The cluster, network and client that faults other than disk faults are injected through. */
export type PlainSite = Pick<Site, "cluster" | "network" | "productClient">;

export interface Scene<Where = PlainSite> {
  readonly site: Where;
  readonly random: Random;
  /** Returns how many writes the test's workload has completed so far. */
  readonly written: () => number;
  /** A fault may compact the store up to this revision. The checker needs the later history. */
  readonly baseRevision: number;
}

export type Fault<Where = Site> = (scene: Scene<Where>) => Promise<void>;

/** The entries that the leader keeps for lagging followers (site.test-kit.ts), plus a margin. */
const ENTRIES_FOR_A_SNAPSHOT = 800;
const LOG_KEPT_MS_MAX = 90_000;
const HELD: LinkState = { type: "held" };

function some({ site, random }: Scene): TestNode {
  return random.pick(site.cluster.nodes);
}

function leaderOf({ site }: Scene): Promise<TestNode> {
  return site.cluster.leader();
}

/** Waits for a random time that is usually long enough for an election. */
function lasts({ random }: Scene): Promise<void> {
  return pause(random.between(600, 2_200));
}

async function killed(scene: Scene, nodes: readonly TestNode[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
  if (nodes.length === 1) await lasts(scene);
  for (const node of nodes) node.start();
}

async function paused(scene: Scene, node: TestNode): Promise<void> {
  node.pause();
  await lasts(scene);
  node.resume();
}

/**
 * Isolates and pauses the leader, then resumes it while it's still isolated. By its own clock no
 * time has passed, so only a quorum check can show that it's no longer the leader.
 */
async function stoppedWhileCutOff(scene: Scene): Promise<void> {
  const { site, written } = scene;
  const leader = await leaderOf(scene);
  const links = [...linksFrom(site, leader), ...linksTo(site, leader)];
  for (const [from, to] of links) site.network.set(from.name, to.name, HELD);
  leader.pause();
  await site.cluster.leader(site.cluster.others(leader));
  const until = written() + 30;
  await eventually("the others write on", () => written() >= until);
  leader.resume();
  await lasts(scene);
  site.network.heal();
}

/** Blocks links between some nodes for a while, and then resets some of the connections. */
async function held(
  scene: Scene,
  links: readonly (readonly [TestNode, TestNode])[],
): Promise<void> {
  const { network } = scene.site;
  for (const [from, to] of links) network.set(from.name, to.name, HELD);
  await lasts(scene);
  for (const [from, to] of links) {
    if (scene.random.chance(0.5)) network.reset(from.name, to.name);
  }
  network.heal();
}

function linksFrom(site: PlainSite, node: TestNode): (readonly [TestNode, TestNode])[] {
  return site.cluster.others(node).map((other) => [node, other] as const);
}

function linksTo(site: PlainSite, node: TestNode): (readonly [TestNode, TestNode])[] {
  return site.cluster.others(node).map((other) => [other, node] as const);
}

function allLinks(site: PlainSite): (readonly [TestNode, TestNode])[] {
  return site.cluster.nodes.flatMap((node) => linksFrom(site, node));
}

async function isolated(scene: Scene, node: TestNode): Promise<void> {
  await held(scene, [...linksFrom(scene.site, node), ...linksTo(scene.site, node)]);
}

/** Isolates a node until it is stale. Its watchers and waiters must fail over and miss nothing. */
async function isolatedUntilStale(scene: Scene): Promise<void> {
  const { site } = scene;
  const node = some(scene);
  for (const [from, to] of [...linksFrom(site, node), ...linksTo(site, node)]) {
    site.network.set(from.name, to.name, { type: "held" });
  }
  const isStale = new AbortController();
  const onStatus = (error: { readonly code: string } | null): void => {
    if (error?.code === "STALENESS_EXCEEDED") isStale.abort();
  };
  const watch = { key: "unused", onStatus, signal: isStale.signal };
  await site.productClient([node.clientAddress]).watch(watch).next();
  site.network.heal();
}

async function delayed(scene: Scene): Promise<void> {
  const { site, random } = scene;
  for (const [from, to] of allLinks(site)) {
    const delayMs = random.between(1, 60);
    site.network.set(from.name, to.name, { type: "delayed", delayMs });
  }
  await lasts(scene);
  site.network.heal();
}

async function cutInFrames(scene: Scene): Promise<void> {
  const { site, random } = scene;
  let cuts = 0;
  await eventually("connections are cut in a frame", async () => {
    const [from, to] = random.pick(allLinks(site));
    cuts += site.network.cutInFrame(from.name, to.name);
    await pause(random.between(20, 150));
    return cuts >= 8;
  });
}

async function isLive(node: TestNode): Promise<boolean> {
  return (await fetch(`${node.clientAddress}/livez`)).ok;
}

async function restarted(scene: Scene): Promise<void> {
  const node = some(scene);
  // A process that the previous fault has just started may not handle signals yet.
  await eventually(`${node.name} serves its probes`, () => isLive(node));
  const { code } = await node.terminate();
  assert.equal(code, 0, `${node.name} ended with ${code} when it was asked to`);
  node.start();
}

async function transferred({ site }: Scene): Promise<void> {
  await tolerate(() => site.cluster.client().admin.transferLeader(null, { timeoutMs: 3_000 }));
}

/** Removes a member, wipes its disk, and adds the node again as a new member. */
async function replaced(scene: Scene, choose: (scene: Scene) => Promise<TestNode>): Promise<void> {
  const { cluster } = scene.site;
  await cluster.isComplete();
  const node = await choose(scene);
  const others = cluster.others(node);
  await cluster.change(
    `remove ${node.name}`,
    async (admin) => {
      await tolerate(() => admin.removeMember(node.name));
      const members = await cluster.client(others).members();
      return members.every(({ name }) => name !== node.name);
    },
    others,
  );
  await lasts(scene);
  await node.kill();
  rmSync(node.dataDir, { recursive: true });
  node.start();
  await cluster.responses(node);
  await cluster.admit(node);
  await cluster.isComplete();
}

/** Keeps a node down until the log is trimmed past it, so that it needs a snapshot. */
async function lagBehindLog(scene: Scene): Promise<void> {
  const { cluster } = scene.site;
  await cluster.isComplete();
  const node = some(scene);
  const lastIndex = await metric(node, "kvcluster_raft_last_index");
  await node.kill();
  const until = scene.written() + ENTRIES_FOR_A_SNAPSHOT;
  await eventually("the others write on", () => scene.written() >= until);
  // Wait until the running nodes trim their logs, so that the stopped node needs a snapshot.
  await eventually(
    "the others' logs begin later",
    async () => {
      const others = cluster.others(node).map((one) => metric(one, "kvcluster_raft_first_index"));
      return (await Promise.all(others)).every((firstIndex) => firstIndex > lastIndex + 1);
    },
    { withinMs: LOG_KEPT_MS_MAX },
  );
  await cluster.start(node);
  const installed = await metric(node, "kvcluster_snapshots_installed_total");
  assert.ok(installed >= 1, `${node.name} caught up without a snapshot`);
}

/** Compacts the history while a node is killed. */
async function compacted(scene: Scene): Promise<void> {
  const { site, baseRevision } = scene;
  const node = some(scene);
  const compacting = tolerate(() => site.cluster.client().compact(baseRevision));
  await pause(scene.random.between(0, 30));
  await killed(scene, [node]);
  await compacting;
}

async function stalled(scene: Scene<Site>): Promise<void> {
  const disk = scene.site.diskOf(some(scene));
  await disk.freeze();
  await lasts(scene);
  await disk.thaw();
}

async function slowed(scene: Scene<Site>): Promise<void> {
  const disk = scene.site.diskOf(some(scene));
  for (let i = scene.random.integer(5, 12); i > 0; i -= 1) {
    await disk.freeze();
    await pause(scene.random.between(20, 200));
    await disk.thaw();
    await pause(scene.random.between(5, 50));
  }
}

/** Runs an admin request, and ignores a rejection or an unknown outcome. */
async function tolerate(task: () => Promise<unknown>): Promise<void> {
  try {
    await task();
  } catch (error) {
    if (!(error instanceof KVClientError)) throw error;
  }
}

/** The faults that can be injected on any machine. */
export const plainFaults: Readonly<Record<string, Fault<PlainSite>>> = {
  "kill -9 of a node": (scene) => killed(scene, [some(scene)]),
  "kill -9 of the leader": async (scene) => killed(scene, [await leaderOf(scene)]),
  "kill -9 of all": (scene) => killed(scene, scene.site.cluster.nodes),
  "SIGSTOP of a node": (scene) => paused(scene, some(scene)),
  "SIGSTOP of the leader": async (scene) => paused(scene, await leaderOf(scene)),
  "partition of a node": (scene) => isolated(scene, some(scene)),
  "partition of the leader": async (scene) => isolated(scene, await leaderOf(scene)),
  "node cut off until it ends its streams": isolatedUntilStale,
  "leader stopped while cut off": stoppedWhileCutOff,
  "leader is not heard": async (scene) => held(scene, linksFrom(scene.site, await leaderOf(scene))),
  "leader receives nothing": async (scene) =>
    held(scene, linksTo(scene.site, await leaderOf(scene))),
  "one link in one direction": (scene) => held(scene, [scene.random.pick(allLinks(scene.site))]),
  "slow links": delayed,
  "connections cut in a frame": cutInFrames,
  "restart in order": restarted,
  "leadership transfer": transferred,
  "member replaced": (scene) => replaced(scene, async () => some(scene)),
  "leader replaced": (scene) => replaced(scene, leaderOf),
  "catch-up by snapshot": lagBehindLog,
  "history compacted, node killed": compacted,
};

/** The faults that need each node's disk to be a separate file system. */
export const diskFaults: Readonly<Record<string, Fault>> = {
  "power loss of a node": ({ site, random }) => site.losePower([random.pick(site.cluster.nodes)]),
  "power loss of the leader": async (scene) => scene.site.losePower([await leaderOf(scene)]),
  "power loss of all": ({ site }) => site.losePower(site.cluster.nodes),
  "stalled disk": stalled,
  "slow disk": slowed,
};
