/**
 * The backup tool's commands behind `kv snapshot` and `kv encryption wrap-keys`. They work on files
 * and need no running node. A backup named `-` is read from standard input.
 *
 *   inspect FILE
 *   verify FILE --key-ring RING [--key-service SOCKET]
 *   wrap RING --key-service SOCKET
 *   salvage DATA_DIR FILE|--dry-run [--result-file FILE]
 *   salvage DATA_DIR... FILE     with one member of each shard that has any left
 *   restore-snapshot FILE|URL|--salvage DATA_DIR [flags] [settings of the node, as for main.ts]
 *     --replace CLUSTER_ID       rebuild only this lost shard, from the backup or else the archive
 *     --abandon CLUSTER_ID       instead of a backup: build an empty shard to replace this one
 *     --bump-revision N          how far the revision moves ahead; default: to the current time
 *     --shards NAME=ADDRESS,...  for a sharded backup: the node that each shard is restored on
 *     --restore-time TIME        with --shards: the current time, the same for all shards
 *     --authorization-file FILE  value of the `Authorization` header for a URL
 *     --wait-for-key-service     retry for two minutes while the key service is unavailable
 *     --if-blank                 succeed without a change if the node already has data
 *     --result-file FILE         also write the result there
 *
 * Both kinds of salvage use the archive where it's ahead of a member:
 *     --archive URL              default for a restore: the setting `backup.url`
 *     --skip-archive             use only the members' data
 *     --key-ring, --recovery-key, --key-service     its keys; a restore has those of the node
 */

import { createReadStream, existsSync, readFileSync, realpathSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { type Config, loadConfig } from "../config/index.ts";
import {
  CryptoError,
  type KeyRing,
  KeyUse,
  KmsPlugin,
  keyIdOf,
  loadKeyRing,
  ValueCipher,
  wrapKeyRing,
} from "../crypto/index.ts";
import { SHARDS_MAX } from "../kv/index.ts";
import {
  inspectDataDirectory,
  KEY_USE_FILE,
  openDataDir,
  type SalvageSource,
  StoppedMember,
  StorageError,
} from "../storage/index.ts";
import { download, isWebAddress } from "./download.ts";
import { keyAccess } from "./key-service.ts";
import { type BackupSummary, scanBackup } from "./restore/backup-reader.ts";
import { abandonedShard, backedUpShard } from "./restore/lost-shard.ts";
import { NewestData, type RecoveryArchive } from "./restore/recovery.ts";
import { openRecoveryArchive } from "./restore/recovery-archive.ts";
import { restoreMember, type StateSource } from "./restore/restore-member.ts";
import { salvageToFile } from "./salvage.ts";
import { readShardChoice } from "./shard-flags.ts";
import { type FlagsOf, flag, readFlags, text, UsageError } from "./tool-flags.ts";

const options = {
  "key-ring": text,
  "key-service": text,
  // Accept and ignore `--progress`, because the programs that run this tool always pass it.
  progress: flag,
  // Flags of `salvage` and `restore-snapshot`.
  archive: text,
  "skip-archive": flag,
  "recovery-key": text,
  "result-file": text,
  // Flags of `salvage`.
  "dry-run": flag,
  // Flags of `restore-snapshot`.
  salvage: text,
  replace: text,
  abandon: text,
  "bump-revision": text,
  shards: text,
  "restore-time": text,
  "authorization-file": text,
  "wait-for-key-service": flag,
  "if-blank": flag,
} as const;

const KEY_FLAGS = ["key-ring", "key-service", "progress"];
const SALVAGE_FLAGS = ["archive", "skip-archive", "recovery-key", "result-file", "dry-run"];

/** The flags that each command accepts. */
const commandFlags = new Map<string, readonly string[]>([
  ["inspect", KEY_FLAGS],
  ["verify", KEY_FLAGS],
  ["wrap", KEY_FLAGS],
  ["salvage", [...KEY_FLAGS, ...SALVAGE_FLAGS]],
  ["restore-snapshot", Object.keys(options).filter((name) => name !== "dry-run")],
]);

interface Call {
  readonly flags: FlagsOf<typeof options>;
  /** The words that aren't the command's own flags. */
  readonly rest: readonly string[];
  /** Aborts downloads when the tool ends. */
  readonly signal: AbortSignal;
}

interface CheckedBackup extends BackupSummary {
  readonly bytes: number;
  /** The IDs of the encryption keys that the backup's values need. */
  readonly encryptionKeys: readonly string[];
  /** The number of decrypted values. Set only if a key ring was given. */
  readonly decryptedValues?: number;
}

const STANDARD_INPUT = "-";

/**
 * Verifies a whole backup file.
 * @param cipher if given, it must decrypt every value
 */
async function check(file: string, cipher: ValueCipher | null): Promise<CheckedBackup> {
  let bytes = 0;
  async function* counted(): AsyncGenerator<Uint8Array, void> {
    for await (const piece of file === STANDARD_INPUT ? process.stdin : createReadStream(file)) {
      bytes += piece.length;
      yield piece;
    }
  }
  const keys = new Set<string>();
  let decryptedValues = 0;
  const summary = await scanBackup(counted(), (key, sealed) => {
    keys.add(keyIdOf(sealed));
    if (cipher?.open(key, sealed) !== undefined) decryptedValues += 1;
  });
  const checked = { ...summary, bytes, encryptionKeys: [...keys].sort() };
  return cipher === null ? checked : { ...checked, decryptedValues };
}

/**
 * The first revision of the restored cluster: the time in microseconds. No cluster writes that
 * fast, so it's ahead of everything that clients have seen, even in a cluster that was restored
 * from the same backup before.
 */
function revisionAfter(bump: number | null, nowMs: number) {
  return (revision: number, revisionMin = 0): number => {
    const next = Math.max(revisionMin, bump === null ? nowMs * 1000 : revision + bump);
    if (next > revision && Number.isSafeInteger(next)) return next;
    throw new UsageError(
      `revision ${next} can't follow revision ${revision} of the backup: check the clock, or set ` +
        "--bump-revision",
    );
  };
}

function readText(path: string): string {
  return readFileSync(path, "utf8");
}

/**
 * Opens a backup.
 * @throws Error if it won't fit on the data directory's file system
 */
async function openBackup(
  source: string,
  { dataDir, storage }: Config,
  { authorizationFile, shards }: { authorizationFile: string | undefined; shards: number },
): Promise<AsyncIterable<Uint8Array>> {
  const { bavail, bsize } = await statfs(dataDir);
  // Limit the backup's size to the free disk space times its shards, as only one is restored here.
  const bytesMax = shards * Math.max(0, bavail * bsize - storage.freeBytesMin);
  if (isWebAddress(source)) {
    const authorization = authorizationFile ? readText(authorizationFile).trim() : null;
    return download(source, { authorization, bytesMax });
  }
  if (source === STANDARD_INPUT) return process.stdin;
  const { size } = await stat(source);
  if (size <= bytesMax) return createReadStream(source);
  throw new Error(`the backup has ${size} bytes, but only ${bytesMax} are available in ${dataDir}`);
}

/**
 * Opens a stopped member.
 * @throws StorageError NO_DATA if blank, and as `StoppedMember.open`
 */
async function withMember<T>(
  directory: string,
  use: (member: StoppedMember) => Promise<T>,
): Promise<T> {
  const member = StoppedMember.open(directory);
  if (member === null) {
    const message = `${directory} is blank: name the data directory of a member that has data`;
    throw new StorageError("NO_DATA", message);
  }
  try {
    return await use(member);
  } finally {
    member.close();
  }
}

/** Resolves symbolic links in the part of a path that exists. */
function realPath(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPath(dirname(path)), basename(path));
}

/**
 * Checks that no output path is inside `directory`.
 * @throws UsageError
 */
function assertOutside(directory: string, paths: readonly (string | undefined)[]): void {
  const prefixOf = (path: string): string => join(realPath(resolve(path)), sep);
  for (const path of paths) {
    if (path === undefined || !prefixOf(path).startsWith(prefixOf(directory))) continue;
    throw new UsageError(`${path} is in ${directory}, which salvage never changes`);
  }
}

/**
 * Opens the archive.
 * @param node the node's settings and key ring, during a restore
 */
async function openArchive(
  { flags, signal }: Call,
  node?: { readonly config: Config; readonly ring: KeyRing },
): Promise<RecoveryArchive> {
  if (flags["skip-archive"]) return "skipped";
  const socket = flags["key-service"] ?? node?.config.keyService.socket ?? "";
  const { load, unwrapRing } = keyAccess({}, socket);
  const file = flags["key-ring"];
  const loadRing = async () => (file === undefined ? (node?.ring ?? null) : await load(file));
  const keys = { loadRing, unwrapRing, recoveryKeyFile: flags["recovery-key"] };
  return await openRecoveryArchive(flags.archive ?? node?.config.backup.url ?? "", keys, signal);
}

async function salvage(call: Call): Promise<object> {
  const { flags, rest: names } = call;
  const directories = flags["dry-run"] ? names : names.slice(0, -1);
  const [file] = names.slice(directories.length);
  const isBad = (name: string): boolean => name === "" || name.startsWith("-");
  if ((flags["dry-run"] ? names.length !== 1 : names.length < 2) || names.some(isBad)) {
    throw new UsageError("salvage needs a data directory, and either a file or --dry-run");
  }
  for (const directory of directories) assertOutside(directory, [file, flags["result-file"]]);
  if (file === undefined) return inspectDataDirectory(names[0] ?? "");
  const summarize = async (path: string): Promise<object> => {
    const { clusterId: _id, node: _node, createdAt: _at, ...contents } = await check(path, null);
    return contents;
  };
  const archive = await openArchive(call);
  const open = (members: readonly StoppedMember[]): Promise<object> => {
    const directory = directories[members.length];
    if (directory === undefined) return salvageToFile({ members, archive }, file, summarize);
    return withMember(directory, (member) => open([...members, member]));
  };
  return await open([]);
}

const ARCHIVE_FLAGS = ["archive", "skip-archive", "key-ring", "recovery-key", "key-service"];

/**
 * Checks that the flags name one source of data.
 * @param backup empty if none is named
 */
function checkSource(flags: Call["flags"], backup: string): void {
  const [mode, other] = ["salvage", "replace", "abandon"].filter((name) => name in flags);
  if (other) throw new UsageError(`use only one of --${mode} and --${other}`);
  if (mode === undefined && backup === "")
    throw new UsageError("name a backup file first, or a data directory with --salvage");
  const clusterId = flags.replace ?? flags.abandon;
  if (clusterId !== undefined && !/^[0-9a-f]{32}$/.test(clusterId))
    throw new UsageError(`--${mode} takes the lost shard's cluster ID, not ${clusterId}`);
  const shared = ["shards", "restore-time"].find((name) => mode !== undefined && name in flags);
  if (shared) throw new UsageError(`--${shared} is not for --${mode}`);
  const readsArchive = backup === "" && mode !== "abandon";
  const unused = ARCHIVE_FLAGS.find((name) => !readsArchive && name in flags);
  if (unused)
    throw new UsageError(`--${unused} is only for --salvage, or --replace without a file`);
}

/** Checks the arguments of a restore, and loads the node's settings. */
function readRestore({ flags, rest }: Call) {
  const { salvage: survivor, "bump-revision": givenBump } = flags;
  const hasFile = (survivor ?? flags.abandon) === undefined && rest[0]?.startsWith("--") === false;
  const [backup = "", ...settings] = hasFile ? rest : ["", ...rest];
  checkSource(flags, backup);
  const bump = givenBump === undefined ? null : Number(givenBump);
  if (bump !== null && !(Number.isSafeInteger(bump) && bump > 0))
    throw new UsageError(`--bump-revision must be a whole number above 0, not ${givenBump}`);
  const config = loadConfig({ argv: settings, env: process.env, readFile: readText });
  const lostId = flags.replace ?? flags.abandon;
  if (lostId !== undefined && config.sharding.shard < 0)
    throw new UsageError("replacing a shard needs the setting sharding.shard");
  const choice = (survivor ?? lostId) ? null : readShardChoice(flags, config, Date.now());
  if (typeof choice === "string") throw new UsageError(choice);
  if (survivor) assertOutside(survivor, [config.dataDir, flags["result-file"]]);
  return { backup, bump, config, choice };
}

/**
 * Opens the data for a shard without a survivor.
 * @param backup empty to use the archive
 */
async function openLostShard(
  call: Call,
  backup: string,
  node: { readonly config: Config; readonly ring: KeyRing },
): Promise<SalvageSource> {
  const { abandon, replace = "", "authorization-file": authorizationFile } = call.flags;
  const lost = { shard: node.config.sharding.shard, clusterId: abandon ?? replace };
  if (abandon !== undefined) return abandonedShard(lost);
  if (backup !== "") {
    const bytes = await openBackup(backup, node.config, { authorizationFile, shards: SHARDS_MAX });
    return backedUpShard(bytes, lost);
  }
  const archive = await openArchive(call, node);
  if (typeof archive !== "string") return new NewestData(lost.clusterId, archive);
  throw new UsageError("--replace needs a backup file or an archive");
}

async function restore(call: Call): Promise<object> {
  const { flags } = call;
  const { backup, bump, config, choice } = readRestore(call);
  const { open } = keyAccess(flags, config.keyService.socket);
  const ring = await open((wrapped) => loadKeyRing(config.keyRingFile, wrapped).ring);
  const cipher = new ValueCipher(ring);
  const directory = openDataDir(config.dataDir, { name: config.name });
  const restoreFrom = (from: StateSource): Promise<object> =>
    restoreMember(directory, {
      ...config.advertise,
      from,
      revisionAfter: revisionAfter(bump, choice?.timeMs ?? Date.now()),
      onValue: (key, sealed) => cipher.open(key, sealed),
      // Record the encryption keys' IDs, so that the restored node can't start with other keys.
      beforeCommit: () => KeyUse.record(join(directory.path, KEY_USE_FILE), ring),
    });
  try {
    const { identity } = directory;
    if (flags["if-blank"] && identity !== null) return { identity };
    if (flags.salvage !== undefined) {
      return await withMember(flags.salvage, async (member) => {
        const archive = await openArchive(call, { config, ring });
        const { lastTerm, lastIndex } = member.summary;
        const from = { type: "member", member: new NewestData(member, archive) } as const;
        return { ...(await restoreFrom(from)), lastEntry: `${lastTerm}/${lastIndex}` };
      });
    }
    if ((flags.replace ?? flags.abandon) !== undefined) {
      const member = await openLostShard(call, backup, { config, ring });
      return await restoreFrom({ type: "member", member });
    }
    const bytes = await openBackup(backup, config, {
      authorizationFile: flags["authorization-file"],
      shards: choice?.firstMembers.length ?? 1,
    });
    return await restoreFrom({ type: "backup", bytes, ...(choice && { choice }) });
  } finally {
    directory.close();
  }
}

async function run(name: string, call: Call): Promise<object> {
  if (name === "restore-snapshot") return restore(call);
  if (name === "salvage") return salvage(call);
  const { "key-ring": ringFile, "key-service": socket = "" } = call.flags;
  const [file, ...unknown] = call.rest;
  if (file === undefined) throw new UsageError("name a backup file");
  if (unknown.length > 0 || (name === "wrap" && (socket === "" || ringFile !== undefined)))
    throw new UsageError(`unknown arguments: ${[name, ...call.rest].join(" ")}`);
  if (name === "wrap") return await wrapKeyRing(file, new KmsPlugin(socket));
  if (ringFile) return check(file, new ValueCipher(await keyAccess({}, socket).load(ringFile)));
  if (name === "inspect") return check(file, null);
  throw new UsageError(
    "verify needs --key-ring FILE to decrypt the values; `kv snapshot inspect` checks a backup " +
      "without decrypting it",
  );
}

export function isSnapshotCommand(name: string): boolean {
  return commandFlags.has(name);
}

/**
 * Runs a command.
 * @returns its result, and the file that `--result-file` names
 */
export async function runSnapshotCommand(
  name: string,
  words: readonly string[],
  signal: AbortSignal,
): Promise<{ readonly result: object; readonly file: string | undefined }> {
  const { flags, rest } = readFlags(words, options);
  for (const [given, value] of Object.entries(flags)) {
    if (!commandFlags.get(name)?.includes(given)) throw new UsageError(`${name} has no --${given}`);
    if (value === "") throw new UsageError(`--${given} needs a value (an unset variable?)`);
  }
  if (flags["skip-archive"] && flags.archive !== undefined)
    throw new UsageError("use only one of --archive and --skip-archive");
  try {
    return { result: await run(name, { flags, rest, signal }), file: flags["result-file"] };
  } catch (cause) {
    if (!(cause instanceof CryptoError) || cause.code === "KEY_SERVICE_UNAVAILABLE") throw cause;
    const advice = "use the key ring of the cluster that the data came from";
    throw new Error(`${cause.message}; ${advice}`, { cause });
  }
}
