/** The environment that `make run` reads: how many nodes, which ports, which directory. Pure. */
import { resolve } from "node:path";
import { formatTarget, parseTarget, TARGET_FORMS } from "@kvcluster/protocol";
import { LaunchError } from "./launch-error.ts";

/** Settings for backups and restores. Each field is null if its variable isn't set. */
interface BackupSettings {
  /** The URL of the archive for continuous backups, or "off". */
  readonly archive: string | null;
  /** The backup file from which to restore a new cluster, or null. */
  readonly restoreFile: string | null;
  /** An archive to begin a new cluster with. */
  readonly restoreUrl: string | null;
  readonly restoreTo: string | null;
  readonly followUrl: string | null;
  readonly timeline: string | null;
  readonly recoveryKeyFile: string | null;
}

export interface LaunchSettings extends BackupSettings {
  /** The number of nodes. null means as many as the data directory has, or the default. */
  readonly nodes: number | null;
  /** The number of shards. null means as many as the data directory has, or one. */
  readonly shards: number | null;
  readonly dataDir: string;
  readonly httpPortBase: number;
  readonly peerPortBase: number;
  readonly metricsPortBase: number;
  readonly etcdPortBase: number;
  readonly balancerPort: number;
  /** Whether to recover from a lost quorum, using the node with the most up-to-date log. */
  readonly recovers: boolean;
  /** What a recovery of shards keeps. If null, it asks where transactions may be torn. */
  readonly recoverTo: "newest" | "consistent" | null;
  /** Whether a recovery ignores the archive and uses only the survivors' data. */
  readonly skipsArchive: boolean;
  /** The shards that a recovery may replace with empty ones, if nothing is left of them. */
  readonly abandonedShards: readonly number[];
  /** Whether clients connect with TLS. */
  readonly isSecure: boolean;
  /** Whether to run demo requests. If null, they run only for a new store without a terminal. */
  readonly showsSamples: boolean | null;
}

export const NODES_DEFAULT = 3;
/** Maximum number of nodes. More add nothing on one machine, and port ranges would overlap. */
export const NODES_MAX = 9;
/** Maximum number of shards, limited by the gap of 100 between default HTTP and peer ports. */
export const SHARDS_MAX = 10;
const PORTS_PER_SHARD = 10;

const variables = {
  NODES: "number of nodes, 1 to 9 (default 3, or the number in the data directory)",
  SHARDS: "number of shards of NODES nodes, 1 to 10; shard S adds 10 × S to its nodes' ports",
  KV_DATA: "the data directory (default .data)",
  HTTP_PORT_BASE: "node N serves HTTP on this port + N (default 5000)",
  PEER_PORT_BASE: "node N listens for peers on this port + N (default 5100)",
  METRICS_PORT_BASE: "node N serves metrics on this port + N (default 8000)",
  ETCD_PORT_BASE: "etcd API of the leader; node N serves it on this port + N (default 2379)",
  BALANCER_PORT: "port of the load balancer (default 6500)",
  ARCHIVE: "file:///DIR or s3://BUCKET/PREFIX for continuous backups; kept until ARCHIVE=off",
  RESTORE: "backup file or archive URL to restore; KV_DATA must not have a cluster",
  RESTORE_TO: "revision, time, or age such as 15m, to restore an archive to (default latest)",
  RESTORE_TIMELINE: "timeline to restore or follow, if the archive has several",
  FOLLOW: "archive URL to follow as a standby, until `kv promote`",
  RECOVERY_KEY: "file with the archive's recovery key (default: secrets/recovery-key.txt)",
  RECOVER: "1: after a loss of quorum, start a new cluster from the newest data that is left",
  RECOVER_TO: "newest: the newest data of each shard; consistent: the last point of all shards",
  SKIP_ARCHIVE: "1: RECOVER doesn't read the archive, and loses the writes that only it has",
  ABANDON_SHARDS: "such as 2 or 1,2: RECOVER gives up these shards' keys if no data is left",
  TLS: "1: clients use TLS, with generated certificates (default 0: plain HTTP)",
  SAMPLES: "1: run the sample operations; 0: never, so that a new store stays unwritten",
} as const;

export type LaunchVariable = keyof typeof variables;

/** Returns the help text for the environment variables, one `NAME  meaning` line each. */
export function variablesHelp(): string {
  return Object.entries(variables)
    .map(([name, meaning]) => `  ${name.padEnd(18)} ${meaning}`)
    .join("\n");
}

type Environment = Readonly<Record<string, string | undefined>>;

interface Bounds {
  readonly min: number;
  readonly max: number;
}

function readNumber(env: Environment, name: LaunchVariable, bounds: Bounds): number | null {
  const text = env[name]?.trim() ?? "";
  if (text === "") return null;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= bounds.min && value <= bounds.max) return value;
  const range = `from ${bounds.min} to ${bounds.max}`;
  throw new LaunchError(`${name} must be a whole number ${range}, not ${JSON.stringify(text)}`);
}

function readAbandonedShards(env: Environment): readonly number[] {
  const bounds = { min: 1, max: SHARDS_MAX - 1 };
  return (env["ABANDON_SHARDS"] ?? "")
    .split(",")
    .flatMap((one) => readNumber({ ABANDON_SHARDS: one }, "ABANDON_SHARDS", bounds) ?? []);
}

function checkUrl(name: LaunchVariable, text: string | null): string | null {
  if (text === null || /^(file:\/\/\/|s3:\/\/)./.test(text)) return text;
  throw new LaunchError(`${name} must be like file:///ABSOLUTE/PATH or s3://BUCKET/PREFIX`);
}

/** Converts a restore point given as an age to a time, so it can't drift during startup. */
function pinPoint(text: string, nowMs: number): string {
  const target = parseTarget(text, nowMs);
  if (target !== null) return formatTarget(target);
  throw new LaunchError(`RESTORE_TO must be ${TARGET_FORMS}, not ${JSON.stringify(text)}`);
}

function readBackupSettings(env: Environment, cwd: string, nowMs: number): BackupSettings {
  const read = (name: LaunchVariable): string | null => env[name]?.trim() || null;
  // Treat KVCLUSTER_BACKUP_URL as ARCHIVE, so that it gets the same check for existing backups.
  const archive = read("ARCHIVE") ?? (env["KVCLUSTER_BACKUP_URL"] || null);
  const [restore, recoveryKey] = [read("RESTORE"), read("RECOVERY_KEY")];
  const restoreUrl = restore?.includes("://") ? checkUrl("RESTORE", restore) : null;
  const followUrl = checkUrl("FOLLOW", read("FOLLOW"));
  const [restoreTo, timeline] = [read("RESTORE_TO"), read("RESTORE_TIMELINE")];
  if (restore !== null && followUrl !== null)
    throw new LaunchError("RESTORE and FOLLOW are mutually exclusive");
  if (restoreTo !== null && restoreUrl === null)
    throw new LaunchError("RESTORE_TO needs an archive's URL in RESTORE");
  if (timeline !== null && (restoreUrl ?? followUrl ?? archive) === null)
    throw new LaunchError("RESTORE_TIMELINE needs an archive's URL in RESTORE or FOLLOW");
  return {
    archive: archive === "off" ? archive : checkUrl("ARCHIVE", archive),
    restoreFile: restore === null || restoreUrl !== null ? null : resolve(cwd, restore),
    restoreUrl,
    restoreTo: restoreTo === null ? null : pinPoint(restoreTo, nowMs),
    followUrl,
    timeline,
    recoveryKeyFile: recoveryKey === null ? null : resolve(cwd, recoveryKey),
  };
}

function readRecoverTo(env: Environment): LaunchSettings["recoverTo"] {
  const text = env["RECOVER_TO"]?.trim() || null;
  if (text === null || text === "newest" || text === "consistent") return text;
  throw new LaunchError(`RECOVER_TO must be newest or consistent, not ${JSON.stringify(text)}`);
}

const base: Bounds = { min: 1, max: 65_535 - NODES_MAX };

/**
 * Reads the settings from the environment.
 * @throws LaunchError naming an invalid variable
 */
export function readLaunchSettings(
  env: Environment,
  cwd: string,
  nowMs: number = Date.now(),
): LaunchSettings {
  const directory = env["KV_DATA"]?.trim() ?? "";
  return {
    nodes: readNumber(env, "NODES", { min: 1, max: NODES_MAX }),
    shards: readNumber(env, "SHARDS", { min: 1, max: SHARDS_MAX }),
    dataDir: resolve(cwd, directory === "" ? ".data" : directory),
    httpPortBase: readNumber(env, "HTTP_PORT_BASE", base) ?? 5_000,
    peerPortBase: readNumber(env, "PEER_PORT_BASE", base) ?? 5_100,
    metricsPortBase: readNumber(env, "METRICS_PORT_BASE", base) ?? 8_000,
    etcdPortBase: readNumber(env, "ETCD_PORT_BASE", base) ?? 2_379,
    balancerPort: readNumber(env, "BALANCER_PORT", { min: 1, max: 65_535 }) ?? 6_500,
    ...readBackupSettings(env, cwd, nowMs),
    recovers: readNumber(env, "RECOVER", { min: 0, max: 1 }) === 1,
    recoverTo: readRecoverTo(env),
    skipsArchive: readNumber(env, "SKIP_ARCHIVE", { min: 0, max: 1 }) === 1,
    abandonedShards: readAbandonedShards(env),
    isSecure: readNumber(env, "TLS", { min: 0, max: 1 }) === 1,
    showsSamples: env["SAMPLES"] ? readNumber(env, "SAMPLES", { min: 0, max: 1 }) === 1 : null,
  };
}

/** One node of the local cluster: its name, addresses and files. */
export interface LocalNode {
  /** The node's number, which is unique within its shard. */
  readonly id: number;
  /** The node's shard, or null in an unsharded store. */
  readonly shard: number | null;
  readonly name: string;
  readonly httpPort: number;
  readonly peerPort: number;
  readonly metricsPort: number;
  readonly etcdPort: number;
  readonly clientAddress: string;
  readonly peerAddress: string;
  /** The directory with all files of this node. Its data is in the subdirectory `data/`. */
  readonly directory: string;
  readonly dataDir: string;
  readonly configFile: string;
  readonly logFile: string;
  readonly pidFile: string;
}

/** The only address that the local cluster listens on, since it serves just this machine. */
export const LOCAL_HOST = "127.0.0.1";

export function nodeName(id: number): string {
  return `node-${id}`;
}

/** Returns the directory that contains the directories of a shard's nodes. */
export function shardDirectory(dataDir: string, shard: number): string {
  return shard === 0 ? dataDir : resolve(dataDir, `shard-${shard}`);
}

export function describeNode(
  settings: LaunchSettings,
  id: number,
  shard: number | null = null,
): LocalNode {
  const name = shard ? `s${shard}-${nodeName(id)}` : nodeName(id);
  const directory = resolve(shardDirectory(settings.dataDir, shard ?? 0), nodeName(id));
  const offset = PORTS_PER_SHARD * (shard ?? 0) + id;
  const httpPort = settings.httpPortBase + offset;
  const peerPort = settings.peerPortBase + offset;
  return {
    id,
    shard,
    name,
    httpPort,
    peerPort,
    metricsPort: settings.metricsPortBase + offset,
    etcdPort: settings.etcdPortBase + offset,
    clientAddress: `${settings.isSecure ? "https" : "http"}://${LOCAL_HOST}:${httpPort}`,
    peerAddress: `${LOCAL_HOST}:${peerPort}`,
    directory,
    dataDir: resolve(directory, "data"),
    configFile: resolve(directory, "config.yaml"),
    logFile: resolve(directory, "log"),
    pidFile: resolve(directory, "pid"),
  };
}
