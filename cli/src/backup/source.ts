/** Finds the archive and its keys: in arguments, then the environment, then the local cluster. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { formatTarget, parseTarget, type RestoreTarget, TARGET_FORMS } from "@kvcluster/protocol";
import { LOCAL_CONTEXT } from "../contexts.ts";
import { UsageError } from "../exit-codes.ts";
import type { Session } from "../session.ts";
import { assertNamed, currentContext, dataDir } from "../settings.ts";

export interface SourceFlags {
  readonly timeline?: string;
  readonly keyRing?: string;
  readonly recoveryKey?: string;
  readonly keyService?: string;
  readonly scratch?: string;
  readonly to?: string;
}

/** A part of `cluster.json`, which `make run` writes (local/src/cluster-directory.ts). */
export interface LocalRecord {
  readonly clusterId?: string | null;
  readonly archive?: { readonly url: string; readonly recipient: string } | null;
  readonly timeline?: string | null;
  readonly recoveryKeyFile?: string | null;
  readonly standby?: { readonly url: string; readonly timeline: string } | null;
}

/** Reads the local cluster's `cluster.json`. Empty if it's missing or another cluster is used. */
export function localRecord({ flags, streams: { env } }: Session): LocalRecord {
  const isChosen = env["KV_DATA"] !== undefined && (flags.context ?? flags.endpoints) === undefined;
  const file = join(dataDir(env), "cluster.json");
  const isLocal = isChosen || currentContext(flags, env) === LOCAL_CONTEXT;
  return isLocal && existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

function configuredUrl(session: Session, [given]: readonly string[]): string | undefined {
  const { standby, archive } = localRecord(session);
  return given ?? session.streams.env["KV_ARCHIVE"] ?? (standby ?? archive)?.url;
}

export function hasArchive(session: Session, words: readonly string[]): boolean {
  return configuredUrl(session, words) !== undefined;
}

/**
 * Returns the archive's URL.
 * @throws UsageError if no archive is configured
 */
export function archiveUrl(session: Session, words: readonly string[]): string {
  const url = configuredUrl(session, words);
  if (url !== undefined && /^(file|s3):\/\//.test(url)) return url;
  throw new UsageError(
    "pass the archive's URL or set KV_ARCHIVE: file:///DIRECTORY or s3://BUCKET/PREFIX",
  );
}

/** Flags of the backup tool, by their names without dashes. */
export type ToolFlags = Readonly<Record<string, string | boolean | undefined>>;

/** Returns the backup tool's flags that select a point in the archive and decrypt it. */
export function readerFlags(session: Session, flags: SourceFlags): ToolFlags {
  const { env } = session.streams;
  const keys = {
    "key-ring": flags.keyRing ?? env["KV_KEY_RING_FILE"],
    "recovery-key": flags.recoveryKey ?? env["KV_RECOVERY_KEY_FILE"],
    "key-service": flags.keyService,
  };
  // Use the local cluster's keys for decryption only if the user gave none of their own.
  const isGiven = Object.values(keys).some((key) => key !== undefined);
  const { timeline, scratch } = flags;
  return {
    ...(isGiven ? keys : localKeys(session)),
    timeline,
    scratch,
    to: parsePoint(flags.to, "--to"),
  };
}

export function localKeys(session: Session): ToolFlags {
  const { clusterId, recoveryKeyFile } = localRecord(session);
  if (clusterId === undefined) return {};
  const secrets = join(dataDir(session.streams.env), "secrets");
  return {
    "key-ring": join(secrets, "key-ring.json"),
    "optional-recovery-key": recoveryKeyFile ?? join(secrets, "recovery-key.txt"),
  };
}

/**
 * Parses a restore target.
 * @throws UsageError that names the flag
 */
export function targetOf(text: string, name: string): RestoreTarget {
  assertNamed(name, text);
  const target = parseTarget(text, Date.now());
  if (target !== null) return target;
  throw new UsageError(`${name} must be ${TARGET_FORMS}, got ${JSON.stringify(text)}`);
}

/** Validates a restore point, and converts a relative age to a timestamp. */
export function parsePoint(text: string | undefined, name: string): string | undefined {
  return text === undefined ? text : formatTarget(targetOf(text, name));
}

/** Whether `make run` is using a data directory. */
export function isRunning(directory: string): boolean {
  try {
    const owner = readFileSync(join(directory, "LOCK.owner"), "utf8");
    return process.kill(Number(/\d+/.exec(owner)?.[0]), 0);
  } catch {
    // `make run` isn't running: the file with its PID is missing, or that process has ended.
    return false;
  }
}
