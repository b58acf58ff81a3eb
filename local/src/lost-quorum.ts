/** Decides whether a cluster can ever elect a leader again, and which survivor is best. Pure. */
import type { ClusterStatus } from "@kvcluster/protocol";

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
