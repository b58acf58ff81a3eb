/** Majority arithmetic, like the `quorum` package of etcd-io/raft. */
import { type LogIndex, type NodeId, toLogIndex } from "./types.ts";

/** Returns how many servers make a majority of `voters`. */
export function quorumSize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** Whether a majority of `voters` satisfies `predicate`; false without voters. */
export function hasQuorum(voters: readonly NodeId[], predicate: (id: NodeId) => boolean): boolean {
  let count = 0;
  for (const id of voters) if (predicate(id)) count += 1;
  return voters.length > 0 && count >= quorumSize(voters.length);
}

/** The highest index that a majority of `voters` holds; 0 without voters. */
export function quorumIndex(
  voters: readonly NodeId[],
  matchIndex: (id: NodeId) => LogIndex,
): LogIndex {
  const indexes = voters.map(matchIndex);
  const needed = quorumSize(voters.length);
  let highest = toLogIndex(0);
  for (const index of indexes) {
    let holders = 0;
    for (const other of indexes) if (other >= index) holders += 1;
    if (index > highest && holders >= needed) highest = index;
  }
  return highest;
}

export type VoteOutcome = "won" | "lost" | "pending";

/** The outcome of an election so far. A server that isn't in `votes` hasn't responded. */
export function tallyVotes(
  voters: readonly NodeId[],
  votes: ReadonlyMap<NodeId, boolean>,
): VoteOutcome {
  if (hasQuorum(voters, (id) => votes.get(id) === true)) return "won";
  return hasQuorum(voters, (id) => votes.get(id) !== false) ? "pending" : "lost";
}
