/** Runs the snapshot tool for a stopped node of the local cluster, such as for a restore. */
import { execFile } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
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

/** @throws LaunchError when the backup is rejected; the node is still blank then */
export async function restoreNode(node: LocalNode, parts: RestoreParts): Promise<void> {
  const { restoreFile, secrets, env, signal } = parts;
  writeNodeConfig(node, secrets);
  try {
    const words = ["restore", restoreFile, "--config", node.configFile];
    await runSnapshotTool(words, { node, env, signal });
  } catch (cause) {
    const why = messageOf(cause);
    const message =
      `${restoreFile} can't be restored: ${why}\n` + `The key ring in use is ${secrets.keyRing}.`;
    throw new LaunchError(message, { cause });
  }
}

/**
 * The tool's pid goes into the node's pid file, so that `stopOrphans` finds a restore that has
 * outlived a killed launcher.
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
