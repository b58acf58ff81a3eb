/** Runs the snapshot tool for a stopped node of the local cluster, such as for a restore. */
import { execFile } from "node:child_process";
import { createReadStream, rmSync, statSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { BACKUP_HEADER_BYTES_MAX, BACKUP_MAGIC, BACKUP_VERSION_SHARDED } from "@kvcluster/protocol";
import type { SecretFiles } from "./cluster-directory.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import type { LocalNode } from "./launch-settings.ts";
import { nodeEnvironment, writeNodeConfig } from "./node-config.ts";
import { nodeCommand } from "./node-process.ts";

export interface RestoreParts {
  readonly restoreFile: string;
  readonly secrets: SecretFiles;
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
}

/** Restores a backup into a node. @throws LaunchError if it's rejected; the node stays blank */
export async function restoreNode(node: LocalNode, parts: RestoreParts): Promise<void> {
  const { restoreFile, secrets, env, signal } = parts;
  writeNodeConfig(node, secrets);
  try {
    const words = ["restore", restoreFile, "--config", node.configFile];
    await runSnapshotTool(words, { node, env, signal });
  } catch (cause) {
    throw cannotRestore(parts, cause);
  }
}

export function cannotRestore(
  { restoreFile, secrets }: Pick<RestoreParts, "restoreFile" | "secrets">,
  cause: unknown,
): LaunchError {
  const problem = `${restoreFile} can't be restored: ${messageOf(cause)}`;
  return new LaunchError(`${problem}\nThe key ring in use is ${secrets.keyRing}.`, { cause });
}

/** Reads the number of shards from a backup's header (protocol/src/backup.ts). */
export async function countShards(file: string): Promise<number> {
  const read = (start: number, bytes: number): Promise<Buffer> =>
    buffer(createReadStream(file, { start, end: start + bytes - 1 }));
  const magic = BACKUP_MAGIC + String.fromCharCode(BACKUP_VERSION_SHARDED);
  try {
    // Don't read the header from a pipe, since a pipe can be read only once.
    if (!statSync(file).isFile()) return 1;
    const start = await read(0, magic.length + 4);
    if (!start.toString("latin1").startsWith(magic)) return 1;
    const bytes = Math.min(start.readUInt32BE(magic.length), BACKUP_HEADER_BYTES_MAX);
    const { shards } = JSON.parse(String(await read(start.length, bytes)));
    return Array.isArray(shards) ? Math.max(1, shards.length) : 1;
  } catch {
    // The snapshot tool reads the file next, and reports what is wrong with it.
    return 1;
  }
}

/**
 * Runs the snapshot tool. Its pid goes into the node's pid file, so that `stopOrphans` finds a
 * restore that has outlived a killed launcher.
 * @returns the JSON document that the tool prints
 * @throws LaunchError with the tool's message
 */
export async function runSnapshotTool(
  words: readonly string[],
  { node, env, signal }: Pick<RestoreParts, "env" | "signal"> & { readonly node: LocalNode },
): Promise<string> {
  const given = [...nodeCommand("snapshot-tool"), ...words];
  const run = promisify(execFile)(process.execPath, given, { env: nodeEnvironment(env), signal });
  try {
    writeFileSync(node.pidFile, `${run.child.pid}\n`, { mode: 0o600 });
    return (await run).stdout;
  } catch (cause) {
    const stderr = String(Reflect.get(Object(cause), "stderr") ?? "").trim();
    throw new LaunchError(stderr || String(cause), { cause });
  } finally {
    rmSync(node.pidFile, { force: true });
  }
}
