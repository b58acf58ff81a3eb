/** The commands of `kv backup` that work on the archive alone, without a running cluster. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { formatBytes } from "@kvcluster/client/health";
import {
  type ArchivedChange,
  type ArchivedChanges,
  type BucketChange,
  describePoint,
  describeTimeline,
  type NodeIdentity,
  type RestorePlan,
  type RestorePoint,
  type RestoreTarget,
  type StoreCheck,
  TIMELINE_ACTIVE_MS,
  type TimelineSummary,
} from "@kvcluster/protocol";
import { type Session, show } from "../session.ts";
import { assertNamed, parseCount } from "../settings.ts";
import {
  countOf,
  describeTest,
  formatAge,
  formatDuration,
  formatTime,
  originRow,
  printPeriods,
  sharedArchiveWarning,
  warn,
} from "./display.ts";
import { ownReaderFlags } from "./own-timeline.ts";
import { archiveUrl, parsePoint, readerFlags, type SourceFlags } from "./source.ts";
import { runTool } from "./tool.ts";

type Words = readonly string[];

export async function keygen(
  session: Session,
  [file = ""]: Words,
  flags: { readonly postQuantum?: boolean },
): Promise<void> {
  assertNamed("the file", file);
  const result = await runTool<{ recipient: string }>(session, ["keygen", resolve(file)], {
    "post-quantum": flags.postQuantum,
  });
  await session.print(result, result.recipient);
  if (session.format !== null) return;
  await session.note(
    `Add this public key to recoveryKeys. Keep ${file} apart from the cluster and the archive.`,
  );
}

export async function check(session: Session, words: Words): Promise<void> {
  const calls = ["put", "get", "list", "delete"] as const;
  const times = await runTool<StoreCheck>(session, ["check", archiveUrl(session, words)]);
  if (session.wantsDocuments) return await session.printDocument(times);
  const rows = calls.map((call) => {
    const timeMs = times[`${call}Ms`];
    return timeMs === null ? [call, "denied", "-"] : [call, "ok", formatDuration(timeMs)];
  });
  await session.printTable([["CALL", "RESULT", "TIME"], ...rows]);
}

export async function versions(
  session: Session,
  words: Words,
  flags: { readonly limit: string },
): Promise<void> {
  const limit = parseCount(flags.limit, "--limit");
  const call = ["versions", archiveUrl(session, words)];
  const all = (await runTool<{ changes: BucketChange[] }>(session, call)).changes;
  const omitted = Math.max(0, all.length - limit);
  const shown = all.slice(omitted);
  if (session.wantsDocuments) return await session.printDocument({ changes: shown, omitted });
  if (all.length === 0) return await session.note("the bucket has no versions under this prefix");
  const rows = shown.map(({ fromMs, type, objects, kinds }) => [
    new Date(fromMs).toISOString(),
    type,
    String(objects),
    show(Buffer.from(kinds.join(", "))),
  ]);
  await session.printTable([["BEGAN", "CHANGE", "OBJECTS", "KINDS"], ...rows]);
  if (omitted > 0) await session.note(`omitted ${countOf(omitted, "earlier row")}: see --limit`);
  await session.note("To read the archive as it was before a row, add asOf=BEGAN to its URL.");
}

export async function list(session: Session, words: Words): Promise<void> {
  const url = archiveUrl(session, words);
  const result = await runTool<{ timelines: TimelineSummary[] }>(session, ["list", url]);
  if (session.wantsDocuments) return await session.printDocument(result);
  if (result.timelines.length === 0) return await session.note("the archive is empty");
  for (const [at, timeline] of result.timelines.entries()) {
    if (session.format === "value") await session.printLine(timeline.timeline);
    else {
      if (at > 0) await session.printLine("");
      await printTimeline(session, timeline);
    }
  }
  // Warns if two clusters have written to this archive at once and may both still be running.
  const recent = result.timelines.filter(
    ({ endMs, isDemoted }) => !isDemoted && Date.now() - endMs < TIMELINE_ACTIVE_MS,
  );
  for (const { timeline: id, ...one } of recent.slice(1)) {
    if (recent.some(({ beganAtMs, endMs }) => beganAtMs < one.beganAtMs && endMs > one.beganAtMs))
      await session.note(`warning: ${sharedArchiveWarning(describeTimeline({ ...one, id }))}`);
  }
}

async function printTimeline(session: Session, summary: TimelineSummary): Promise<void> {
  const { timeline, name, namespace, origin, parent, parentRevision, endMs } = summary;
  const ending = summary.isDemoted ? ", demoted" : "";
  await session.printFields([
    ["timeline", timeline],
    ["name", name || "-"],
    ["namespace", namespace || "-"],
    ["began", formatTime(summary.beganAtMs) + (parent === null ? ", blank" : "")],
    ...(parent === null
      ? []
      : [originRow({ origin, timeline: parent, revision: parentRevision ?? 0 })]),
    ["last archived", `${formatTime(endMs)} (${formatAge(endMs)})${ending}`],
    ...(summary.isReplaced ? [["replaced", "a standby has taken over"]] : []),
    ["restore test", describeTest(summary.lastTest)],
  ]);
  await session.printLine("");
  await printPeriods(session, summary.periods);
  const rows = summary.fullBackups.map(({ timeMs, shard, revision, bytes }) => [
    formatTime(timeMs),
    String(shard),
    String(revision),
    formatBytes(bytes),
  ]);
  if (rows.length === 0) return;
  await session.printLine("");
  await session.printTable([["FULL BACKUP", "SHARD", "REVISION", "SIZE"], ...rows]);
}

interface ChangesFlags extends SourceFlags {
  readonly from?: string;
  readonly prefix?: string;
  readonly deletes?: boolean;
  readonly limit: string;
}

export async function changes(session: Session, words: Words, flags: ChangesFlags): Promise<void> {
  assertNamed("--prefix", flags.prefix);
  const query = {
    from: parsePoint(flags.from, "--from"),
    prefix: session.currentPrefix + (flags.prefix ?? "") || undefined,
    deletes: flags.deletes,
    limit: String(parseCount(flags.limit, "--limit")),
  };
  const result = await runTool<ArchivedChanges>(session, ["changes", archiveUrl(session, words)], {
    ...(await ownReaderFlags(session, words, flags)),
    ...query,
  });
  if (session.wantsDocuments) return await session.printDocument(result);
  await printChanges(session, result);
  const { timeline, parent, gaps, end } = result;
  for (const { from, to } of gaps) {
    const span = from === null ? "before" : `between ${describePoint(from)} and`;
    const earlier = from === null && parent !== null ? `: try --timeline ${parent}` : "";
    await session.note(`changes ${span} ${describePoint(to)} can't be listed${earlier}`);
  }
  await session.note(describeEnd(timeline, end));
}

function describeEnd(timeline: string, end: RestorePoint): string {
  const age = formatAge(end.timeMs);
  return `the archive of timeline ${timeline} ends at ${describePoint(end)}, ${age}`;
}

async function printChanges(session: Session, result: ArchivedChanges): Promise<void> {
  const last = result.changes.at(-1);
  if (last === undefined)
    return await session.note(`no such changes are archived since ${describeTarget(result.from)}`);
  const head = ["TIME", "REVISION", "PUTS", "DELETES", "KEYS"];
  await session.printTable([head, ...result.changes.map(changeRow)]);
  if (result.omitted > 0)
    await session.note(`omitted ${countOf(result.omitted, "earlier revision")}: see --limit`);
  if (session.isTerminal)
    await session.note(`--to ${last.revision - 1} selects the state before the last row`);
}

function changeRow({ timeMs, revision, puts, deletes, keys }: ArchivedChange): readonly string[] {
  const names = keys.map(({ key, keyBase64 }) =>
    key === undefined ? `base64:${keyBase64}` : show(Buffer.from(key)),
  );
  if (puts + deletes > keys.length) names.push("…");
  return [formatTime(timeMs), ...[revision, puts, deletes].map(String), names.join(", ")];
}

function describeTarget(target: RestoreTarget): string {
  if (target.type === "latest") return "the latest point";
  return target.type === "time" ? formatTime(target.timeMs) : `revision ${target.revision}`;
}

export async function exportFile(
  session: Session,
  words: Words,
  flags: SourceFlags & { readonly file: string },
): Promise<void> {
  const { file } = flags;
  if (existsSync(file)) throw new Error(`${file} exists already`);
  const call = ["export", archiveUrl(session, words)];
  type Result = { revision: number; bytes: number };
  const reader = await ownReaderFlags(session, words, flags);
  const result = await runTool<Result>(session, call, { ...reader, file });
  await session.print(result, `${file}: ${formatBytes(result.bytes)}, revision ${result.revision}`);
}

interface RestoreFlags extends SourceFlags {
  readonly config?: string;
  readonly dryRun?: boolean;
  readonly plan?: string;
  readonly shards?: string;
}

export async function restore(session: Session, words: Words, flags: RestoreFlags): Promise<void> {
  const url = archiveUrl(session, words);
  const reader =
    flags.plan === undefined
      ? await ownReaderFlags(session, words, { ...flags, isForRestore: true })
      : readerFlags(session, flags);
  if (flags.dryRun === true) {
    const plan = await runTool<RestorePlan>(session, ["plan", url], reader);
    const what = `${countOf(plan.shards, "shard")} of timeline ${plan.timeline}`;
    const mode = plan.readOnlyReason ? `, read-only, because ${plan.readOnlyReason}` : "";
    const text = `would restore ${what} to ${describeTarget(plan.target)}${mode}`;
    return await session.print(plan, text);
  }
  type Result =
    | { isUnused: true }
    | { identity: NodeIdentity; keys: number; restoredRevision: number; hasArchive: boolean };
  const { config, plan, shards } = flags;
  const result = await runTool<Result>(session, ["restore", url], {
    ...reader,
    config,
    plan,
    shards,
  });
  if ("isUnused" in result)
    return await session.print(result, "the archive has no data for this node's shard");
  const what = `${countOf(result.keys, "key")} of revision ${result.restoredRevision}`;
  await session.print(result, `restored ${what} as the new cluster ${result.identity.clusterId}`);
  if (!result.hasArchive)
    await warn(session, "the new cluster has no backups until you set backup.url for its nodes");
}

export async function test(session: Session, words: Words, flags: SourceFlags): Promise<void> {
  type Result = {
    timeline: string;
    end: RestorePoint;
    revision: number;
    keys: number;
    durationMs: number;
  };
  const call = ["test", archiveUrl(session, words)];
  const result = await runTool<Result>(session, call, await ownReaderFlags(session, words, flags));
  const what = `${countOf(result.keys, "key")} of revision ${result.revision}`;
  await session.print(
    result,
    `passed: restored and checked ${what} in ${formatDuration(result.durationMs)}`,
  );
  if (!session.wantsDocuments) await session.note(describeEnd(result.timeline, result.end));
}

interface PruneFlags {
  readonly timeline: string;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
}

export async function prune(session: Session, words: Words, flags: PruneFlags): Promise<void> {
  type Result = { objects: number; bytes: number };
  const { timeline, force, dryRun = false, yes = false } = flags;
  const call = ["prune", archiveUrl(session, words)];
  const describe = ({ objects, bytes }: Result): string =>
    `${countOf(objects, "object")} (${formatBytes(bytes)}) of timeline ${timeline}`;
  if (dryRun || !yes) {
    const found = await runTool<Result>(session, call, { timeline, force, "dry-run": true });
    if (dryRun) return await session.print(found, `would delete ${describe(found)}`);
    await session.requireConfirmation(`Delete ${describe(found)}? This can't be undone.`);
  }
  const deleted = await runTool<Result>(session, call, { timeline, force });
  await session.print(deleted, `deleted ${describe(deleted)}`);
}
