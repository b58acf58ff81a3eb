/** `kv top`: shows the members and who causes their load, and refreshes that until Ctrl-C. */

import type { ShardOptions } from "@kvcluster/client";
import {
  findSlowness,
  formatBytes,
  type LoadOrder,
  loadOrders,
  summarizeLoad,
} from "@kvcluster/client/health";
import { pause } from "@kvcluster/client/internal";
import type { ClusterStatus, NodeStatus, StoreLoad } from "@kvcluster/protocol";
import { codeOf, UsageError } from "../exit-codes.ts";
import { loadTables, printable, resourceTable } from "../output/load-tables.ts";
import type { Session } from "../session.ts";
import { parseCount, parseDuration } from "../settings.ts";
import { messageOf } from "./cluster.ts";
import { withStops } from "./lock.ts";
import { givenShard, isSharded } from "./shard-choice.ts";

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

function documentOf(before: Sample | null, now: Sample): object {
  const { shard, leader, node, members } = now.cluster;
  const writes = rateOf(before, now);
  return {
    ...(shard !== undefined && { shard }),
    leader: leader?.name ?? null,
    term: node.term,
    revision: node.revision,
    keys: now.node.keys,
    stateBytes: now.node.stateBytes,
    writesPerSecond: writes === "-" ? null : Number(writes),
    members: members.map(({ name, role, healthy }) => ({ name, role, healthy })),
  };
}

async function printMembers(session: Session, before: Sample | null, now: Sample): Promise<void> {
  const { cluster, node, latencyMs } = now;
  const writes = rateOf(before, now);
  const { keys, stateBytes } = node;
  const { shard } = cluster;
  const { revision, commitIndex, term } = cluster.node;
  const leader = cluster.leader?.name ?? null;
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

/** What one refresh shows. The samples are null for a tenant, which may not see the members. */
interface Screen {
  readonly before: Sample | null;
  readonly now: Sample | null;
  readonly report: StoreLoad;
  readonly by: LoadOrder;
  readonly limit: number;
}

async function print(session: Session, { before, now, report, by, limit }: Screen): Promise<void> {
  const load = { ...summarizeLoad(report.members, by), silent: report.silent };
  if (session.wantsDocuments)
    return await session.printDocument({ ...(now && documentOf(before, now)), load });
  if (session.isTerminal) await session.printText(CLEAR);
  if (now !== null) await printMembers(session, before, now);
  // Scripts rely on the output of `-o value`, which has only the members.
  if (session.format === "value") return;
  const tables = loadTables(load).map((rows) => rows.slice(0, 1 + limit));
  for (const table of [resourceTable(report.members), ...tables]) {
    if (table.length === 1) continue;
    await session.printLine("");
    await session.printTable(table);
  }
  // These come last, so that a short terminal shows them.
  const warnings = [
    ...findSlowness(report).map(({ message }) => message),
    ...report.silent.map(({ name, why }) => `The load of ${name} is missing: ${why}`),
  ].map(printable);
  if (warnings.length > 0)
    await session.printLine(session.paint("yellow", `\n${warnings.join("\n")}`));
}

/** Returns the shard whose members to show, or null if the caller isn't an administrator. */
async function chooseShard(session: Session): Promise<ShardOptions | null> {
  try {
    return givenShard(session) ?? ((await session.withClient(isSharded)) ? { shard: 0 } : {});
  } catch (error) {
    if (codeOf(error) === "FORBIDDEN") return null;
    throw error;
  }
}

interface TopFlags {
  readonly interval: string;
  readonly count?: string;
  readonly by: string;
  readonly limit: string;
}

export async function top(
  session: Session,
  _words: readonly string[],
  flags: TopFlags,
): Promise<void> {
  const intervalMs = parseDuration(flags.interval, "--interval") * 1_000;
  const { count } = flags;
  const rounds = count === undefined ? Number.POSITIVE_INFINITY : parseCount(count, "--count");
  const limit = parseCount(flags.limit, "--limit");
  const by = loadOrders.find((one) => one === flags.by);
  if (by === undefined) throw new UsageError(`--by must be one of ${loadOrders.join(", ")}`);
  const at = await chooseShard(session);
  const withoutLoad = (error: unknown): StoreLoad => {
    if (at === null) throw error;
    return { members: [], silent: [{ name: "the store", why: messageOf(error) }] };
  };
  await withStops(async ({ interrupt: { signal } }) => {
    let before: Sample | null = null;
    for (let round = 1; !signal.aborted; round += 1) {
      const now = at && (await takeSample(session, at));
      const report = await session.withClient(({ admin }) => admin.load()).catch(withoutLoad);
      await print(session, { before, now, report, by, limit });
      if (round >= rounds) return;
      before = now;
      await pause(intervalMs, signal);
    }
  });
}
