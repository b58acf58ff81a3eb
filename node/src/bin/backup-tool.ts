/**
 * The offline tool. It needs no running cluster. These commands of `kv backup` work on an archive:
 *
 *   keygen|recipient FILE
 *   check|list|versions|plan|test|changes|dump|export|prune URL [flags]
 *   restore URL [flags] [settings of the node, as main.ts takes them]
 *
 * The commands for backup files and stopped members are in backup/snapshot-commands.ts.
 *
 * It prints one JSON document (`dump`: JSON lines), or `CODE: message` on standard error.
 */
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import {
  type BackupProgress,
  parseTarget,
  type RestoreTarget,
  TARGET_FORMS,
} from "@kvcluster/protocol";
import { summarize, Timelines } from "../archive/index.ts";
import { keyAccess } from "../backup/key-service.ts";
import { ArchiveKeys, type KeySources } from "../backup/restore/archive-keys.ts";
import { listChanges } from "../backup/restore/changes.ts";
import { checkStore, checkUnlessFull } from "../backup/restore/check.ts";
import { dumpPrefix, exportFile } from "../backup/restore/extract.ts";
import {
  generateRecoveryKey,
  pruneTimeline,
  readRecipient,
} from "../backup/restore/maintenance.ts";
import { isEmpty, planPromotion, planRestore, planStandby } from "../backup/restore/plan.ts";
import { awaitTime, findOwnTimeline } from "../backup/restore/reach.ts";
import type { Reader } from "../backup/restore/reader.ts";
import { parsePlan, restoreArchive } from "../backup/restore/restore.ts";
import { testRestore } from "../backup/restore/restore-test.ts";
import { withRetries } from "../backup/restore/retrying-store.ts";
import { writeStatus } from "../backup/restore/standby.ts";
import { readFirstMembers } from "../backup/shard-flags.ts";
import { isSnapshotCommand, runSnapshotCommand } from "../backup/snapshot-commands.ts";
import { assertNeverUsed, listBucketChanges, openStore } from "../backup/stores/open-store.ts";
import { assertPresent } from "../backup/stores/store-url.ts";
import { type FlagsOf, flag, readFlags, text, UsageError } from "../backup/tool-flags.ts";
import { ConfigError, loadConfig } from "../config/index.ts";
import { codeOf } from "../replica/index.ts";

const exitCodes = { failed: 1, usage: 2 } as const;
const CHANGES = { default: 100, max: 100_000 };
/** Time between two progress reports: `json` for a progress bar, and `text` for a log. */
const PROGRESS_MS = { json: 200, text: 10_000 };
const OUTAGE_MS_MAX = 120_000;
const ending = new AbortController();

const options = {
  "key-ring": text,
  "key-service": text,
  "wait-for-key-service": flag,
  "recovery-key": text,
  "optional-recovery-key": text,
  timeline: text,
  "own-timeline": text,
  "optional-own-timeline": text,
  to: text,
  "accept-loss": flag,
  "no-wait": flag,
  scratch: text,
  progress: flag,
  "result-file": text,
  // Flags of the `check` command.
  "allow-full": flag,
  // Flags of the `keygen` command.
  "post-quantum": flag,
  // Flags of the `plan` command.
  "allow-empty": flag,
  owner: text,
  promote: text,
  standby: text,
  // Flags of the `restore` command.
  plan: text,
  shards: text,
  "if-blank": flag,
  follow: flag,
  "plan-file": text,
  "status-file": text,
  // Flags of the `changes`, `dump` and `export` commands.
  from: text,
  prefix: text,
  "prefix-base64": text,
  deletes: flag,
  limit: text,
  file: text,
  // Flags of the `prune` command.
  "dry-run": flag,
  force: flag,
} as const;

type Flags = FlagsOf<typeof options>;

function required(value: string | undefined, name: string): string {
  if (value === undefined || value === "") throw new UsageError(`${name} is missing`);
  return value;
}

function readTarget(given: string): RestoreTarget {
  const target = parseTarget(given, Date.now());
  if (target === null) throw new UsageError(`${JSON.stringify(given)} isn't ${TARGET_FORMS}`);
  return target;
}

/** Selects the backup history that the flags name, and waits until it reaches the target time. */
async function reach(opened: Reader, flags: Flags): Promise<Reader> {
  const own = flags["own-timeline"] ?? flags["optional-own-timeline"];
  const isOptional = flags["own-timeline"] === undefined;
  const timeline =
    opened.timeline ?? (own === undefined ? null : await findOwnTimeline(opened, own, isOptional));
  const reader = { ...opened, timeline };
  if (!flags["no-wait"]) await awaitTime(reader);
  return reader;
}

function progressReporter(isJson: boolean): (progress: BackupProgress) => void {
  let last = { stage: "", atMs: 0 };
  return (progress) => {
    const { stage, done, total, unit } = progress;
    const atMs = performance.now();
    if (stage === last.stage && atMs - last.atMs < PROGRESS_MS[isJson ? "json" : "text"]) return;
    last = { stage, atMs };
    const plain = total === 0 ? stage : `${stage}: ${done} of ${total} ${unit}`;
    process.stderr.write(`${isJson ? JSON.stringify(progress) : plain}\n`);
  };
}

function createScratch(parent: string): string {
  const path = mkdtempSync(join(parent, "kv-backup-"));
  process.on("exit", () => rmSync(path, { recursive: true, force: true, maxRetries: 3 }));
  return path;
}

function openReader(url: string, flags: Flags, keys: Omit<KeySources, "recoveryKeyFile">): Reader {
  const given = flags["recovery-key"];
  if (given !== undefined && !existsSync(given))
    throw new UsageError("--recovery-key must name a file that exists");
  if (flags.follow || flags.promote !== undefined) assertPresent(url);
  const warn = (message: string) => process.stderr.write(`warning: ${message}\n`);
  const notReady = (): void => writeStatus(flags["status-file"], null);
  notReady();
  const waits = flags["plan-file"] !== undefined || flags.promote === "planned";
  const store = withRetries(openStore(url), {
    outageMsMax: waits ? Number.POSITIVE_INFINITY : OUTAGE_MS_MAX,
    signal: ending.signal,
    onOutage: ({ code, message }) => {
      notReady();
      warn(`${code}: ${message}; retrying`);
    },
  });
  const report = progressReporter(flags.progress === true);
  let scratch: string | undefined;
  return {
    store,
    cipher: new ArchiveKeys(store, {
      ...keys,
      recoveryKeyFile: given ?? flags["optional-recovery-key"],
    }),
    timeline: flags.timeline ?? null,
    target: readTarget(flags.to ?? "latest"),
    acceptsLoss: flags["accept-loss"] === true,
    scratch: () => {
      scratch ??= createScratch(flags.scratch ?? tmpdir());
      return scratch;
    },
    onProgress: (progress) => {
      // A standby isn't ready while it imports a full backup, since its old state is gone.
      if (progress.unit === "bytes") notReady();
      report(progress);
    },
    warn,
  };
}

async function restore(url: string, flags: Flags, argv: readonly string[]): Promise<object> {
  const config = loadConfig({
    argv,
    env: process.env,
    readFile: (path) => readFileSync(path, "utf8"),
  });
  const { load, unwrapRing } = keyAccess(flags, flags["key-service"] ?? config.keyService.socket);
  const firstMembers = flags.shards === undefined ? [] : readFirstMembers(flags.shards, config);
  if (typeof firstMembers === "string") throw new UsageError(firstMembers);
  if ([flags.plan, flags.to, flags.follow].filter((one) => one !== undefined).length > 1)
    throw new UsageError("use only one of --plan, --to and --follow");
  const reader = openReader(url, flags, {
    unwrapRing,
    loadRing: () => load(flags["key-ring"] ?? config.keyRingFile),
  });
  // Downloads count as heap growth, so by default V8 would run a GC after every few.
  setFlagsFromString("--heap-growing-percent=100");
  const result = await restoreArchive(await reach(reader, flags), {
    config,
    firstMembers,
    loadRing: () => load(config.keyRingFile),
    isOnlyIfBlank: flags["if-blank"] === true,
    plan: flags.plan === undefined ? null : parsePlan(flags.plan),
    standby: flags.follow
      ? { planFile: required(flags["plan-file"], "--plan-file"), statusFile: flags["status-file"] }
      : null,
  });
  return "restoredRevision" in result
    ? { ...result, hasArchive: config.backup.url !== "" }
    : result;
}

/**
 * Runs the `plan` command. With `--allow-empty`, an empty archive isn't an error. `--owner` names
 * the store that restores itself (NAMESPACE/NAME), and `--standby` the standby to promote, or
 * with `--follow` the one that is about to follow.
 */
async function plan(reader: Reader, { promote, ...flags }: Flags, url: string): Promise<object> {
  if (await isEmpty(reader)) {
    await assertNeverUsed(url);
    if (flags["allow-empty"]) return { isEmpty: true };
  }
  const standby = createHash("sha256")
    .update(flags.standby ?? randomUUID())
    .digest("hex")
    .slice(0, 16);
  if (promote === undefined) {
    if (flags.follow) return await planStandby(reader, standby);
    const [namespace = "", name = ""] = flags.owner?.split("/") ?? [];
    const isImplicit = flags["allow-empty"] && !reader.timeline && reader.target.type === "latest";
    return await planRestore(reader, isImplicit ? { namespace, name } : null);
  }
  if (promote !== "planned" && promote !== "forced")
    throw new UsageError("--promote must be planned or forced");
  return await planPromotion(reader, { isForced: promote === "forced", standby });
}

async function list({ store }: Reader): Promise<object> {
  const reader = new Timelines(store);
  const all = await reader.readAll();
  const timelines = [];
  for (const one of all)
    timelines.push(summarize({ ...one, periods: await reader.settledPeriods(one) }, all));
  return { timelines };
}

function prefixOf({ prefix = "", "prefix-base64": encoded }: Flags): Uint8Array {
  return encoded === undefined ? Buffer.from(prefix) : Buffer.from(encoded, "base64");
}

function changes(reader: Reader, flags: Flags): Promise<object> {
  const limit = Number(flags.limit ?? CHANGES.default);
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= CHANGES.max))
    throw new UsageError(`--limit must be from 1 to ${CHANGES.max}`);
  const from = flags.from === undefined ? null : readTarget(flags.from);
  return listChanges(reader, {
    from,
    limit,
    prefix: prefixOf(flags),
    isOnlyDeletes: flags.deletes === true,
  });
}

const commands = new Map<string, (reader: Reader, flags: Flags, url: string) => Promise<unknown>>([
  ["check", (reader, flags) => (flags["allow-full"] ? checkUnlessFull : checkStore)(reader)],
  ["list", list],
  ["plan", plan],
  ["test", testRestore],
  ["changes", changes],
  ["dump", (reader, flags) => dumpPrefix(reader, prefixOf(flags), process.stdout)],
  ["export", (reader, { file }) => exportFile(reader, required(file, "--file"))],
  [
    "prune",
    (reader, flags) =>
      pruneTimeline(
        { ...reader, timeline: required(flags.timeline, "--timeline") },
        { isDryRun: flags["dry-run"] === true, isForced: flags.force === true },
      ),
  ],
]);

async function run(
  name: string,
  subject: string,
  { flags, rest: settings }: { flags: Flags; rest: readonly string[] },
): Promise<unknown> {
  // Reject `--dry-run` and `--to` where unsupported, since ignoring them could destroy data.
  if (flags["dry-run"] && name !== "prune") throw new UsageError(`${name} has no --dry-run`);
  if ((flags.to ?? "latest") !== "latest" && (name === "prune" || flags.promote !== undefined))
    throw new UsageError("--to can't be combined with prune or --promote");
  if (name === "restore") return restore(subject, flags, settings);
  if (settings.length > 0) throw new UsageError(`unknown argument ${settings[0]}`);
  if (name === "keygen") return generateRecoveryKey(subject, flags["post-quantum"] === true);
  if (name === "versions") return listBucketChanges(subject).then((changes) => ({ changes }));
  if (name === "recipient") return readRecipient(subject);
  const command = commands.get(name);
  if (command === undefined) throw new UsageError(`unknown command ${name}`);
  const { load, unwrapRing } = keyAccess(flags, flags["key-service"] ?? "");
  const loadRing = async () =>
    flags["key-ring"] === undefined ? null : await load(flags["key-ring"]);
  const reader = openReader(subject, flags, { unwrapRing, loadRing });
  // The "changes" command never waits for more backups. It reports where the archive ends.
  const waiting = name === "changes" ? { ...flags, "no-wait": true } : flags;
  return await command(await reach(reader, waiting), flags, subject);
}

async function runArchiveCommand(name: string, [subject, ...words]: readonly string[]) {
  // Exit on these signals so that temporary files are removed. As PID 1, Node ignores them.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  const given = readFlags(words, options);
  const result = await run(name, required(subject, "the archive's URL"), given);
  return { result, file: given.flags["result-file"] };
}

try {
  const [name = "", ...words] = process.argv.slice(2);
  const { result, file } = isSnapshotCommand(name)
    ? await runSnapshotCommand(name, words, ending.signal)
    : await runArchiveCommand(name, words);
  if (result !== undefined) {
    if (file !== undefined) writeFileSync(file, JSON.stringify(result));
    process.stdout.write(`${JSON.stringify(result)}\n`);
  }
} catch (error) {
  const code = codeOf(error);
  const isUsage =
    error instanceof UsageError ||
    error instanceof ConfigError ||
    code.startsWith("ERR_PARSE_ARGS");
  const message = error instanceof Error ? error.message : String(error);
  process.stderr.write(
    isUsage || message.startsWith(code) ? `${message}\n` : `${code}: ${message}\n`,
  );
  process.exitCode = isUsage ? exitCodes.usage : exitCodes.failed;
} finally {
  ending.abort();
}
