/**
 * Recovers a local cluster that has lost its quorum: the data of the most advanced survivor, or of
 * the archive if that is ahead, becomes the first node of a new cluster. The process may be killed
 * at any point:
 *
 *   1. The new node is built in `recovering/`. The old directories are unchanged, and the next
 *      start discards `recovering/`.
 *   2. Renaming it to `recovered/` commits the recovery. While that directory exists, every
 *      `node-N/` belongs to the old cluster, and each start repeats step 3.
 *   3. The new cluster ID is recorded, the old directories move to `removed/`, and `recovered/` is
 *      renamed to `node-1/`.
 *
 * A sharded store is replaced as a whole, also by a restore. The first node of each further shard
 * is built in `recovering/shard-S/`, and takes its place before that of shard 0.
 *
 * A standby follows its archive in `recovering/`, so a start keeps what it has built there. The
 * backup tool checks whether that still fits the archive.
 */
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from "node:fs";
import { basename, join } from "node:path";
import { describePoint, type RestorePoint } from "@kvcluster/protocol";
import { runBackupTool } from "./backup-tool.ts";
import type { ClusterDirectory } from "./cluster-directory.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import {
  describeNode,
  type LaunchSettings,
  type LocalNode,
  SHARDS_MAX,
  shardDirectory,
} from "./launch-settings.ts";
import { adviseWithoutData } from "./lost-data.ts";
import { byLogEnd, type LogEnd } from "./lost-quorum.ts";
import { writeNodeConfig } from "./node-config.ts";
import { writePrivateFile } from "./private-files.ts";
import { cannotRestore } from "./restore-node.ts";

export const UNFINISHED = "recovering";
/** Prefix of a standby's status files in `recovering/`. Each name ends in a shard's number. */
export const STATUS_FILE = "status-";
const COMMITTED = "recovered";
const CLUSTER_ID_FILE = "cluster-id";

export interface RecoveryParts {
  readonly settings: LaunchSettings;
  readonly directory: ClusterDirectory;
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/** What the backup tool finds in a node's data directory: nothing, a member's log, or damage. */
type Contents =
  | { readonly state: "blank" }
  | ({ readonly state: "member"; readonly clusterId: string } & LogEnd)
  | { readonly state: "damaged"; readonly reason: string };

/** The last consistent point of all shards, and how to take the store back to it. */
export interface WholeStore {
  readonly point: RestorePoint;
  restore(): Promise<void>;
}

interface Recovery extends RecoveryParts {
  planWholeStore(parts: RecoveryParts): Promise<WholeStore>;
}

/**
 * Recovers a stopped cluster.
 * @throws LaunchError, leaving the old cluster unchanged
 */
export async function recover(parts: Recovery): Promise<void> {
  const { settings, directory, print } = parts;
  if (settings.recoverTo === "consistent") {
    const { point, restore } = await parts.planWholeStore(parts);
    print(`Taking all shards back to ${describePoint(point)}. Later writes are lost.`);
    return await restore();
  }
  const survivors: LocalNode[] = [];
  for (const shard of [0, ...directory.shardNumbers()]) {
    // Pick each shard's most up-to-date node. A shard with none is restored from the archive.
    const best = await chooseSurvivor(parts, shard);
    if (best !== undefined) survivors.push(best);
  }
  const [survivor] = survivors;
  if (survivor === undefined) {
    throw new LaunchError(
      `no node has usable data of cluster ${directory.record.clusterId}. Nothing was changed.\n` +
        adviseWithoutData({ settings, record: directory.record, secrets: directory.secrets }),
    );
  }
  const names = survivors.map(({ name }) => name).join(", ");
  const url = archiveUrlToRead(parts);
  const loss = "Writes that reached only other nodes are lost";
  if (url === null) print(`Recovering from ${names}. ${loss}.`);
  else print(`Recovering from ${names} and ${url}. ${loss}, unless they were archived.`);
  const isSharded = directory.record.shards > 1 || directory.shardNumbers().length > 0;
  if (isSharded) return await recoverShards(parts, survivors);
  const first = describeNode(settings, 1);
  const unfinished = join(directory.path, UNFINISHED);
  const target = join(unfinished, basename(first.dataDir));
  const source = ["--salvage", survivor.dataDir, ...archiveFlags(parts)];
  const words = [
    "restore-snapshot",
    ...source,
    "--config",
    first.configFile,
    `--dataDir=${target}`,
  ];
  const output = await runBackupTool(parts, words, first).catch((cause: unknown) => {
    const advice = `To use another survivor, move ${survivor.directory} away and try again.`;
    throw cannotSalvage(survivor.name, cause, advice);
  });
  reportSources(parts, [JSON.parse(output).salvaged]);
  commit(parts, [output], "Recovered");
}

export function archiveUrlToRead({ settings, directory }: RecoveryParts): string | null {
  return settings.skipsArchive ? null : (directory.record.archive?.url ?? null);
}

function archiveFlags(parts: RecoveryParts): readonly string[] {
  const url = archiveUrlToRead(parts);
  const { secrets, record } = parts.directory;
  if (url === null) return ["--skip-archive"];
  const recoveryKey = record.recoveryKeyFile ?? secrets.recoveryKey;
  return ["--archive", url, "--key-ring", secrets.keyRing, "--recovery-key", recoveryKey];
}

function cannotSalvage(what: string, cause: unknown, advice: string): LaunchError {
  const message = messageOf(cause);
  if (!message.startsWith("ARCHIVE_REQUIRED"))
    return new LaunchError(`${what} can't be salvaged: ${message}\n${advice}`, { cause });
  const problem = message.replace("--skip-archive", "`RECOVER=1 SKIP_ARCHIVE=1 make run`");
  return new LaunchError(`${problem}.\nNothing was changed.`, { cause });
}

/** Prints whether each shard was recovered from a surviving node or from the backup archive. */
function reportSources(
  { directory, print }: RecoveryParts,
  shards: readonly { readonly source: string; readonly reason: string }[],
): void {
  if (directory.record.archive === null) return;
  for (const [shard, { source, reason }] of shards.entries()) {
    if (source === "none") continue;
    const what = source === "archive" ? "the archive" : "the survivor";
    print(`Using ${what}${shards.length > 1 ? ` for shard ${shard}` : ""}: ${reason}`);
  }
}

async function recoverShards(parts: Recovery, survivors: readonly LocalNode[]): Promise<void> {
  const { settings, directory, print } = parts;
  mkdirSync(join(directory.path, UNFINISHED), { mode: 0o700 });
  const file = join(directory.path, UNFINISHED, "salvaged.kvsnap");
  const directories = survivors.map(({ dataDir }) => dataDir);
  const words = ["salvage", ...directories, file, ...archiveFlags(parts)];
  const node = survivors[0] ?? describeNode(settings, 1);
  const output = await runBackupTool(parts, words, node).catch((cause: unknown) => {
    const advice = "Nothing was changed. To leave a node out, move its directory away.";
    throw cannotSalvage("the store", cause, advice);
  });
  const salvaged = JSON.parse(output);
  checkAbandoned(parts, salvaged);
  reportSources(parts, Object.values(salvaged.members ?? [salvaged]));
  for (const range of salvaged.incompleteRanges ?? [])
    print(`Keys from ${range} are lost or may be outdated. Compare them with a backup.`);
  for (const range of salvaged.outdatedRanges ?? [])
    print(`Keys from ${range} may lack their latest writes.`);
  await checkTransactions(parts, salvaged);
  const outputs = await buildShards(parts, file, salvaged.shards ?? 1);
  rmSync(file);
  commit(parts, outputs, "Recovered");
}

/** Has the user choose if transactions may be torn, and the archive can avoid it. */
async function checkTransactions(
  parts: Recovery,
  { tornShards = [], revision }: { tornShards?: readonly number[]; revision: number },
): Promise<void> {
  if (tornShards.length === 0) return;
  const names = tornShards.map((shard) => `shard ${shard}`).join(" and ");
  const risk = `${names} may lack parts of transactions that other shards have`;
  if (parts.settings.recoverTo === "newest" || archiveUrlToRead(parts) === null)
    return parts.print(`warning: ${risk}. \`npx kv shards\` lists the ranges to check.`);
  discardUnfinished(parts.directory);
  const consistent = await parts.planWholeStore({ ...parts, print: () => undefined }).then(
    ({ point }) =>
      `Takes all shards back to ${describePoint(point)}. Every transaction is whole.\n` +
      `    All later writes are lost, up to revision ${revision}, also on the intact shards.`,
    (error: unknown) => `Isn't possible now: ${messageOf(error)}`,
  );
  throw new LaunchError(
    `${risk}. Nothing was changed. Choose one:\n\n` +
      `  RECOVER=1 RECOVER_TO=consistent make run\n    ${consistent}\n` +
      "  RECOVER=1 RECOVER_TO=newest make run\n" +
      "    Keeps the newest data of each shard. Only the ranges above lose writes,\n" +
      "    but a transaction over several shards may be kept in part.",
  );
}

/**
 * Checks that the user has named each shard of which nothing is left.
 * @throws LaunchError
 */
function checkAbandoned(
  { settings, directory, print }: RecoveryParts,
  salvaged: { abandonedShards?: readonly number[]; incompleteRanges?: readonly string[] },
): void {
  const { abandonedShards: lost = [], incompleteRanges: ranges = [] } = salvaged;
  if (lost.every((shard) => settings.abandonedShards.includes(shard))) {
    for (const shard of lost) print(`Abandoning shard ${shard}, of which no data is left.`);
    return;
  }
  discardUnfinished(directory);
  const skip = settings.skipsArchive ? " SKIP_ARCHIVE=1" : "";
  throw new LaunchError(
    `no data is left of shard ${lost.join(", ")}. Nothing was changed.\n` +
      ranges.map((range) => `The keys from ${range} would be lost.\n`).join("") +
      "To give that data up and keep the other shards, run:\n\n" +
      `  RECOVER=1${skip} ABANDON_SHARDS=${lost.join()} make run`,
  );
}

/**
 * Restores a sharded backup, all or nothing.
 * @throws LaunchError
 */
export async function restoreShards(
  parts: RecoveryParts,
  file: string,
  count: number,
): Promise<void> {
  const outputs = await buildShards(parts, file, count);
  parts.directory.update({ shards: count });
  commit(parts, outputs, "Restored");
}

/** Restores a backup file into each shard's first node, and returns the backup tool's outputs. */
async function buildShards(
  parts: RecoveryParts,
  restoreFile: string,
  count: number,
): Promise<readonly string[]> {
  const { path, secrets } = parts.directory;
  const nodes = Array.from({ length: count }, (_, shard) => describeNode(parts.settings, 1, shard));
  const members = nodes.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join(",");
  const flags = count > 1 ? ["--shards", members, "--restore-time", new Date().toISOString()] : [];
  const outputs: string[] = [];
  for (const [shard, node] of nodes.entries()) {
    writeNodeConfig(node, secrets);
    const target = join(shardDirectory(join(path, UNFINISHED), shard), basename(node.dataDir));
    const settings = ["--config", node.configFile, `--dataDir=${target}`];
    const words = ["restore-snapshot", restoreFile, ...flags, ...settings];
    try {
      outputs.push(await runBackupTool(parts, words, node));
    } catch (cause) {
      throw cannotRestore({ restoreFile, secrets }, cause);
    }
  }
  return outputs;
}

/** Commits a recovery or restore: the rebuilt node directories replace the old ones. */
export function commit(parts: RecoveryParts, outputs: readonly string[], verb: string): void {
  const { directory, print } = parts;
  const shards = outputs.map((output) => JSON.parse(output));
  const { clusterId } = shards[0].identity;
  const keys = shards.reduce((sum, shard) => sum + shard.keys, 0);
  writePrivateFile(join(directory.path, UNFINISHED, CLUSTER_ID_FILE), clusterId);
  renameSync(join(directory.path, UNFINISHED), join(directory.path, COMMITTED));
  print(`${verb} ${keys} keys as the new cluster ${clusterId}`);
  finishRecovery(parts);
}

/**
 * Finishes a committed recovery, and discards one that wasn't committed. No node may be running.
 * @returns true if it finished one
 */
export function finishRecovery({ settings, directory, print }: RecoveryParts): boolean {
  const { standby, clusterId } = directory.record;
  const follows = standby !== null && clusterId === null;
  if (follows && settings.restoreFile === null && !settings.recovers) undoPromotion(directory);
  else discardUnfinished(directory);
  const committed = join(directory.path, COMMITTED);
  if (!existsSync(committed)) return false;
  // Save the new cluster ID. That also syncs the directory, making the recovery durable.
  directory.update({ clusterId: readFileSync(join(committed, CLUSTER_ID_FILE), "utf8") });
  for (let shard = SHARDS_MAX - 1; shard >= 0; shard -= 1) {
    const built = shardDirectory(committed, shard);
    if (!existsSync(built)) continue;
    // A lost shard's directory may be gone.
    mkdirSync(shardDirectory(directory.path, shard), { recursive: true, mode: 0o700 });
    for (const node of directory.nodeIds(shard).map((id) => describeNode(settings, id, shard))) {
      const hasRun = readdirSync(node.directory).some((name) => name !== basename(node.configFile));
      if (hasRun) print(`The old directory of ${node.name} is kept in ${directory.setAside(node)}`);
      else rmSync(node.directory, { recursive: true });
    }
    renameSync(built, describeNode(settings, 1, shard).directory);
  }
  rmSync(join(describeNode(settings, 1).directory, CLUSTER_ID_FILE));
  return true;
}

export function discardUnfinished({ path }: ClusterDirectory): void {
  rmSync(join(path, UNFINISHED), { recursive: true, force: true });
}

/**
 * Undoes a standby's unfinished promotion by deleting its nodes' membership data, so that all
 * shards are later promoted with the same plan. The data restored from the archive is kept.
 */
function undoPromotion({ path }: ClusterDirectory): void {
  const cwd = join(path, UNFINISHED);
  for (const name of globSync([CLUSTER_ID_FILE, `${STATUS_FILE}*`, "{.,*}/*/member"], { cwd }))
    rmSync(join(cwd, name), { recursive: true, force: true });
}

/** Reports what each node has, and returns the member with the most advanced log. */
async function chooseSurvivor(parts: RecoveryParts, shard: number): Promise<LocalNode | undefined> {
  const { settings, directory, print } = parts;
  // Check the nodes' cluster ID only for shard 0. The backup tool checks the other shards'.
  const clusterId = shard === 0 ? directory.record.clusterId : null;
  const survivors: (LogEnd & { readonly node: LocalNode })[] = [];
  for (const node of directory.nodeIds(shard).map((id) => describeNode(settings, id, shard))) {
    const words = ["salvage", node.dataDir, "--dry-run"];
    const contents: Contents = JSON.parse(await runBackupTool(parts, words, node));
    print(`  ${node.name}: ${describeContents(contents, clusterId)}`);
    const isOurs =
      contents.state === "member" && (clusterId === null || contents.clusterId === clusterId);
    if (isOurs && contents.lastIndex > 0) survivors.push({ ...contents, node });
  }
  return survivors.sort(byLogEnd)[0]?.node;
}

function describeContents(contents: Contents, clusterId: string | null): string {
  switch (contents.state) {
    case "blank":
      return "no data";
    case "damaged":
      return `damaged: ${contents.reason}`;
    case "member":
      if (clusterId !== null && contents.clusterId !== clusterId)
        return `data of another cluster, ${contents.clusterId}`;
      return `log up to entry ${contents.lastIndex} of term ${contents.lastTerm}`;
  }
}
