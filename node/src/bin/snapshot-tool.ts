/**
 * Runs `kv snapshot inspect`, `verify`, `salvage` and `restore`, and `kv encryption wrap-keys`.
 * It works on files and needs no running node. A backup named `-` is read from standard input.
 *
 *   inspect FILE
 *   verify FILE --key-ring RING [--key-service SOCKET]
 *   wrap RING --key-service SOCKET
 *   salvage DATA_DIR FILE|--dry-run [--result-file FILE]
 *   salvage DATA_DIR... FILE     with one member of each shard
 *   restore FILE|URL|--salvage DATA_DIR [flags] [settings of the node, as main.ts takes them]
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
 *
 * It prints one JSON document, or a message on standard error.
 */

import { createReadStream, existsSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { stat, statfs } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { ArchiveError } from "../archive/index.ts";
import type { RecoveryArchive } from "../backup/archive/recovery.ts";
import { NewestData } from "../backup/archive/recovery.ts";
import { openRecoveryArchive } from "../backup/archive/recovery-archive.ts";
import { download, isWebAddress } from "../backup/download.ts";
import { awaitKeyService, KEY_SERVICE_WAIT_MS } from "../backup/key-service.ts";
import { salvageToFile } from "../backup/salvage.ts";
import { readShardChoice, type ShardFlags } from "../backup/shard-flags.ts";
import { type Config, ConfigError, loadConfig } from "../config/index.ts";
import {
  CryptoError,
  type KeyRing,
  KeyUse,
  KmsPlugin,
  keyIdOf,
  loadKeyRing,
  loadSavedKeyRing,
  parseKeyRing,
  ValueCipher,
  WrappedKeys,
  wrapKeyRing,
} from "../crypto/index.ts";
import {
  type BackupSummary,
  inspectDataDirectory,
  KEY_USE_FILE,
  openDataDir,
  type StateSource,
  StoppedMember,
  StorageError,
  scanBackup,
} from "../storage/index.ts";

const exitCodes = { done: 0, failed: 1, usage: 2 } as const;

const ending = new AbortController();

class UsageError extends Error {}

interface CheckedBackup extends BackupSummary {
  readonly bytes: number;
  /** The IDs of the encryption keys that the backup's values need. */
  readonly encryptionKeys: readonly string[];
  /** The number of decrypted values. Set only if a key ring was given. */
  readonly decryptedValues?: number;
}

const STANDARD_INPUT = "-";

/** Loads a key ring. @param socket the key service's socket, or "" if there is none */
function openRing(socket: string, load: (wrapped: WrappedKeys) => KeyRing): Promise<KeyRing> {
  const wrapped = new WrappedKeys(socket === "" ? null : new KmsPlugin(socket));
  return wrapped.whenOpened(() => load(wrapped));
}

/** Verifies a whole backup file. @param cipher if given, it must decrypt every value */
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

/** Opens a backup. @throws Error if it won't fit on the data directory's file system */
async function openBackup(
  source: string,
  { dataDir, storage }: Config,
  { authorizationFile, shards }: { authorizationFile: string | null; shards: number },
): Promise<AsyncIterable<Uint8Array>> {
  const { bavail, bsize } = await statfs(dataDir);
  // Allow more for a sharded backup, because a shard stores only its own part of the file.
  const bytesMax = shards * Math.max(0, bavail * bsize - storage.freeBytesMin);
  if (isWebAddress(source)) {
    const authorization = authorizationFile === null ? null : readText(authorizationFile).trim();
    return download(source, { authorization, bytesMax });
  }
  if (source === STANDARD_INPUT) return process.stdin;
  const { size } = await stat(source);
  if (size <= bytesMax) return createReadStream(source);
  throw new Error(`the backup has ${size} bytes, but only ${bytesMax} are available in ${dataDir}`);
}

interface RestoreFlags {
  readonly bump: number | null;
  readonly authorizationFile: string | null;
  readonly resultFile: string | null;
  readonly isOnlyIfBlank: boolean;
  readonly shardFlags: ShardFlags;
  readonly settings: readonly string[];
}

function readRestoreFlags(flags: readonly string[]): RestoreFlags {
  const shards = takeFlag(flags, "--shards");
  const time = takeFlag(shards.rest, "--restore-time");
  const revision = takeFlag(time.rest, "--bump-revision");
  const authorization = takeFlag(revision.rest, "--authorization-file");
  const result = takeFlag(authorization.rest, "--result-file");
  const bump = revision.value === null ? null : Number(revision.value);
  if (bump !== null && !(Number.isSafeInteger(bump) && bump > 0)) {
    throw new UsageError(`--bump-revision must be a whole number above 0, not ${revision.value}`);
  }
  return {
    bump,
    shardFlags: { shards: shards.value, time: time.value },
    authorizationFile: authorization.value,
    resultFile: result.value,
    isOnlyIfBlank: result.rest.includes("--if-blank"),
    settings: result.rest.filter((flag) => flag !== "--if-blank"),
  };
}

/** Opens a stopped member. @throws StorageError NO_DATA if blank, and as `StoppedMember.open` */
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

/** @throws UsageError if writing to one of the paths would change `directory` */
function assertOutside(directory: string, paths: readonly (string | null)[]): void {
  const prefixOf = (path: string): string => join(realPath(resolve(path)), sep);
  for (const path of paths) {
    if (path === null || !prefixOf(path).startsWith(prefixOf(directory))) continue;
    throw new UsageError(`${path} is in ${directory}, which salvage never changes`);
  }
}

function report(result: object, resultFile: string | null): object {
  if (resultFile !== null) writeFileSync(resultFile, JSON.stringify(result));
  return result;
}

interface ArchiveFlags {
  readonly rest: readonly string[];
  /** Opens the archive. @param node the node's settings and key ring, during a restore */
  open(node?: { readonly config: Config; readonly ring: KeyRing }): Promise<RecoveryArchive>;
}

function readArchiveFlags(words: readonly string[]): ArchiveFlags {
  const url = takeFlag(words, "--archive");
  const ringFile = takeFlag(url.rest, "--key-ring");
  const recoveryKey = takeFlag(ringFile.rest, "--recovery-key");
  const service = takeFlag(recoveryKey.rest, "--key-service");
  const isSkipped = service.rest.includes("--skip-archive");
  if (isSkipped && url.value !== null)
    throw new UsageError("use only one of --archive and --skip-archive");
  const open: ArchiveFlags["open"] = async (node) => {
    if (isSkipped) return "skipped";
    const [file, socket] = [ringFile.value, service.value ?? node?.config.keyService.socket ?? ""];
    const loadRing = async (): Promise<KeyRing | null> =>
      file === null
        ? (node?.ring ?? null)
        : await openRing(socket, (wrapped) => loadSavedKeyRing(file, wrapped));
    const unwrap = (text: string, path: string): Promise<KeyRing> =>
      openRing(socket, (wrapped) => parseKeyRing(text, path, wrapped));
    const unwrapRing = socket === "" ? null : unwrap;
    const keys = { loadRing, unwrapRing, recoveryKeyFile: recoveryKey.value ?? undefined };
    const named = url.value ?? node?.config.backup.url ?? "";
    return await openRecoveryArchive(named, keys, ending.signal);
  };
  return { open, rest: service.rest.filter((word) => word !== "--skip-archive") };
}

async function salvage(words: readonly string[]): Promise<object> {
  const archiveFlags = readArchiveFlags(words);
  const { value: resultFile, rest } = takeFlag(archiveFlags.rest, "--result-file");
  const isDryRun = rest.includes("--dry-run");
  const names = rest.filter((word) => word !== "--dry-run");
  const directories = isDryRun ? names : names.slice(0, -1);
  const [file = null] = names.slice(directories.length);
  const isBad = (name: string): boolean => name === "" || name.startsWith("-");
  if ((isDryRun ? names.length !== 1 : names.length < 2) || names.some(isBad)) {
    throw new UsageError("salvage needs a data directory, and either a file or --dry-run");
  }
  for (const directory of directories) assertOutside(directory, [file, resultFile]);
  if (file === null) return report(inspectDataDirectory(names[0] ?? ""), resultFile);
  const summarize = async (path: string): Promise<object> => {
    const { clusterId: _id, node: _node, createdAt: _at, ...contents } = await check(path, null);
    return contents;
  };
  const archive = await archiveFlags.open();
  const open = (members: readonly StoppedMember[]): Promise<object> => {
    const directory = directories[members.length];
    if (directory === undefined) return salvageToFile({ members, archive }, file, summarize);
    return withMember(directory, (member) => open([...members, member]));
  };
  return report(await open([]), resultFile);
}

async function restore(words: readonly string[]): Promise<object> {
  const isWaiting = words.includes("--wait-for-key-service");
  const others = words.filter((word) => word !== "--wait-for-key-service");
  const { value: survivor, rest } = takeFlag(others, "--salvage");
  const archiveFlags = readArchiveFlags(rest);
  const [backup = "", ...flags] = survivor === null ? rest : ["", ...archiveFlags.rest];
  if (survivor === null && (backup === "" || backup.startsWith("--"))) {
    throw new UsageError("name a backup file first, or a data directory with --salvage");
  }
  const { bump, authorizationFile, resultFile, isOnlyIfBlank, settings, shardFlags } =
    readRestoreFlags(flags);
  const config = loadConfig({ argv: settings, env: process.env, readFile: readText });
  if (survivor !== null && (shardFlags.shards ?? shardFlags.time) !== null)
    throw new UsageError("--shards and --restore-time are for a backup, not for --salvage");
  const choice = survivor === null ? readShardChoice(shardFlags, config, Date.now()) : null;
  if (typeof choice === "string") throw new UsageError(choice);
  if (survivor !== null) assertOutside(survivor, [config.dataDir, resultFile]);
  const load = (wrapped: WrappedKeys): KeyRing => loadKeyRing(config.keyRingFile, wrapped).ring;
  const open = (): Promise<KeyRing> => openRing(config.keyService.socket, load);
  const ring = await awaitKeyService(open, isWaiting ? KEY_SERVICE_WAIT_MS : 0);
  const cipher = new ValueCipher(ring);
  const directory = openDataDir(config.dataDir, { name: config.name });
  const restoreFrom = (from: StateSource): Promise<object> =>
    directory.restore({
      ...config.advertise,
      from,
      revisionAfter: revisionAfter(bump, choice?.timeMs ?? Date.now()),
      onValue: (key, sealed) => cipher.open(key, sealed),
      // Record the ring before the member exists, so that it can't start with another.
      beforeCommit: () => KeyUse.record(join(directory.path, KEY_USE_FILE), ring),
    });
  try {
    const { identity } = directory;
    if (isOnlyIfBlank && identity !== null) return report({ identity }, resultFile);
    const result =
      survivor === null
        ? restoreFrom({
            type: "backup",
            bytes: await openBackup(backup, config, {
              authorizationFile,
              shards: choice?.firstMembers.length ?? 1,
            }),
            ...(choice && { choice }),
          })
        : withMember(survivor, async (member) => {
            const archive = await archiveFlags.open({ config, ring });
            return await restoreFrom({ type: "member", member: new NewestData(member, archive) });
          });
    return report(await result, resultFile);
  } finally {
    directory.close();
  }
}

/**
 * Extracts `--name value` or `--name=value`, and returns it with the remaining flags.
 * @throws UsageError when the value is missing or empty
 */
function takeFlag(
  flags: readonly string[],
  name: string,
): { readonly value: string | null; readonly rest: readonly string[] } {
  const at = flags.findIndex((flag) => flag === name || flag.startsWith(`${name}=`));
  const flag = flags[at];
  if (flag === undefined) return { value: null, rest: flags };
  const isSeparate = flag === name;
  const value = isSeparate ? flags[at + 1] : flag.slice(name.length + 1);
  if (value === undefined || value === "") {
    throw new UsageError(`${name} needs a value (an unset variable?)`);
  }
  return { value, rest: flags.toSpliced(at, isSeparate ? 2 : 1) };
}

async function run([command, ...words]: readonly string[]): Promise<object> {
  if (command === "restore") return restore(words);
  if (command === "salvage") return salvage(words);
  const { value: ringFile, rest: others } = takeFlag(words, "--key-ring");
  const { value: socket, rest } = takeFlag(others, "--key-service");
  const [file, ...unknown] = rest;
  if (file === undefined) throw new UsageError("name a backup file");
  if (command === "wrap" && socket !== null && ringFile === null && unknown.length === 0) {
    return await wrapKeyRing(file, new KmsPlugin(socket));
  }
  if (unknown.length > 0 || (command !== "inspect" && command !== "verify")) {
    throw new UsageError(`unknown arguments: ${[command, ...rest].join(" ")}`);
  }
  if (ringFile !== null) {
    const ring = await openRing(socket ?? "", (wrapped) => loadSavedKeyRing(ringFile, wrapped));
    return check(file, new ValueCipher(ring));
  }
  if (command === "inspect") return check(file, null);
  throw new UsageError(
    "verify needs --key-ring FILE to decrypt the values; `kv snapshot inspect` checks a backup " +
      "without decrypting it",
  );
}

function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof StorageError || error instanceof ArchiveError)
    return `${error.code}: ${error.message}`;
  if (!(error instanceof CryptoError)) return error.message;
  if (error.code === "KEY_SERVICE_UNAVAILABLE") return error.message;
  return `${error.message}; use the key ring of the cluster that the data came from`;
}

try {
  process.stdout.write(`${JSON.stringify(await run(process.argv.slice(2)))}\n`);
  process.exitCode = exitCodes.done;
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  const isUsage = error instanceof UsageError || error instanceof ConfigError;
  process.exitCode = isUsage ? exitCodes.usage : exitCodes.failed;
} finally {
  ending.abort();
}
