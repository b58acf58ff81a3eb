/** `kv top`: shows the members and the write rate, and refreshes them until Ctrl-C. */

import type { ShardOptions } from "@kvcluster/client";
import { pause } from "@kvcluster/client/internal";
import type { ClusterStatus, NodeStatus } from "@kvcluster/protocol";
import type { Command } from "commander";
import { actionOf, type Session } from "../session.ts";
import { parseCount, parseDuration } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { withStops } from "./lock.ts";
import { givenShard, isSharded, SHARD_OPTION } from "./shard-choice.ts";

export interface Sample {
  readonly atMs: number;
  /** Total time of the two status requests. */
  readonly latencyMs: number;
  readonly cluster: ClusterStatus;
  readonly node: NodeStatus;
}

const CLEAR = "\u001b[H\u001b[J";

/** Computes the writes per second between two samples. Each write adds one revision. Pure. */
export function rateOf(before: Sample | null, now: Sample): string {
  if (before === null || now.atMs <= before.atMs) return "-";
  // In a sharded store, revisions have gaps, so writes are counted by the commit index.
  const counter = now.cluster.shard === undefined ? "revision" : "commitIndex";
  const writes = now.cluster.node[counter] - before.cluster.node[counter];
  // Never show a negative write rate, as when the later sample comes from a lagging node.
  return String(Math.max(0, Math.round((writes * 1_000) / (now.atMs - before.atMs))));
}

async function takeSample(session: Session, at: ShardOptions): Promise<Sample> {
  return await session.withClient(async (client) => {
    const startedMs = performance.now();
    const cluster = await client.cluster(at);
    const node = await client.status(at);
    const atMs = performance.now();
    return { atMs, latencyMs: atMs - startedMs, cluster, node };
  });
}

async function print(session: Session, before: Sample | null, now: Sample): Promise<void> {
  const { cluster, node, latencyMs } = now;
  const writes = rateOf(before, now);
  const { keys, stateBytes } = node;
  const { shard } = cluster;
  const { revision, commitIndex, term } = cluster.node;
  const leader = cluster.leader?.name ?? null;
  if (session.wantsDocuments) {
    const members = cluster.members.map(({ name, role, healthy }) => ({ name, role, healthy }));
    const writesPerSecond = writes === "-" ? null : Number(writes);
    const stats = { leader, term, revision, keys, stateBytes, writesPerSecond, members };
    return await session.printDocument(shard === undefined ? stats : { shard, ...stats });
  }
  const { formatBytes } = await import("@kvcluster/client/health");
  if (session.isTerminal) await session.printText(CLEAR);
  await session.printFields([
    ...(shard === undefined ? [] : [["shard", String(shard)]]),
    ["leader", leader ?? session.paint("red", "none"), "term", String(term)],
    ["writes/s", writes, "revision", String(revision)],
    ["keys", String(keys), "size", formatBytes(stateBytes)],
    ["response", `${Math.round(latencyMs)} ms`, "time", new Date().toLocaleTimeString("en-GB")],
  ]);
  await session.printLine("");
  const rows = cluster.members.map(({ name, role, healthy, matchIndex }) => [
    name,
    name === leader ? "leader" : role,
    healthy === undefined ? "?" : healthy ? "yes" : session.paint("red", "NO"),
    matchIndex === undefined ? "?" : String(Math.max(0, commitIndex - matchIndex)),
  ]);
  await session.printTable([["NAME", "ROLE", "HEALTHY", "BEHIND"], ...rows]);
}

interface TopFlags {
  readonly interval: string;
  readonly count?: string;
}

async function top(session: Session, _words: readonly string[], flags: TopFlags): Promise<void> {
  const intervalMs = parseDuration(flags.interval, "--interval") * 1_000;
  const { count } = flags;
  const rounds = count === undefined ? Number.POSITIVE_INFINITY : parseCount(count, "--count");
  const at = givenShard(session) ?? ((await session.withClient(isSharded)) ? { shard: 0 } : {});
  await withStops(async ({ interrupt: { signal } }) => {
    let before: Sample | null = null;
    for (let round = 1; !signal.aborted; round += 1) {
      const now = await takeSample(session, at);
      await print(session, before, now);
      if (round >= rounds) return;
      before = now;
      await pause(intervalMs, signal);
    }
  });
}

export function addTopCommand(program: Command, streams: CliStreams): void {
  program
    .command("top")
    .description("show the members and the write rate, until Ctrl-C")
    .option("--interval <time>", "time between updates: 2s, 1m", "2s")
    .option("--count <n>", "stop after n updates")
    .option(...SHARD_OPTION)
    .addHelpText("after", "\nExample:\n  kv top --interval 10s")
    .action(actionOf(streams, top));
}
