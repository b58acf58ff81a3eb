/**
 * The data directory of a local cluster. It's created once, locked while in use, and never shared
 * with another cluster.
 *
 *   cluster.json     the cluster record; written last, so it marks the directory as complete
 *   LOCK LOCK.owner  see `lockDirectory`
 *   secrets/         HS256 secret of the tokens, secret and certificates of the peers, key ring of
 *                    the values, recovery key of the archive
 *   policies.yaml    the policies
 *   token            a ready-made token
 *   port             the balancer's port in the last run, for `kv`
 *   ca.pem           the CA for clients; only while the cluster uses TLS
 *   node-N/          config.yaml, log, pid and data/ of each node
 *   shard-S/node-N/  the same for each shard but 0
 *   drained/         a former shard, while it's being deleted
 *   removed/         directories of removed members
 *   promotion.json   the plan with which `kv promote` ends a standby
 *   recovering/ recovered/  only during a recovery, or in a standby, see recovery.ts
 */
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { LaunchError, messageOf } from "./launch-error.ts";
import { type LaunchSettings, type LocalNode, shardDirectory } from "./launch-settings.ts";
import { adviseWithoutData } from "./lost-data.ts";
import { writePrivateFile } from "./private-files.ts";

const RECORD_FORMAT = "kvcluster.io/local-cluster";

/** The content of `cluster.json`: what a local cluster keeps between runs. */
export interface ClusterRecord {
  readonly format: typeof RECORD_FORMAT;
  readonly version: 1;
  readonly createdAt: string;
  /** The cluster ID, or null until node 1 has been bootstrapped. */
  readonly clusterId: string | null;
  /** The number of nodes in the last run. */
  readonly nodes: number;
  /** The number of shards that the user last requested. More shards may still have data. */
  readonly shards: number;
  /** The first peer port. It can't change in a multi-node cluster, as members store addresses. */
  readonly peerPortBase: number;
  /** The archive's URL and the public half of the recovery key. `kv backup` reads them too. */
  readonly archive: { readonly url: string; readonly recipient: string } | null;
  /** The backup history (timeline) that the cluster last reported, if any, for `kv backup`. */
  readonly timeline: string | null;
  /** The backup this cluster was restored from, kept to warn until the user turns backups on. */
  readonly unarchivedSource: string | null;
  /** Path of the key file that decrypts backups (RECOVERY_KEY), or null for the default file. */
  readonly recoveryKeyFile: string | null;
  /** The archive that a standby follows until promoted. The timeline is empty unless given. */
  readonly standby: { readonly url: string; readonly timeline: string } | null;
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 1;
}

function isTextOrNull(value: unknown): value is string | null {
  return value === null || typeof value === "string";
}

function hasTexts<Name extends string>(
  value: unknown,
  names: readonly Name[],
): value is Record<Name, string> {
  return names.every((name) => typeof Object(value)[name] === "string");
}

/** Parses `cluster.json`. Returns the record, or an error that describes what is wrong. */
function decodeClusterRecord(text: string): ClusterRecord | { readonly error: string } {
  let document: Partial<Record<keyof ClusterRecord, unknown>>;
  try {
    document = Object(JSON.parse(text));
  } catch {
    // Invalid JSON means that a write was interrupted, or that another tool owns the file.
    return { error: "it is not JSON" };
  }
  const { format, version, createdAt, clusterId, nodes, shards = 1, peerPortBase } = document;
  const { archive = null, recoveryKeyFile = null, standby = null } = document;
  const { timeline = null, unarchivedSource = null } = document;
  if (format !== RECORD_FORMAT) return { error: 'unknown "format"' };
  if (version !== 1) return { error: `unsupported version ${String(version)} (expected 1)` };
  const isWhole =
    typeof createdAt === "string" &&
    isTextOrNull(clusterId) &&
    isCount(nodes) &&
    isCount(shards) &&
    isCount(peerPortBase) &&
    (archive === null || hasTexts(archive, ["url", "recipient"])) &&
    isTextOrNull(timeline) &&
    isTextOrNull(unarchivedSource) &&
    isTextOrNull(recoveryKeyFile) &&
    (standby === null || hasTexts(standby, ["url", "timeline"]));
  if (!isWhole) return { error: "a field is missing or damaged" };
  const backups = { archive, timeline, unarchivedSource, recoveryKeyFile, standby };
  return { format, version, createdAt, clusterId, nodes, shards, peerPortBase, ...backups };
}

/**
 * The lock file that keeps two local clusters from sharing a data directory. SQLite locks this
 * empty file exclusively. The kernel releases the lock however the process ends, so it's never
 * stale.
 */
const LOCK_FILE = "LOCK";
/** A file that describes the lock's holder, only for the error message of a second process. */
const LOCK_OWNER_FILE = "LOCK.owner";
const SQLITE_BUSY = 5;

export interface DirectoryLock {
  release(): void;
}

/**
 * Locks the data directory.
 * @throws LaunchError naming the process that holds the lock
 */
function lockDirectory(directory: string): DirectoryLock {
  const path = join(directory, LOCK_FILE);
  let database: DatabaseSync;
  try {
    closeSync(openSync(path, "a", 0o600));
    database = new DatabaseSync(path, { timeout: 0 });
  } catch (cause) {
    throw new LaunchError(`${path} cannot be opened: ${messageOf(cause)}`, { cause });
  }
  try {
    // Take SQLite's exclusive lock. Nothing is written, so no journal file is needed.
    database.exec("PRAGMA journal_mode = MEMORY; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE");
  } catch (cause) {
    database.close();
    throw lockError(directory, cause);
  }
  const since = new Date().toISOString();
  const owner = `process ${process.pid}, since ${since}`;
  writeFileSync(join(directory, LOCK_OWNER_FILE), `${owner}\n`, { mode: 0o600 });
  return { release: () => database.close() };
}

function lockError(directory: string, cause: unknown): LaunchError {
  const isBusy = cause instanceof Error && "errcode" in cause && cause.errcode === SQLITE_BUSY;
  if (!isBusy) {
    return new LaunchError(`${directory} cannot be locked: ${messageOf(cause)}`, { cause });
  }
  const ownerFile = join(directory, LOCK_OWNER_FILE);
  const owner = existsSync(ownerFile) ? readFileSync(ownerFile, "utf8").trim() : "another process";
  return new LaunchError(
    `a local cluster is already running in ${directory} (${owner}).\n` +
      "Stop it, or start this one with another directory and ports (KV_DATA, HTTP_PORT_BASE, …).",
    { cause },
  );
}

const RECORD_FILE = "cluster.json";
const SECRETS_DIRECTORY = "secrets";
const NODE_DIRECTORY = /^node-\d+$/;
const DRAINED_DIRECTORY = "drained";
/** Names of the files that an interrupted first start may leave behind. */
const EARLY_NAMES: readonly string[] = [
  LOCK_FILE,
  LOCK_OWNER_FILE,
  SECRETS_DIRECTORY,
  `${RECORD_FILE}.partial`,
];
const NAMES_SHOWN_MAX = 5;

/** Paths of the cluster's secret files. */
export interface SecretFiles {
  readonly tokenSecret: string;
  readonly peerSecret: string;
  readonly keyRing: string;
  readonly policies: string;
  /** The recovery key, created if ARCHIVE is set without RECOVERY_KEY. Nodes never read it. */
  readonly recoveryKey: string;
  /** The CA for peer connections. The first start creates it and the peer certificates. */
  readonly peerCa: string;
  /** The directory that has a certificate for each node. */
  readonly peerCertificates: string;
  /** The CA for client TLS, with its key. The first start with TLS creates all three TLS files. */
  readonly caWithKey: string;
  readonly certificate: string;
  readonly certificateKey: string;
  /** The CA's certificate without its key. */
  readonly ca: string;
}

export class ClusterDirectory {
  readonly path: string;
  readonly secrets: SecretFiles;
  readonly tokenFile: string;
  readonly portFile: string;
  readonly caFile: string;
  /** Messages about repairs that were made while opening the directory. */
  readonly notices: readonly string[];
  readonly #lock: DirectoryLock;
  #record: ClusterRecord;

  constructor(
    path: string,
    opened: { lock: DirectoryLock; record: ClusterRecord; notices: string[] },
  ) {
    this.path = path;
    this.secrets = secretFilesOf(path);
    this.tokenFile = join(path, "token");
    this.portFile = join(path, "port");
    this.caFile = this.secrets.ca;
    this.notices = opened.notices;
    this.#lock = opened.lock;
    this.#record = opened.record;
  }

  get record(): ClusterRecord {
    return this.#record;
  }

  update(change: Partial<Omit<ClusterRecord, "format" | "version" | "createdAt">>): void {
    const { clusterId = this.#record.clusterId } = change;
    // Forget the ID of the backup history if the cluster ID changes, as it does in a restore.
    const timeline = clusterId === this.#record.clusterId ? this.#record.timeline : null;
    this.#record = { ...this.#record, timeline, ...change };
    writeRecord(this.path, this.#record);
  }

  /** Returns the IDs of a shard's nodes that have a directory, in ascending order. */
  nodeIds(shard = 0): readonly number[] {
    return numbersIn(shardDirectory(this.path, shard), "node");
  }

  /** Returns the numbers of the shards that have a directory, except 0, in ascending order. */
  shardNumbers(): readonly number[] {
    return numbersIn(this.path, "shard");
  }

  /** Deletes a former shard's directory. Renaming it first makes that atomic in a crash. */
  deleteShard(shard: number): void {
    const drained = join(this.path, DRAINED_DIRECTORY);
    renameSync(shardDirectory(this.path, shard), drained);
    rmSync(drained, { recursive: true });
  }

  /**
   * Moves a former member's directory to `removed/`.
   * @returns the new path
   */
  setAside(node: LocalNode): string {
    const removed = join(this.path, "removed");
    mkdirSync(removed, { recursive: true, mode: 0o700 });
    const target = join(removed, `${node.name}-${new Date().toISOString().replaceAll(":", "-")}`);
    renameSync(node.directory, target);
    return target;
  }

  release(): void {
    this.#lock.release();
  }
}

/** Returns the numbers of the directory entries that are named like `node-1`, sorted. */
function numbersIn(path: string, kind: "node" | "shard"): readonly number[] {
  const pattern = new RegExp(`^${kind}-[1-9]\\d*$`);
  return (existsSync(path) ? readdirSync(path) : [])
    .filter((name) => pattern.test(name))
    .map((name) => Number(name.slice(kind.length + 1)))
    .sort((a, b) => a - b);
}

function secretFilesOf(path: string): SecretFiles {
  return {
    tokenSecret: join(path, SECRETS_DIRECTORY, "jwt-secret"),
    peerSecret: join(path, SECRETS_DIRECTORY, "peer-secret"),
    keyRing: join(path, SECRETS_DIRECTORY, "key-ring.json"),
    recoveryKey: join(path, SECRETS_DIRECTORY, "recovery-key.txt"),
    policies: join(path, "policies.yaml"),
    peerCa: join(path, SECRETS_DIRECTORY, "peer-ca.pem"),
    peerCertificates: join(path, SECRETS_DIRECTORY, "peers"),
    caWithKey: join(path, SECRETS_DIRECTORY, "tls-ca.pem"),
    certificate: join(path, SECRETS_DIRECTORY, "tls-certificate.pem"),
    certificateKey: join(path, SECRETS_DIRECTORY, "tls-key.pem"),
    ca: join(path, "ca.pem"),
  };
}

function writeRecord(path: string, record: ClusterRecord): void {
  writePrivateFile(join(path, RECORD_FILE), `${JSON.stringify(record, null, 2)}\n`);
}

/**
 * Opens or creates the data directory. It never writes to a directory that isn't a cluster's.
 * @throws LaunchError if it's foreign, of another format, damaged, in use, or not accessible
 */
export function openClusterDirectory(
  settings: LaunchSettings,
  nodesDefault: number,
): ClusterDirectory {
  const path = settings.dataDir;
  const names = listDirectory(path);
  const isWhole = names.includes(RECORD_FILE);
  if (!isWhole) assertEmptyOrBegun(settings, names);
  const lock = lockDirectory(path);
  try {
    const notices: string[] = [];
    if (!isWhole && names.includes(SECRETS_DIRECTORY)) {
      notices.push(`${path} has secrets but no cluster yet; the new cluster uses them`);
    }
    const record = isWhole ? readRecord(settings) : makeRecord(settings, nodesDefault);
    if (isWhole) assertSecrets(settings, record);
    else makeSecrets(path);
    if (!isWhole) writeRecord(path, record);
    const { policies } = secretFilesOf(path);
    if (!existsSync(policies)) writePrivateFile(policies, "policies: []\n");
    rmSync(join(path, DRAINED_DIRECTORY), { recursive: true, force: true });
    return new ClusterDirectory(path, { lock, record, notices });
  } catch (error) {
    lock.release();
    throw error;
  }
}

function listDirectory(path: string): string[] {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
    const names = readdirSync(path);
    if (names.length === 0) chmodSync(path, 0o700);
    return names;
  } catch (cause) {
    throw new LaunchError(`the data directory ${path} cannot be used: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/** Returns advice on restoring a missing or damaged file of the cluster's data directory. */
function adviceFor(settings: LaunchSettings, record: ClusterRecord | null): string {
  const advice = adviseWithoutData({ settings, record, secrets: secretFilesOf(settings.dataDir) });
  return `Put it back from a copy if you have one.\n${advice}`;
}

function assertEmptyOrBegun(settings: LaunchSettings, names: readonly string[]): void {
  const path = settings.dataDir;
  const nodes = names.filter((name) => NODE_DIRECTORY.test(name));
  if (nodes.length > 0) {
    throw new LaunchError(
      `${path} holds ${nodes.join(", ")} but no ${RECORD_FILE}: it is half-written or damaged.\n` +
        adviceFor(settings, null),
    );
  }
  const foreign = names.filter((name) => !EARLY_NAMES.includes(name));
  if (foreign.length === 0) return;
  const shown = foreign.slice(0, NAMES_SHOWN_MAX).join(", ");
  const more =
    foreign.length > NAMES_SHOWN_MAX ? ` and ${foreign.length - NAMES_SHOWN_MAX} more` : "";
  throw new LaunchError(
    `${path} is not the data directory of a local cluster: it holds ${shown}${more}.\n` +
      "Set KV_DATA to an empty directory or one that does not exist; nothing was changed.",
  );
}

function readRecord(settings: LaunchSettings): ClusterRecord {
  const file = join(settings.dataDir, RECORD_FILE);
  const decoded = decodeClusterRecord(readFileSync(file, "utf8"));
  if (!("error" in decoded)) return decoded;
  throw new LaunchError(`${file} cannot be read: ${decoded.error}.\n${adviceFor(settings, null)}`);
}

function makeRecord(settings: LaunchSettings, nodesDefault: number): ClusterRecord {
  return {
    format: RECORD_FORMAT,
    version: 1,
    createdAt: new Date().toISOString(),
    clusterId: null,
    nodes: settings.nodes ?? nodesDefault,
    shards: 1,
    peerPortBase: settings.peerPortBase,
    archive: null,
    timeline: null,
    unarchivedSource: null,
    recoveryKeyFile: null,
    standby: null,
  };
}

/** Creates the missing secrets. Each write is atomic, so existing files can be kept. */
function makeSecrets(path: string): void {
  const { tokenSecret, peerSecret, keyRing } = secretFilesOf(path);
  const directory = join(path, SECRETS_DIRECTORY);
  mkdirSync(directory, { recursive: true });
  chmodSync(directory, 0o700);
  const newSecret = (): string => `${randomBytes(32).toString("base64url")}\n`;
  if (!existsSync(tokenSecret)) writePrivateFile(tokenSecret, newSecret());
  if (!existsSync(peerSecret)) writePrivateFile(peerSecret, newSecret());
  if (!existsSync(keyRing)) writePrivateFile(keyRing, newKeyRing());
}

function newKeyRing(): string {
  const id = `local-${randomBytes(4).toString("hex")}`;
  const keys = { "key-1": randomBytes(32).toString("base64") };
  return `${JSON.stringify({ version: 1, id, active: "key-1", keys }, null, 2)}\n`;
}

function assertSecrets(settings: LaunchSettings, record: ClusterRecord): void {
  const { tokenSecret, peerSecret, keyRing } = secretFilesOf(settings.dataDir);
  const missing = [
    [tokenSecret, "tokens cannot be checked"],
    [peerSecret, "the nodes cannot authenticate each other"],
    [keyRing, "the stored values cannot be decrypted"],
  ].filter(([file = ""]) => !existsSync(file));
  if (missing.length === 0) return;
  const lines = missing.map(([file, why]) => `${file} is missing: without it ${why}.`);
  throw new LaunchError(`${lines.join("\n")}\n${adviceFor(settings, record)}`);
}
