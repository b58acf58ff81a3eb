/**
 * Health rules that name why a store is slow. One cause has many symptoms: a node without CPU time
 * also sees slow pings and syncs, and on a slow disk every key looks hot. So the rules run from the
 * processor outward, and each discounts what an earlier one explains.
 */
import {
  type MemberLoad,
  type Resources,
  type StoreLoad,
  type Usage,
  workOf,
} from "@kvcluster/protocol";
import { formatBytes } from "./bytes.ts";
import type { Finding } from "./finding.ts";
import {
  formatRate,
  type LoadSummary,
  longestStage,
  showClient,
  showKey,
  summarizeLoad,
} from "./load.ts";

/** A node's requests are slow if they were delayed in this many of the last ten seconds. */
const DELAYED_SECONDS_MIN = 5;
/** The share of the time without a processor from which a node lacks CPU time. */
const CPU_WAIT = { withDelays: 0.5, always: 0.7, timesRunning: 3, frozenMs: 1200 } as const;
/** A node is saturated if its main thread has work for this share of the time. */
const BUSY_SHARE_MIN = 0.6;
/** etcd's hardware guide asks for syncs within 10 ms at the 99th percentile. */
const SYNC_MS_MAX = 40;
const ROUND_TRIP_MS_MAX = { inZone: 40, betweenZones: 150 } as const;
const WRITE_STALL_SHARE_MAX = 0.2;
/** A shard is slow if requests wait this long for it, and this many times as long as for another. */
const SLOW_SHARD = { ms: 75, factor: 3 } as const;
/** A client is expensive if each of its requests costs as much as this many small ones. */
const EXPENSIVE_WORK_MIN = 20;
/** Such a client is a problem if requests are delayed, or if its own take this long on average. */
const EXPENSIVE_MS = 50;
/** A key is hot from these rates per second, if it also has most of the load or of the conflicts. */
const HOT_KEY = { requests: 20, conflicts: 20, manyConflicts: 100 } as const;
/** The end of a sync or a ping waits for about this many of the event loop's mean delays. */
const LOOP_DELAYS = 3;

/** A member's resources, and what follows from them. */
interface Node extends Resources {
  readonly name: string;
  readonly load: MemberLoad;
  readonly isDelayed: boolean;
  readonly lacksCpu: boolean;
}

function percent(share: number): string {
  return `${Math.min(100, Math.round(100 * share))}%`;
}

function warning(finding: Omit<Finding, "severity">): Finding {
  return { severity: "warning", runbook: "KVClusterSlowWrites", ...finding };
}

function toNodes({ members }: StoreLoad): readonly Node[] {
  const isDelayed = ({ delays }: MemberLoad) => (delays?.seconds ?? 0) >= DELAYED_SECONDS_MIN;
  const waitMax = members.some(isDelayed) ? CPU_WAIT.withDelays : CPU_WAIT.always;
  return members.flatMap((load) => {
    const { name, resources } = load;
    if (resources === undefined) return [];
    const { cpuWaitShare, cpuShare } = resources;
    const lacksCpu =
      resources.frozenMs >= CPU_WAIT.frozenMs ||
      cpuWaitShare >= Math.max(waitMax, CPU_WAIT.timesRunning * cpuShare);
    return [{ ...resources, name, load, isDelayed: isDelayed(load), lacksCpu }];
  });
}

function isSaturated({ cpuShare, cpuWaitShare, lacksCpu }: Node): boolean {
  return !lacksCpu && cpuShare + cpuWaitShare >= BUSY_SHARE_MIN;
}

function findNodeCause(node: Node): Finding | null {
  const { name, syncMs, writeStallShare } = node;
  if (node.lacksCpu) {
    const waits = `waits for a processor ${percent(node.cpuWaitShare)} of the time`;
    return warning({
      message: `${name} doesn't get enough CPU time`,
      impact: `It ${node.cpuWaitShare < CPU_WAIT.withDelays ? "freezes repeatedly" : waits}. Its longest stall took ${node.loopStallMs} ms.`,
      remedy: "Raise or remove its CPU limit, or move it to a less busy machine.",
    });
  }
  if (syncMs !== null && syncMs - LOOP_DELAYS * node.loopDelayMs >= SYNC_MS_MAX) {
    return warning({
      message: `The disk of ${name} is slow`,
      impact: `A log write takes ${formatRate(syncMs)} ms. Requests through this member wait for it.`,
      remedy: "Check what else uses the disk, or move the member to a faster volume.",
      runbook: "KVClusterSlowDisk",
    });
  }
  if (writeStallShare < WRITE_STALL_SHARE_MAX) return null;
  return warning({
    message: `The compactions of ${name} don't keep up`,
    impact:
      `RocksDB holds back writes ${percent(writeStallShare)} of the time, and has ` +
      `${formatBytes(node.compactionDebtBytes)} to rewrite.`,
    remedy: "Write less, or give the member a volume with more throughput.",
  });
}

/** Returns the round trip of a link if it's slow, or null. */
function slowRoundTrip(from: Node, to: Node): number | null {
  if (from.lacksCpu || to.lacksCpu) return null;
  const measured = (a: Node, b: Node) => a.links.find(({ name }) => name === b.name)?.roundTripMs;
  const ms = Math.max(measured(from, to) ?? 0, measured(to, from) ?? 0);
  const msMax = ROUND_TRIP_MS_MAX[from.zone === to.zone ? "inZone" : "betweenZones"];
  return ms - LOOP_DELAYS * (from.loopDelayMs + to.loopDelayMs) >= msMax ? ms : null;
}

/** Blames a member if all slow links of its shard are its own, and otherwise each link. */
function findLinkCauses(shard: readonly Node[]): readonly Finding[] {
  const links = shard.flatMap((from) =>
    shard.flatMap((to) => {
      const ms = from.name < to.name ? slowRoundTrip(from, to) : null;
      return ms === null ? [] : [{ ends: [from.name, to.name], ms }];
    }),
  );
  const finding = (message: string, ms: number): Finding =>
    warning({
      message,
      impact: `A round trip takes ${formatRate(ms)} ms. A follower's requests need one to the leader.`,
      remedy: "Check the network for congestion and packet loss, and any proxy on the peer port.",
    });
  const common = shard.find(({ name }) => links.every(({ ends }) => ends.includes(name)));
  if (links.length > 1 && common !== undefined) {
    const longestMs = Math.max(...links.map(({ ms }) => ms));
    return [finding(`The network link of ${common.name} is slow`, longestMs)];
  }
  return links.map(({ ends, ms }) =>
    finding(`The network link between ${ends.join(" and ")} is slow`, ms),
  );
}

/** Returns how long requests wait for a shard: the median over the nodes that have sent any. */
function waitFor(shard: number, nodes: readonly Node[]): number | undefined {
  const waits = nodes.flatMap(
    ({ load }) => load.delays?.shards.find((one) => one.shard === shard)?.ms ?? [],
  );
  return waits.sort((a, b) => a - b)[(waits.length - 1) >> 1];
}

const slowHomeLink = warning({
  message: "The network link of shard 0 is slow",
  impact:
    "All other shards are slow, although their members are fine. They need shard 0's sequencer.",
  remedy: "Check the network between shard 0's leader and the other shards.",
});

/** Finds what is wrong with the members of each shard, and which shards are slow as a result. */
function findResourceCauses(nodes: readonly Node[]): readonly Finding[] {
  const numbers = nodes.flatMap(({ load }) => [load, ...(load.delays?.shards ?? [])]);
  const shards = [...new Set(numbers.map(({ shard }) => shard))].sort((a, b) => a - b);
  const membersOf = (shard: number) => nodes.filter(({ load }) => load.shard === shard);
  const causesOf = (shard: number) => [
    ...membersOf(shard).flatMap((node) => findNodeCause(node) ?? []),
    ...findLinkCauses(membersOf(shard)),
  ];
  // Shard 0's own members need no link between shards to reach it.
  const waitOf = (shard: number) =>
    (shard === 0 ? waitFor(0, membersOf(0)) : undefined) ?? waitFor(shard, nodes);
  const fastestMs = Math.min(...shards.flatMap((shard) => waitOf(shard) ?? []));
  const slowMs = Math.max(SLOW_SHARD.ms, SLOW_SHARD.factor * fastestMs);
  const needsHome = shards.every(
    (one) => causesOf(one).length === 0 && (one === 0 || (waitOf(one) ?? 0) >= slowMs),
  );
  if (needsHome && shards.length > 2) return [slowHomeLink];
  return shards.flatMap((shard) => {
    const causes = causesOf(shard);
    if (shards.length === 1) return causes;
    const named = causes.map((one) => ({ ...one, message: `Shard ${shard}: ${one.message}` }));
    const ms = waitOf(shard) ?? 0;
    const isOnlyUsed = shards.every((one) => one === shard || waitFor(one, nodes) === undefined);
    const isUnexplained = isOnlyUsed && !nodes.some(isSaturated);
    const standsOut = causes.length > 0 || ms >= slowMs || isUnexplained;
    if (ms < SLOW_SHARD.ms || !standsOut) return named;
    const slow = warning({
      message: `Shard ${shard} is slow`,
      impact: `Requests for its keys wait ${formatRate(ms)} ms${shard === 0 ? ", and the other shards need it, too" : ""}.`,
      remedy:
        causes.length > 0
          ? "Fix the problems of its members."
          : "Check the network between it and the other shards, and its load with kv top.",
    });
    return [slow, ...named];
  });
}

function mostWork<Row extends Usage>(rows: readonly Row[]): Row | undefined {
  return rows.toSorted((a, b) => workOf(b) - workOf(a))[0];
}

function describeUsage({ requests, bytes, rows, rangeMs }: Usage): string {
  const scanned = rows < 1 ? "" : `, and scans ${formatRate(rows)} keys/s`;
  const ranges = rangeMs < 10 ? "" : ", and compares or deletes large ranges";
  return `${formatRate(requests)} requests/s with ${formatBytes(Math.round(bytes))}/s${scanned}${ranges}`;
}

/** Finds a client whose large requests cause much of the work of the strained nodes. */
function findExpensiveClient(
  { clients, prefixes, total }: LoadSummary,
  hasDelays: boolean,
): readonly Finding[] {
  const client = mostWork(
    clients.filter((one) => workOf(one) >= EXPENSIVE_WORK_MIN * Math.max(1, one.requests)),
  );
  if (client === undefined || workOf(client) < workOf(total) / 3) return [];
  const prefix = showKey(mostWork(prefixes.filter((one) => one.subject === client.subject)) ?? {});
  const finding = warning({
    message: `The client ${showClient(client)} sends expensive requests`,
    impact:
      `It sends ${describeUsage(client)}${prefix && `, mostly under ${prefix}`}. That is ` +
      `${percent(workOf(client) / workOf(total))} of the busy members' work.`,
    remedy: `It calls from ${client.address}. Make its requests smaller or rarer, or limit it with a policy.`,
  });
  const isSlow = hasDelays || client.ms >= EXPENSIVE_MS * client.requests;
  return [isSlow ? finding : { ...finding, severity: "advice" }];
}

/** Finds a key on which most writes fail, or that has most of the load of the strained nodes. */
function findHotKey(all: LoadSummary, strained: LoadSummary): readonly Finding[] {
  const contended = all.keys.find(
    ({ conflicts, requests }) => conflicts >= Math.max(HOT_KEY.conflicts, requests / 3),
  );
  const busiest = strained.keys.find(
    (key) => key.requests >= HOT_KEY.requests && workOf(key) > workOf(strained.total) / 2,
  );
  const key = contended ?? busiest;
  if (key === undefined) return [];
  const conflicts = `${formatRate(key.conflicts)} writes/s fail because their condition doesn't hold.`;
  const finding = warning({
    message: `The key ${showKey(key)} is hot`,
    impact: `It gets ${describeUsage(key)}, for example from ${key.subject}.${contended ? ` ${conflicts}` : ""}`,
    remedy:
      "Spread the data over several keys, watch the key instead of polling it, or use a lock.",
    runbook: "KVClusterHotKey",
  });
  // A few standbys that try to take a lock harm nobody.
  const isHarmless = strained.total.requests === 0 && key.conflicts < HOT_KEY.manyConflicts;
  return [isHarmless ? { ...finding, severity: "advice" } : finding];
}

/** Describes delays that no other rule explains. */
function describeDelays(delayed: readonly Node[], nodes: readonly Node[]): Finding {
  const namesOf = (some: readonly Node[]): string => some.map(({ name }) => name).join(", ");
  const saturated = nodes.filter(isSaturated);
  const stage = longestStage(...delayed.flatMap(({ load }) => load.delays?.stages ?? []));
  const [client] = summarizeLoad(delayed.map(({ load }) => load)).clients;
  const isNetwork = stage === "log" && saturated.length === 0;
  const hitShare = Math.min(...delayed.map(({ cacheHitShare }) => cacheHitShare ?? 1));
  const facts = [
    `They spend most of their time in the stage "${stage}".`,
    isNetwork && "No member reports a slow disk, so the link may lack bandwidth.",
    saturated.length > 0 && `The main thread of ${namesOf(saturated)} is saturated.`,
    stage === "execution" && hitShare < 0.5 && `Only ${percent(hitShare)} of the reads are cached.`,
    client && `The busiest client is ${showClient(client)}: it sends ${describeUsage(client)}.`,
  ];
  return warning({
    message: `Requests through ${namesOf(delayed)} are slow${isNetwork ? ", probably because of the leader's network link" : ""}`,
    impact: facts.filter(Boolean).join(" "),
    remedy: "See the slow requests and the busiest clients with kv top.",
  });
}

/** Returns the causes of slowness, the most basic first. */
export function findSlowness(report: StoreLoad): readonly Finding[] {
  const nodes = toNodes(report).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const resources = findResourceCauses(nodes);
  const isStrained = (node: Node) =>
    isSaturated(node) || (node.isDelayed && resources.length === 0);
  const strained = summarizeLoad(nodes.filter(isStrained).map(({ load }) => load));
  const hotKey = findHotKey(summarizeLoad(report.members), strained);
  const delayed = nodes.filter(({ isDelayed }) => isDelayed);
  const causes = [...resources, ...findExpensiveClient(strained, delayed.length > 0), ...hotKey];
  return causes.length > 0 || delayed.length === 0 ? causes : [describeDelays(delayed, nodes)];
}

/** Reports the members that sent no load report. One of version 0.1.0 can't, which is no problem. */
export function findUnmeasured(silent: StoreLoad["silent"]): readonly Finding[] {
  return silent.map(({ name, why }) => {
    const isOld = /unknown query|doesn't serve GET|NOT_FOUND/.test(why);
    return {
      severity: isOld ? "advice" : "unknown",
      message: `The speed of ${name} couldn't be checked`,
      impact: `It sent no report: ${why}.`,
      remedy: isOld ? "Upgrade it." : "If it's running, check its CPU time and its network.",
    };
  });
}
