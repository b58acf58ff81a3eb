/**
 * Restores a new local cluster from a backup archive, all or nothing. For a standby cluster, it
 * keeps applying new backups until the user runs `kv promote`.
 */
import { existsSync, globSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { describePoint, type RestorePlan, whyKept } from "@kvcluster/protocol";
import {
  archiveUrlOf,
  checkArchive,
  recordArchive,
  recoveryKeyOf,
  renewRecipient,
  storeNameOf,
  warnIfUnarchived,
} from "./archiving.ts";
import { runBackupTool } from "./backup-tool.ts";
import type { ClusterDirectory } from "./cluster-directory.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import { describeNode, SHARDS_MAX, shardDirectory } from "./launch-settings.ts";
import { shellWord } from "./lost-data.ts";
import { writeNodeConfig } from "./node-config.ts";
import {
  archiveUrlToRead,
  commit,
  discardUnfinished,
  type RecoveryParts,
  STATUS_FILE,
  UNFINISHED,
  type WholeStore,
} from "./recovery.ts";
import { BEHIND, describeStandby, readPoint } from "./standby-status.ts";
import { poll } from "./waiting.ts";

const PLAN_FILE = "promotion.json";
const POLL_MS = 250;

interface Source extends RecoveryParts {
  readonly url: string;
  readonly timeline: string | null;
}

/**
 * Sets up backups. A new cluster is first restored if RESTORE, FOLLOW or ARCHIVE has backups.
 * @returns whether the cluster was restored
 */
export async function prepareArchive(parts: RecoveryParts): Promise<boolean> {
  const { settings, directory, print } = parts;
  const { clusterId, standby } = directory.record;
  const named = settings.restoreUrl ?? settings.followUrl;
  if (clusterId !== null && named !== null && standby?.url !== settings.followUrl) {
    throw hasCluster(directory, settings.restoreUrl === null ? "FOLLOW" : "RESTORE");
  }
  await checkArchive(parts);
  const url = named ?? standby?.url ?? archiveUrlOf(parts);
  if (url === null || clusterId !== null || settings.restoreFile !== null || settings.recovers) {
    await recordArchive(parts);
    return false;
  }
  const follows = settings.restoreUrl === null && (settings.followUrl ?? standby) !== null;
  const resumed = follows && standby?.url === url ? standby : null;
  const source = { ...parts, url, timeline: settings.timeline ?? (resumed?.timeline || null) };
  const plan = await makePlan(source, named === null && !follows, follows ? ["--follow"] : []);
  await recordArchive(parts);
  if (plan === null) return false;
  if (resumed === null || resumed.timeline !== (source.timeline ?? "")) endStandby(directory);
  if (follows) await follow(source, plan);
  else {
    discardUnfinished(directory);
    print(`Restoring timeline ${plan.timeline} from ${url}`);
    print(`The archive ends at ${describePoint(plan.latest)}`);
    await finish(source, plan, []);
    if (plan.readOnlyReason !== undefined) {
      print(`This cluster is read-only, because ${plan.readOnlyReason}.`);
      print("If no other primary is running, `npx kv promote` makes it accept writes.");
    }
  }
  return true;
}

/**
 * Plans to replace this cluster with its archive's last consistent point.
 * @throws LaunchError
 */
export async function planWholeStore(parts: RecoveryParts): Promise<WholeStore> {
  const url = archiveUrlToRead(parts);
  if (url === null) throw new LaunchError("only an archive has a consistent point of all shards");
  const source = {
    ...parts,
    url,
    timeline: parts.settings.timeline ?? parts.directory.record.timeline,
  };
  const plan = await makePlan(source, false, ["--accept-loss"]);
  if (plan === null) throw new LaunchError(`${url} is empty`);
  return { point: plan.latest, restore: () => finish(source, plan, []) };
}

export function hasCluster({ path }: ClusterDirectory, variable: string): LaunchError {
  return new LaunchError(
    `${path} has a cluster already; ${variable} makes a new one.\n` +
      `Set KV_DATA to another directory, or unset ${variable}.`,
  );
}

/** Marks the standby as promoted, which `kv promote` waits for. */
export function endStandby(directory: ClusterDirectory): void {
  if (directory.record.standby !== null) directory.update({ standby: null });
  rmSync(join(directory.path, PLAN_FILE), { force: true });
}

/**
 * Plans the restore.
 * @returns null if the archive is empty and `mayBeEmpty` is set
 */
async function makePlan(
  source: Source,
  mayBeEmpty: boolean,
  flags: readonly string[],
): Promise<RestorePlan | null> {
  const { url, timeline, settings, directory } = source;
  const { namespace, name } = storeNameOf(source);
  const words = [
    ...["plan", url, `--to=${settings.restoreTo ?? "latest"}`, ...flags],
    `--key-ring=${directory.secrets.keyRing}`,
    `--optional-recovery-key=${recoveryKeyOf(source)}`,
    ...(timeline === null ? [] : [`--timeline=${timeline}`]),
    ...(mayBeEmpty && timeline === null ? ["--allow-empty", `--owner=${namespace}/${name}`] : []),
  ];
  const output = await runBackupTool(source, words).catch((cause: unknown) => {
    const message = messageOf(cause);
    const lines = [
      `the archive can't be restored: ${message}`,
      /^\w*KEY/.test(message) && "Set RECOVERY_KEY to the file with the archive's recovery key.",
      /^ARCHIVE_GAP.*restore to/.test(message) &&
        "Set RESTORE to the archive's URL, and RESTORE_TO to that point.",
      /^ARCHIVE_INCOMPLETE/.test(message) &&
        "To accept that loss, set RESTORE to the archive's URL, and RESTORE_TO to that revision.",
      /^TIMELINE_(AMBIGUOUS|NOT_FOUND)/.test(message) && "Choose a timeline with RESTORE_TIMELINE.",
      /^TIMELINE_(REPLACED|DEMOTED|IN_USE)/.test(message) &&
        "Set FOLLOW to the primary's archive for a standby, or RESTORE for an explicit restore.",
      /^ARCHIVE_DELETED/.test(message) &&
        `See docs/operations/archive-buckets.md, and run: npx kv backup versions ${shellWord(url)}`,
      mayBeEmpty && "To start with an empty store instead, set ARCHIVE to an unused prefix.",
    ];
    throw new LaunchError(lines.filter((line) => line !== false).join("\n"), { cause });
  });
  const plan = JSON.parse(output);
  return plan.isEmpty === true ? null : plan;
}

function shardsOf({ shards }: RestorePlan): readonly number[] {
  if (shards <= SHARDS_MAX) return Array.from({ length: shards }, (_, shard) => shard);
  throw new LaunchError(`the archive has ${shards} shards, but the limit here is ${SHARDS_MAX}`);
}

/**
 * Restores the data of a shard's first node from the archive.
 * @returns the tool's output
 */
function buildShard(source: Source, shard: number, flags: readonly string[]): Promise<string> {
  const { settings, directory, url } = source;
  // Describe node 1 of every possible shard, as a standby can't know the final shard count.
  const members = Array.from({ length: SHARDS_MAX }, (_, at) => describeNode(settings, 1, at));
  const node = describeNode(settings, 1, shard);
  const target = shardDirectory(join(directory.path, UNFINISHED), shard);
  mkdirSync(target, { recursive: true, mode: 0o700 });
  writeNodeConfig(node, directory.secrets);
  const words = [
    ...["restore", url, ...flags, `--optional-recovery-key=${recoveryKeyOf(source)}`],
    `--shards=${members.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join(",")}`,
    ...["--config", node.configFile, `--dataDir=${join(target, basename(node.dataDir))}`],
  ];
  return runBackupTool(source, words, node);
}

/**
 * Restores the remaining shards from the archive.
 * @param built output for the finished ones
 */
async function finish(source: Source, plan: RestorePlan, built: readonly string[]): Promise<void> {
  const { directory } = source;
  const outputs: string[] = [];
  for (const shard of shardsOf(plan)) {
    outputs.push(
      built[shard] ?? (await buildShard(source, shard, ["--plan", JSON.stringify(plan)])),
    );
  }
  for (const shard of directory.shardNumbers().filter((number) => number >= plan.shards)) {
    rmSync(shardDirectory(join(directory.path, UNFINISHED), shard), {
      recursive: true,
      force: true,
    });
    const files = globSync("*/data/*", { cwd: shardDirectory(directory.path, shard) });
    const holds = files.length === 0 ? "blank" : "unknown";
    // The start reports a shard that is kept.
    if (whyKept({ type: "shardVolume", holds, isNamed: false, keys: null }) === null)
      directory.deleteShard(shard);
  }
  directory.update({ shards: plan.shards });
  const revision = Math.max(...outputs.map((output) => JSON.parse(output).restoredRevision));
  commit(source, outputs, `Restored revision ${revision} with`);
}

async function follow(source: Source, first: RestorePlan): Promise<void> {
  const { directory, url, timeline, print } = source;
  const shards = shardsOf(first);
  const planFile = join(directory.path, PLAN_FILE);
  directory.update({ standby: { url, timeline: timeline ?? "" } });
  print(`Following ${url} as a standby. It serves no requests.`);
  print("To switch, run `npx kv demote` for the primary, and then:");
  print(`  KV_DATA=${directory.path} npx kv promote    (with --force if the primary is lost)`);
  warnIfUnarchived(source);
  const ended = new AbortController();
  const parts = { ...source, signal: AbortSignal.any([source.signal, ended.signal]) };
  const statusFiles = shards.map((shard) =>
    join(directory.path, UNFINISHED, `${STATUS_FILE}${shard}`),
  );
  const flags = ["--follow", `--plan-file=${planFile}`];
  if (timeline !== null) flags.push(`--timeline=${timeline}`);
  const followers = statusFiles.map(async (file, shard) =>
    buildShard(parts, shard, [...flags, `--status-file=${file}`]),
  );
  const reporting = reportStatus(parts, statusFiles);
  let built: readonly string[];
  try {
    built = await Promise.all(followers);
  } finally {
    ended.abort();
    await Promise.allSettled([...followers, reporting]);
  }
  for (const file of statusFiles) rmSync(file, { force: true });
  const plan: RestorePlan = JSON.parse(readFileSync(planFile, "utf8"));
  const seconds = Math.ceil((plan.promotion?.lostMsMax ?? Number.NaN) / 1_000);
  if (seconds === 0) print("Promoted. No write was lost.");
  if (seconds > 0)
    print(`Promoted. At most ${seconds} s of writes were lost. Stop the old primary.`);
  await renewRecipient(source);
  await finish(source, plan, built);
}

/** Prints a line whenever the standby catches up or falls behind, until it's promoted. */
async function reportStatus(
  { directory, print, signal }: Source,
  files: readonly string[],
): Promise<void> {
  let shown = BEHIND.state;
  const check = (): Promise<true | null> => {
    if (existsSync(join(directory.path, PLAN_FILE))) return Promise.resolve(true);
    const { state, line } = describeStandby(files.map(readPoint), Date.now());
    if (state !== shown) print(line);
    shown = state;
    return Promise.resolve(null);
  };
  await poll(check, { everyMs: POLL_MS, withinMs: Number.POSITIVE_INFINITY, signal });
}
