/** Decides whether a cluster can ever elect a leader again, and which survivor is best. Pure. */
import { type ClusterStatus, describeHistories, findHistories } from "@kvcluster/protocol";

/** Term and index of a member's last log entry. */
export interface LogEnd {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

export interface LostQuorum {
  /** The names of all voters. `lost` lists those whose data is gone or damaged. */
  readonly voters: readonly string[];
  readonly lost: readonly string[];
}

/** Sorts the most up-to-date log first (Raft §5.4.1). */
export function byLogEnd(one: LogEnd, other: LogEnd): number {
  return other.lastTerm - one.lastTerm || other.lastIndex - one.lastIndex;
}

/**
 * Returns null if a majority of the voters has its data. The voters are those that the most
 * advanced survivor knows: a cluster that is still growing has fewer voters than nodes.
 * @param views the cluster as each survivor reports it
 * @param withData names of the nodes that aren't known to be blank or damaged
 */
export function findLostQuorum(
  views: readonly ClusterStatus[],
  withData: ReadonlySet<string>,
): LostQuorum | null {
  const [best] = views.toSorted((one, other) => byLogEnd(one.node, other.node));
  const voters = (best?.members ?? [])
    .filter(({ role }) => role === "voter")
    .map(({ name }) => name);
  const lost = voters.filter((name) => !withData.has(name));
  return lost.length > 0 && lost.length * 2 >= voters.length ? { voters, lost } : null;
}

export function describeLostQuorum({ voters, lost }: LostQuorum): string {
  return (
    `the data of ${lost.join(", ")} is gone or damaged ` +
    `(${lost.length} of ${voters.length} voters), so no leader can be elected. ` +
    "Waiting won't help.\n" +
    "Restore the data directories, or start a new cluster from the most up-to-date survivor:\n\n" +
    "  RECOVER=1 make run\n\n" +
    "That keeps the old directories, and uses the archive if there is one that is ahead.\n" +
    "Writes that neither a survivor nor an archive has will be missing."
  );
}

/** Nodes whose directories went back in time. */
export interface Rollback {
  /** Whether the other nodes can go on without a recovery. */
  readonly hasQuorum: boolean;
  readonly message: string;
}

/**
 * Returns null if no node has stopped for a rollback, and none contradicts another.
 * @param views the cluster as each node with data reports it
 * @param stopped names of the nodes in the phase `rolledBack`
 */
export function findRollback(
  views: readonly ClusterStatus[],
  stopped: readonly string[],
): Rollback | null {
  const histories = findHistories(views);
  if (histories === null && stopped.length === 0) return null;
  const running = views.filter(({ node }) => !stopped.includes(node.name));
  const names = new Set(running.map(({ node }) => node.name));
  const hasQuorum =
    running.length > 0 &&
    findHistories(running) === null &&
    findLostQuorum(running, names) === null;
  const shard = views[0]?.shard === undefined ? "" : ` of shard ${views[0].shard}`;
  const who = `${stopped.join(", ") || "at least one node"}${shard}`;
  const what =
    `${who} ${stopped.length > 1 ? "have" : "has"} lost committed writes, as after a restore of ` +
    "older directories, and may have the only copy of writes since then.\n";
  if (hasQuorum) {
    const others = [...names];
    const remedy =
      `To keep the history of ${others.join(", ")}, ${moveAway(stopped)} and start again.\n` +
      `To keep the other history, ${moveAway(others)} and run \`RECOVER=1 make run\`.`;
    return { hasQuorum, message: what + remedy };
  }
  if (histories === null) return { hasQuorum, message: what + RECOVERY_ADVICE };
  const choice =
    `Choose first: ${describeHistories(histories)}, ${moveAway(histories.winners)}.\n` +
    "The store loses the writes that only the other history has.\n";
  return { hasQuorum, message: what + choice + REMEDY };
}

function moveAway(names: readonly string[]): string {
  return `move the ${names.length > 1 ? "directories" : "directory"} of ${names.join(", ")} away`;
}

const REMEDY =
  "Put the latest directories back, or recover the store:\n\n" +
  "  RECOVER=1 make run\n\n" +
  "That keeps the old directories.";

const OUTCOME = "The lost writes come back only if another node or an archive has them.";

export const RECOVERY_ADVICE: string = `${REMEDY} ${OUTCOME}`;
