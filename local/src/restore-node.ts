/** Restores a backup file into a stopped node of the local cluster. */
import { createReadStream, statSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { BACKUP_HEADER_BYTES_MAX, BACKUP_MAGIC, BACKUP_VERSION_SHARDED } from "@kvcluster/protocol";
import { runBackupTool, type ToolOptions } from "./backup-tool.ts";
import type { SecretFiles } from "./cluster-directory.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import type { LocalNode } from "./launch-settings.ts";
import { writeNodeConfig } from "./node-config.ts";

export interface RestoreParts extends ToolOptions {
  readonly restoreFile: string;
  readonly secrets: SecretFiles;
}

/**
 * Restores a backup into a node.
 * @throws LaunchError if it's rejected; the node stays blank
 */
export async function restoreNode(node: LocalNode, parts: RestoreParts): Promise<void> {
  const { restoreFile, secrets } = parts;
  writeNodeConfig(node, secrets);
  try {
    const words = ["restore-snapshot", restoreFile, "--config", node.configFile];
    await runBackupTool(parts, words, node);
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
    // If the header is unreadable, assume one shard. The backup tool reports the error later.
    return 1;
  }
}
