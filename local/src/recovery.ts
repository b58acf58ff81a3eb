/**
 * Recovers a local cluster that has lost its quorum: the most advanced survivor's data becomes the
 * first node of a new cluster. The process may be killed at any point:
 *
 *   1. The new node is built in `recovering/`. The old directories are unchanged, and the next
 *      start discards `recovering/`.
 *   2. Renaming it to `recovered/` commits the recovery. While that directory exists, every
 *      `node-N/` belongs to the old cluster, and each start repeats step 3.
 *   3. The new cluster ID is recorded, the old directories move to `removed/`, and `recovered/` is
 *      renamed to `node-1/`.
 */
import { existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import type { ClusterDirectory } from "./cluster-directory.ts";
import { LaunchError, messageOf } from "./launch-error.ts";
import { describeNode, type LaunchSettings, type LocalNode } from "./launch-settings.ts";
import { byLogEnd, type LogEnd } from "./lost-quorum.ts";
import { writePrivateFile } from "./private-files.ts";
import { runSnapshotTool } from "./restore-node.ts";

const UNFINISHED = "recovering";
const COMMITTED = "recovered";
const CLUSTER_ID_FILE = "cluster-id";

export interface RecoveryParts {
  readonly settings: LaunchSettings;
  readonly directory: ClusterDirectory;
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
}

/** The result of `snapshot-tool salvage --dry-run`. */
type Contents =
  | { readonly state: "blank" }
  | ({ readonly state: "member"; readonly clusterId: string } & LogEnd)
  | { readonly state: "damaged"; readonly reason: string };

/** All nodes must be stopped. @throws LaunchError; the old cluster is then unchanged */
export async function recover(parts: RecoveryParts): Promise<void> {
  const { settings, directory, print } = parts;
  const survivor = await chooseSurvivor(parts);
  print(`Recovering from ${survivor.name}. Writes that reached only other nodes are lost.`);
  const first = describeNode(settings, 1);
  const unfinished = join(directory.path, UNFINISHED);
  const target = join(unfinished, basename(first.dataDir));
  const source = ["--salvage", survivor.dataDir];
  const words = ["restore", ...source, "--config", first.configFile, `--dataDir=${target}`];
  const output = await runSnapshotTool(words, { ...parts, node: first }).catch((cause: unknown) => {
    const advice = `To use another survivor, move ${survivor.directory} away and try again.`;
    const message = `${survivor.name} can't be salvaged: ${messageOf(cause)}\n${advice}`;
    throw new LaunchError(message, { cause });
  });
  const { identity, keys } = JSON.parse(output);
  writePrivateFile(join(unfinished, CLUSTER_ID_FILE), identity.clusterId);
  renameSync(unfinished, join(directory.path, COMMITTED));
  print(`Recovered ${keys} keys as the new cluster ${identity.clusterId}`);
  finishRecovery(parts);
}

/**
 * Finishes a committed recovery, and discards one that wasn't committed. No node may be running.
 * @returns true if it finished one
 */
export function finishRecovery({ settings, directory, print }: RecoveryParts): boolean {
  rmSync(join(directory.path, UNFINISHED), { recursive: true, force: true });
  const committed = join(directory.path, COMMITTED);
  if (!existsSync(committed)) return false;
  // This also syncs the directory, so the commit is durable before anything is moved.
  directory.update({ clusterId: readFileSync(join(committed, CLUSTER_ID_FILE), "utf8") });
  for (const id of directory.nodeIds()) {
    const node = describeNode(settings, id);
    print(`The old directory of ${node.name} is kept in ${directory.setAside(node)}`);
  }
  const first = describeNode(settings, 1);
  renameSync(committed, first.directory);
  rmSync(join(first.directory, CLUSTER_ID_FILE));
  return true;
}

/** Reports what each node has, and returns the member with the most advanced log. */
async function chooseSurvivor(parts: RecoveryParts): Promise<LocalNode> {
  const { settings, directory, print } = parts;
  const { clusterId } = directory.record;
  const survivors: (LogEnd & { readonly node: LocalNode })[] = [];
  for (const node of directory.nodeIds().map((id) => describeNode(settings, id))) {
    const words = ["salvage", node.dataDir, "--dry-run"];
    const contents: Contents = JSON.parse(await runSnapshotTool(words, { ...parts, node }));
    print(`  ${node.name}: ${describeContents(contents, clusterId)}`);
    const isOurs = contents.state === "member" && contents.clusterId === clusterId;
    if (isOurs && contents.lastIndex > 0) survivors.push({ ...contents, node });
  }
  const [best] = survivors.sort(byLogEnd);
  if (best !== undefined) return best.node;
  throw new LaunchError(
    `no node has usable data of cluster ${clusterId}. Nothing was changed.\n` +
      "Restore a backup instead: see docs/operations/backup.md.",
  );
}

function describeContents(contents: Contents, clusterId: string | null): string {
  switch (contents.state) {
    case "blank":
      return "no data";
    case "damaged":
      return `damaged: ${contents.reason}`;
    case "member":
      if (contents.clusterId !== clusterId) return `data of another cluster, ${contents.clusterId}`;
      return `log up to entry ${contents.lastIndex} of term ${contents.lastTerm}`;
  }
}
