/**
 * Which replicas are right when their hashes differ. Pure: whoever is asked, the same reports give
 * the same response, and no member's own hash counts for more than another's.
 */
import type { Configuration, LogIndex, NodeId } from "../../raft/index.ts";
import type { HashReport } from "../ports.ts";

export interface MemberHash {
  readonly nodeId: NodeId;
  readonly name: string;
  /** After the entry that is compared; null: not reported. */
  readonly report: HashReport | null;
}

export interface HashComparison {
  readonly index: LogIndex;
  /** The hash that is right. null: the reports don't prove any, so nobody can be judged. */
  readonly majority: number | null;
  readonly members: readonly MemberHash[];
}

/**
 * The right hash is the one that a majority of all voters reports. A copy that no check has
 * confirmed proves nothing, because a corrupt leader may have sent it. It only counts when all
 * voters reported and nobody differs: then nobody is accused.
 */
export function compareHashes(
  { members }: Configuration,
  index: LogIndex,
  reports: ReadonlyMap<NodeId, HashReport>,
): HashComparison {
  const voters = members.filter(({ role }) => role === "voter").map(({ id }) => reports.get(id));
  const proofs = new Map<number, number>();
  for (const report of voters) {
    if (report?.isCopy === false) proofs.set(report.hash, (proofs.get(report.hash) ?? 0) + 1);
  }
  const [proven] = [...proofs].find(([, count]) => count * 2 > voters.length) ?? [null];
  const isUnanimous = !voters.includes(undefined) && countHashes(reports.values()) === 1;
  return {
    index,
    majority: proven ?? (isUnanimous ? (voters[0]?.hash ?? null) : null),
    members: members.map(({ id, name }) => ({ nodeId: id, name, report: reports.get(id) ?? null })),
  };
}

/** Two of those who reported differ. */
export function hasDifference({ members }: HashComparison): boolean {
  return countHashes(members.flatMap(({ report }) => report ?? [])) > 1;
}

function countHashes(reports: Iterable<HashReport>): number {
  return new Set([...reports].map(({ hash }) => hash)).size;
}
