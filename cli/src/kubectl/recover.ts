/**
 * `kubectl kv recover`: shows what is left of a cluster without a quorum, asks for confirmation,
 * and creates a KVRestore. The operator does the work, so interrupting the command is harmless.
 */
import { setTimeout as pause } from "node:timers/promises";
import {
  type ClusterStatus,
  describeHistories,
  findHistories,
  type ShardsResponse,
} from "@kvcluster/protocol";
import type { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { lostRanges } from "../key-ranges.ts";
import { toYaml } from "../output/yaml.ts";
import { actionOf, createClient, Session } from "../session.ts";
import { parseDuration, type ReachedCluster } from "../settings.ts";
import {
  connectToPods,
  entryPods,
  type FoundCluster,
  findCluster,
  type PluginParts,
} from "./connect.ts";
import { type Kubectl, unlessUnreachable } from "./kubectl.ts";
import { getCluster, getStore, type KVCluster, type Shard } from "./kvcluster.ts";
import { describeChoice, printWholeStore } from "./whole-store.ts";

const POLL_MS = 2_000;
const RESOURCE = "kvrestores.kvcluster.io";

interface RecoverFlags {
  readonly skip?: string;
  readonly skipArchive?: boolean;
  readonly abandon?: boolean;
  readonly consistent?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  /** How long to wait for the recovery, or false for `--no-wait`. */
  readonly wait: string | false;
}

/** Error text that refers the user to the restore instructions in the Available condition. */
const HOW_TO_RESTORE = "The KVCluster's condition Available says how";

/** Whether a shard has lost committed writes, or why that is unknown. */
type Rollback = boolean | { readonly whyUnknown: string };

/** What a member's pod reports. */
export type MemberReport = { readonly name: string; readonly isVoter: boolean } & (
  | {
      readonly state: "intact";
      readonly node: ClusterStatus["node"];
      /** The member's whole response, to compare its history with the others'. */
      readonly view?: ClusterStatus;
      /** Whether the member is in the phase `rolledBack`, so that it doesn't vote. */
      readonly hasStopped?: boolean;
      /** Only the leader of a sharded store's shard is asked for it. */
      readonly rollback?: Rollback;
    }
  /** The member responds, but has no usable data of this cluster. */
  | { readonly state: "lost"; readonly why: string }
  /** The member doesn't respond. Its volume may be intact. */
  | { readonly state: "unknown"; readonly why: string }
);

/** The fields of a KVRestore that are used here. */
interface Restore {
  readonly name: string;
  readonly cluster: string;
  readonly skipMembers: readonly string[];
  readonly skipArchive: boolean;
  readonly abandon: boolean;
  readonly phase: string;
  readonly message: string;
  readonly isStalled: boolean;
  readonly status: Readonly<Record<string, unknown>>;
}

function decodeRestore(document: unknown): Restore {
  const { metadata, spec, status = {} } = Object(document);
  const conditions: readonly unknown[] = status.conditions ?? [];
  const stalled = Object(conditions.find((one) => Object(one).type === "Stalled"));
  return {
    name: String(metadata.name),
    cluster: String(spec.cluster),
    skipMembers: spec.salvage?.skipMembers ?? [],
    skipArchive: spec.salvage?.skipArchive === true,
    abandon: spec.salvage?.abandon === true,
    phase: String(status.phase ?? "Pending"),
    message: String(stalled.message ?? "waiting for the operator"),
    // Ignore the Stalled condition if the operator hasn't yet seen the latest edit of the spec.
    isStalled: stalled.status === "True" && status.observedGeneration === metadata.generation,
    status,
  };
}

function messageOf(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split("\n")[0] ?? "";
}

/** Reads from a leader's report whether its shard is rolled back. */
function rollbackIn(status: ShardsResponse, { shard, clusterId }: KVCluster): Rollback {
  const own = status.shards.find((one) => one.number === shard && one.clusterId === clusterId);
  if (own === undefined) return { whyUnknown: "it isn't in the shard map that its leader knows" };
  if (own.rolledBack === true) return true;
  if (!status.confirmed) return { whyUnknown: "its leader can't reach shard 0" };
  return own.available ? false : { whyUnknown: "its leader reports the shard as unavailable" };
}

async function queryMember(
  { options }: ReachedCluster,
  { cluster, shards }: FoundCluster,
  name: string,
): Promise<MemberReport> {
  const member = { name, isVoter: !cluster.learners.includes(name) };
  const endpoints = [options.endpoints].flat()[cluster.pods.indexOf(name)] ?? "";
  const limits = { ...options.limits, attemptsMax: 2 };
  try {
    await using client = await createClient({ ...options, endpoints, limits });
    const { phase } = await client.status();
    if (phase === "blank" || phase === "corrupt") return { ...member, state: "lost", why: phase };
    const view = await client.cluster();
    const { clusterId, node } = view;
    if (clusterId !== cluster.clusterId)
      return { ...member, state: "lost", why: `has data of cluster ${clusterId}` };
    const report = {
      ...member,
      state: "intact",
      node,
      view,
      hasStopped: phase === "rolledBack",
    } as const;
    // In 0.1.0, a shard that was rolled back doesn't stop, and only its leader knows.
    if (node.role !== "leader" || otherShardsOf(shards, cluster).length === 0) return report;
    const rollback = await client.admin.shards().then(
      (status) => rollbackIn(status, cluster),
      (error) => ({ whyUnknown: `${name} didn't report the shards: ${messageOf(error)}` }),
    );
    return { ...report, rollback };
  } catch (error) {
    return { ...member, state: "unknown", why: messageOf(error) };
  }
}

async function queryMembers(
  found: FoundCluster,
  parts: PluginParts,
): Promise<readonly MemberReport[]> {
  const { cluster } = found;
  const names = cluster.pods.toSorted();
  try {
    const reached = await connectToPods(found, cluster.pods, parts);
    return await Promise.all(names.map((name) => queryMember(reached, found, name)));
  } catch (error) {
    // If no pod is reachable, list all members as unknown. Recovery needs only their volumes.
    const why = messageOf(error);
    const isVoter = (name: string): boolean => !cluster.learners.includes(name);
    return names.map((name) => ({ name, isVoter: isVoter(name), state: "unknown", why }));
  }
}

/** Returns what the shard's leader has found. A deposed leader may respond, too. */
function rollbackOf(members: readonly MemberReport[]): Rollback {
  const found = members.flatMap((one) => (one.state === "intact" ? (one.rollback ?? []) : []));
  if (found.includes(true)) return true;
  return found.find((one) => one !== false) ?? found[0] ?? { whyUnknown: "no leader responds" };
}

function rowOf(member: MemberReport, rollback: Rollback): readonly string[] {
  if (member.state === "intact") {
    const { lastTerm, lastIndex } = member.node;
    const known = rollback === true ? "rolled back" : "intact";
    const data = typeof rollback === "boolean" ? known : "present";
    return [member.name, `${lastTerm}`, `${lastIndex}`, member.hasStopped ? "rolled back" : data];
  }
  const state = member.state === "lost" ? member.why : `no response: ${member.why}`;
  return [member.name, "-", "-", state];
}

interface Surroundings {
  readonly otherShards?: readonly Shard[];
  /** Whether the recovery reads or skips the archive. Omitted if the store has no archive. */
  readonly archive?: "read" | "skipped" | undefined;
  /** Whether the user gives up the shard's keys if nothing is left of them. */
  readonly abandons?: boolean;
  /** Whether the operator asks for a recovery. It may know of a rollback that no member sees. */
  readonly isRequired?: boolean;
}

/**
 * Describes what a recovery would do, for the user who has to confirm it. Pure.
 * @throws Error if there is a quorum without a known rollback, or nothing to recover from
 */
export function describeRecovery(
  members: readonly MemberReport[],
  skipped: readonly string[],
  { otherShards = [], archive, abandons = false, isRequired = false }: Surroundings = {},
): readonly string[] {
  const voters = members.filter(({ isVoter }) => isVoter);
  const intact = members.filter((member) => member.state === "intact");
  const hasStopped = intact.some((member) => member.hasStopped);
  // Skipping the members that serve chooses the history of one that was rolled back.
  const running = intact.filter(
    (one) => !one.hasStopped && !(hasStopped && skipped.includes(one.name)),
  );
  const responding = running.filter(({ isVoter }) => isVoter).length;
  const isSharded = otherShards.length > 0;
  const rollback = isSharded && rollbackOf(members);
  const isRolledBack = rollback === true;
  if (responding > voters.length / 2 && !isRolledBack && !isRequired) {
    if (hasStopped) throw new Error(describeStopped(running));
    const text = `${responding} of ${voters.length} voters respond, ${describeQuorum(rollback)}`;
    throw new Error([text, ...adviceFor(otherShards)].join("\n"));
  }
  const used = members.filter(({ name }) => !skipped.includes(name));
  const unknown = used.filter(({ state }) => state === "unknown").map(({ name }) => name);
  const [best] = used
    .filter((member) => member.state === "intact")
    .sort(({ node: a }, { node: b }) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex);
  if (best === undefined && unknown.length === 0)
    return describeRebuild({ otherShards, archive, abandons });
  const gone = members.filter(({ name, state }) => state === "lost" || skipped.includes(name));
  const others = gone.length > 0 ? gone.map(({ name }) => name).join(", ") : "unreadable members";
  const likely = best === undefined ? "" : ` (so far ${best.name})`;
  const unread = [
    `No response from ${unknown.join(", ")}. If that is temporary, waiting loses nothing.`,
    "The recovery reads their volumes, too, and waits for them unless you use --skip.",
  ];
  const exceptions = {
    read: ", unless they were archived",
    skipped: ", even if they were archived",
  };
  const exception = archive === undefined ? "" : exceptions[archive];
  const nodes = isSharded ? "This shard's nodes" : "All nodes";
  const compacted = isSharded
    ? "The whole store is compacted, on all shards"
    : "Earlier revisions count as compacted";
  return [
    ...(unknown.length > 0 ? unread : []),
    `${nodes} stop, and a new cluster starts from the most advanced log${likely}.`,
    ...describeFork(used),
    ...(archive === "read" ? ["- The archive is used where it's ahead of that log."] : []),
    isRolledBack
      ? `- The shard was rolled back. The writes that it's missing stay lost${exception}.`
      : `- Acknowledged writes that reached only ${others} are lost${exception}.`,
    "- Writes in that log that were never acknowledged take effect.",
    `- ${compacted}, so watchers have to list again.`,
    "- The old volume claims are kept until you delete them.",
    ...adviceFor(otherShards),
  ];
}

function describeStopped(running: readonly MemberReport[]): string {
  const names = running.map(({ name }) => name).join();
  return (
    "the members that weren't rolled back are a quorum. To keep their history, delete the claims " +
    `that the KVCluster's condition Degraded names. To give it up, add --skip ${names}`
  );
}

function describeFork(used: readonly MemberReport[]): readonly string[] {
  const intact = used.filter((member) => member.state === "intact");
  const histories = findHistories(intact.flatMap(({ view }) => view ?? []));
  if (histories !== null)
    return [`- Note that ${describeHistories(histories)}, add --skip ${histories.winners.join()}.`];
  return intact.some(({ hasStopped }) => hasStopped)
    ? ["- That log was rolled back, and lacks writes that were acknowledged."]
    : [];
}

function describeQuorum(rollback: Exclude<Rollback, true>): string {
  if (rollback === false) return "which is a quorum: the operator replaces lost members by itself";
  return (
    `but it's unknown whether the shard was rolled back: ${rollback.whyUnknown}.\n` +
    "Nothing was changed. Check the shards with `kubectl kv shards`, and try again"
  );
}

/**
 * Describes a recovery without a survivor.
 * @throws Error if there is nothing to recover from
 */
function describeRebuild({ otherShards = [], archive, abandons }: Surroundings): readonly string[] {
  if (otherShards.length === 0 || (archive !== "read" && !abandons)) {
    const mayAbandon = otherShards.some(({ shard }) => shard === 0);
    const other = mayAbandon ? ". To give up only this shard's keys, use --abandon" : "";
    throw new Error(
      `no member has data to recover from: restore a backup instead. ${HOW_TO_RESTORE}${other}`,
    );
  }
  return [
    archive === "read"
      ? "No member has data, so this shard is rebuilt from the archive. Later writes are lost."
      : "No member has data, so this shard is replaced with an empty one.",
    "- The other shards keep their keys.",
    "- The whole store is compacted, on all shards, so watchers have to list again.",
    ...adviceFor(otherShards),
  ];
}

/** Names the key ranges that the user would give up, which the other shards are asked for. */
async function describeAbandoned({ found }: Recovery, parts: PluginParts): Promise<string> {
  const { cluster, shards } = found;
  const others = otherShardsOf(shards, cluster);
  if (cluster.shard === 0 || others.length === 0)
    throw new UsageError("--abandon needs a shard other than shard 0, which holds the leases");
  const { options } = await connectToPods(found, entryPods({ ...found, shards: others }), parts);
  await using client = await createClient(options);
  const status = await client.admin.shards();
  // Recovered shards rejoin together, so this one can't wait until the others are back.
  const down = status.shards.flatMap(({ number, available }) =>
    available || number === cluster.shard ? [] : number,
  );
  const ranges = lostRanges(status, [cluster.shard, ...down]);
  // Imported on demand, so that other commands start without it.
  const { describeRange } = await import("@kvcluster/client/health");
  const lines = ranges.map((range) => `  ${describeRange(range)}`);
  const head = "Unless a member or the archive has them, the keys of these ranges are lost:";
  const notes = down.map((one) => `Shard ${one} is down too, so the list includes its ranges.`);
  return lines.length === 0 ? "The shard owns no keys." : [head, ...lines, ...notes].join("\n");
}

/** Returns repair advice for the other shards that have lost their quorum or their data. */
function adviceFor(shards: readonly Shard[]): readonly string[] {
  return shards.flatMap(({ shard, name, namespace, availability }) => {
    if (availability === "DataLost") {
      const lost = `Shard ${shard} (${name}) has lost all its data`;
      return `${lost}: replace it, or restore a backup of the store. ${HOW_TO_RESTORE}`;
    }
    const command = `kubectl kv recover ${name} --namespace=${namespace}`;
    if (availability === "RecoveryRequired")
      return `Shard ${shard} has lost data. Put its volumes back, or run: ${command}`;
    const text = `Shard ${shard} has no quorum. Restore its members, or run: ${command}`;
    return availability === "QuorumLost" ? text : [];
  });
}

/** Returns the other shards of this KVCluster's store, or none if it hasn't joined the store. */
function otherShardsOf(shards: readonly Shard[], { name }: KVCluster): readonly Shard[] {
  const joined = shards.filter(({ isJoined }) => isJoined);
  const others = joined.filter((shard) => shard.name !== name);
  return others.length < joined.length ? others : [];
}

function parseSkipped(text: string | undefined, { name }: KVCluster): readonly string[] {
  const names = text?.split(",") ?? [];
  const wrong = names.find((one) => one.replace(/-\d+$/, "") !== name || one === name);
  if (wrong === undefined) return names;
  throw new UsageError(`--skip takes members such as ${name}-1, got "${wrong}"`);
}

function manifestOf({ cluster, skipped: skipMembers, flags }: Recovery, naming: object): object {
  const { name, namespace, clusterId } = cluster;
  return {
    apiVersion: "kvcluster.io/v1alpha1",
    kind: "KVRestore",
    metadata: { ...naming, namespace },
    spec: {
      cluster: name,
      salvage: {
        clusterId,
        ...(skipMembers.length > 0 ? { skipMembers } : {}),
        ...(flags.skipArchive && { skipArchive: true }),
        ...(flags.abandon && { abandon: true }),
      },
    },
  };
}

async function findUnfinished(kubectl: Kubectl, { name }: KVCluster): Promise<Restore | null> {
  const items: readonly unknown[] = Object(await kubectl.get(RESOURCE)).items;
  const isUnfinished = ({ cluster, phase }: Restore): boolean =>
    cluster === name && (phase === "Pending" || phase === "Running");
  return items.map(decodeRestore).find(isUnfinished) ?? null;
}

/** Asks the user to confirm the recovery. Without a terminal, it requires `--yes`. */
async function confirm(session: Session, flags: RecoverFlags, question: string): Promise<void> {
  if (flags.yes === true) return;
  if (session.streams.stdin.isTTY !== true) {
    throw new UsageError("nothing was changed: without a terminal, confirm with --yes");
  }
  await session.confirm(question);
}

interface Recovery {
  readonly session: Session;
  readonly kubectl: Kubectl;
  readonly cluster: KVCluster;
  readonly found: FoundCluster;
  readonly flags: RecoverFlags;
  readonly skipped: readonly string[];
}

/**
 * Starts a recovery.
 * @returns the name of the new KVRestore, or null after a dry run
 */
async function start(recovery: Recovery, parts: PluginParts): Promise<string | null> {
  const { session, kubectl, cluster, found, flags, skipped } = recovery;
  const { name, namespace, clusterId } = cluster;
  if (clusterId === null) throw new Error(`${name} has no store yet, so nothing can be recovered`);
  const members = cluster.copyOf === undefined ? await queryMembers(found, parts) : [];
  // Notes go to standard error, because standard output is for the manifest or the result.
  const notes = new Session({ ...session.streams, stdout: session.streams.stderr }, {});
  const otherShards = otherShardsOf(found.shards, cluster);
  const rows = members.map((one) => rowOf(one, otherShards.length > 0 && rollbackOf(members)));
  if (rows.length > 0)
    await notes.printTable([["MEMBER", "LAST TERM", "LAST INDEX", "DATA"], ...rows]);
  const use = flags.skipArchive === true ? "skipped" : "read";
  const lines =
    cluster.copyOf !== undefined
      ? [`This copy of the store in namespace ${cluster.copyOf} becomes a store of its own.`]
      : describeRecovery(members, skipped, {
          isRequired: cluster.availability === "RecoveryRequired",
          otherShards,
          archive: cluster.hasArchive ? use : undefined,
          abandons: flags.abandon === true,
        });
  await session.note(`\n${lines.join("\n")}\n`);
  if (otherShards.length > 0) await session.note(describeChoice(cluster));
  if (flags.dryRun === true) {
    const naming = { name: `${name}-recovery-${clusterId.slice(0, 8)}` };
    const manifest = manifestOf(recovery, naming);
    await session.print(manifest, (await toYaml(manifest)).trimEnd());
    return null;
  }
  await confirm(session, flags, `Recover the KVCluster ${namespace}/${name}?`);
  const manifest = manifestOf(recovery, { generateName: `${name}-recovery-` });
  const created = decodeRestore(await kubectl.create(manifest));
  await session.note(`created KVRestore ${created.name}`);
  return created.name;
}

/** Attaches to a running KVRestore, and adds the user's skip options to its spec. */
async function resume(recovery: Recovery, restore: Restore): Promise<string | null> {
  const { session, kubectl, flags, skipped } = recovery;
  await session.note(`KVRestore ${restore.name} is already in progress`);
  if (flags.dryRun === true) return null;
  const added = skipped.filter((name) => !restore.skipMembers.includes(name));
  const skipArchive = restore.skipArchive || flags.skipArchive === true;
  const abandon = restore.abandon || flags.abandon === true;
  const omitted = [
    ...added,
    ...(skipArchive === restore.skipArchive ? [] : ["the archive"]),
    ...(abandon === restore.abandon ? [] : ["this shard"]),
  ];
  if (omitted.length === 0) return restore.name;
  await confirm(session, flags, `Continue without the data of ${omitted.join(", ")}?`);
  const skipMembers = [...restore.skipMembers, ...added];
  const patch = { spec: { salvage: { skipMembers, skipArchive, ...(abandon && { abandon }) } } };
  await kubectl.patch(RESOURCE, restore.name, patch);
  return restore.name;
}

/** Reads a KVRestore. A shard's recovery counts as done only once it has rejoined the store. */
async function readRestore({ kubectl, cluster, found }: Recovery, name: string): Promise<Restore> {
  const restore = decodeRestore(await kubectl.get(RESOURCE, name));
  const isSharded = otherShardsOf(found.shards, cluster).length > 0;
  if (restore.phase !== "Succeeded" || !isSharded) return restore;
  const { shards } = await getStore(kubectl, await getCluster(kubectl, cluster.store));
  const own = shards.find((shard) => shard.name === cluster.name);
  const isNew = own !== undefined && own.clusterId === restore.status["clusterId"];
  if (isNew && (!own.isJoined || (own.isAvailable && own.hasReadyPod))) return restore;
  const advice = adviceFor(otherShardsOf(shards, cluster));
  if (advice.length > 0) {
    const text = `${cluster.name} is recovered, and rejoins the store once all shards have leaders`;
    throw new Error([text, ...advice].join("\n"));
  }
  const message = `waiting for shard ${cluster.shard} to rejoin the store`;
  return { ...restore, phase: "Rejoining", message };
}

async function follow(recovery: Recovery, name: string, waitMs: number): Promise<void> {
  const { session, cluster, flags } = recovery;
  const deadlineMs = performance.now() + waitMs;
  let shown = "";
  for (;;) {
    const restore = await unlessUnreachable(readRestore(recovery, name));
    const what =
      restore?.phase === "Rejoining" ? `kvcluster ${cluster.store}` : `kvrestore ${name}`;
    const inspect = `kubectl describe ${what} --namespace=${cluster.namespace}`;
    if (restore?.phase === "Succeeded") return await printResult(recovery, restore);
    if (restore?.isStalled === true) throw new Error(`${restore.message}\nSee: ${inspect}`);
    if (restore !== null && restore.message !== shown) await session.note(restore.message);
    shown = restore?.message ?? shown;
    if (performance.now() > deadlineMs) {
      throw new Error(`not recovered after ${flags.wait}. The operator continues. See: ${inspect}`);
    }
    await pause(POLL_MS);
  }
}

async function printResult({ session, cluster }: Recovery, restore: Restore): Promise<void> {
  const { source, newest, keys, clusterId } = restore.status;
  const { source: kind, reason } = Object(newest);
  // If the KVRestore doesn't say where the data came from, name the archive as a possibility.
  const mayBeArchive = kind === undefined && cluster.hasArchive && !restore.skipArchive;
  const from =
    kind === "Archive" || source === undefined
      ? "the archive"
      : `${source}${mayBeArchive ? " or the archive" : ""}`;
  const isEmpty = source === undefined && (restore.skipArchive || !cluster.hasArchive);
  const done = isEmpty
    ? "abandoned the shard's keys"
    : `recovered ${keys ?? "the"} keys from ${from}`;
  const selector = `kvcluster.io/cluster=${cluster.name},kvcluster.io/superseded`;
  const lines = [
    `${done}; the other nodes are joining`,
    ...(reason !== undefined && cluster.hasArchive ? [`Why: ${reason}`] : []),
    "After you have checked the data, delete the old volumes:",
    `  kubectl delete pvc --namespace=${cluster.namespace} --selector=${selector}`,
  ];
  await session.print({ restore: restore.name, source, newest, keys, clusterId }, lines.join("\n"));
}

export function addRecoverCommand(program: Command, parts: PluginParts): void {
  const recover = async (
    session: Session,
    [name = ""]: readonly string[],
    flags: RecoverFlags,
  ): Promise<void> => {
    const waitMs = flags.wait === false ? 0 : parseDuration(flags.wait, "--wait") * 1_000;
    const found = await findCluster(name, session.flags, session.streams);
    if (flags.consistent === true) return await printWholeStore(session, found);
    const { cluster, kubectl } = found;
    if (cluster.pausedBy === "spec.paused") {
      throw new Error("spec.paused is true, so the operator would do nothing: set it to false");
    }
    const skipped = parseSkipped(flags.skip, cluster);
    const recovery = { session, kubectl, cluster, found, flags, skipped };
    if (flags.abandon === true) await session.note(`${await describeAbandoned(recovery, parts)}\n`);
    const unfinished = await findUnfinished(kubectl, cluster);
    const restore = await (unfinished === null
      ? start(recovery, parts)
      : resume(recovery, unfinished));
    if (restore === null) return;
    if (waitMs > 0) await follow(recovery, restore, waitMs);
    else await session.print({ restore }, "the operator recovers the cluster");
  };
  program
    .command("recover")
    .description(
      "rebuild a store or shard that has no quorum from its most advanced member or its archive",
    )
    .summary("recover from a lost quorum")
    .option("--skip <members>", "don't wait for the volumes of these members: store-1,store-2")
    .option("--skip-archive", "don't read the archive; writes that only it has are lost")
    .option("--abandon", "if nothing is left of a shard, give up its keys and keep the others")
    .option("--consistent", "print a KVCluster that restores all shards to one point instead")
    .option("--dry-run", "print the KVRestore instead of creating it")
    .option("-y, --yes", "don't ask")
    .option("--wait <time>", "how long to wait until the store serves: 90s, 15m", "30m")
    .option("--no-wait", "return at once")
    .action(actionOf(parts.streams, recover));
}
