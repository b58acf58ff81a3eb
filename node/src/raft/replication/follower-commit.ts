/**
 * Lets a follower commit by itself, a round trip before the leader could tell it to
 * (docs/adr/0023-round-trips.md). If the leader and one follower are a majority, the leader announces
 * its durable index, and the follower counts the two copies with the rule of §5.4.2.
 *
 * So a write can be acknowledged before the leader knows that it's committed. The leader's commit
 * index is then only a lower bound, and `commitIndexMax` the upper one.
 */
import { isRecentlyActive, type Leadership, type NodeState } from "../node-state.ts";
import type { PeerProgress } from "../tracker.ts";
import { higherIndex, type LogIndex, lowerIndex } from "../types.ts";

/** With up to this many voters, any two are a majority. */
const VOTERS_MAX = 3;

/** Returns the durable index that the leader may announce to a follower, if any. */
export function durableIndexFor(node: NodeState, peer: PeerProgress): LogIndex | undefined {
  const { configurations, log } = node;
  if (!node.allowsFollowerCommit || peer.state !== "replicate") return undefined;
  // Reads would depend on a silent follower, which may have committed what it was announced.
  if (!isRecentlyActive(node, peer)) return undefined;
  if (configurations.index > node.commitIndex) return undefined;
  const { voters } = configurations;
  const isMajority =
    voters.length <= VOTERS_MAX && voters.includes(node.id) && voters.includes(peer.id);
  return isMajority ? log.persistedIndex : undefined;
}

/**
 * Records an announcement at a follower.
 * @param index an index that is durable on the leader, and up to which both logs match
 */
export function noteAnnounced(node: NodeState, index: LogIndex): void {
  const { announced, currentTerm: term } = node;
  if (announced?.term !== term || announced.index < index) node.announced = { term, index };
  commitAnnounced(node);
}

/** Commits the entries that are durable on both the leader and this follower. */
export function commitAnnounced(node: NodeState): void {
  const { announced, log } = node;
  if (announced?.term !== node.currentTerm) return;
  const index = lowerIndex(announced.index, log.persistedIndex);
  // Entries of earlier terms are never committed by counting (Figure 8).
  if (index > node.commitIndex && log.term(index) === announced.term) node.commitIndex = index;
}

/** Returns the highest index that any member may have committed in the leader's term. */
export function commitIndexMax(node: NodeState, { peers }: Leadership): LogIndex {
  let index = node.commitIndex;
  for (const { announcedIndex } of peers.values())
    if (announcedIndex > index) index = announcedIndex;
  return index;
}

/** Counts the ticks for which announced entries have stayed uncommitted. */
export function tickAnnounced(node: NodeState, leadership: Leadership): void {
  if (commitIndexMax(node, leadership) > node.commitIndex) leadership.stalledTicks += 1;
}

/**
 * Returns the followers that respond, but don't store the entries announced to them, as with full
 * disks. It's null if entries get committed, or if a follower that may have committed them is silent.
 */
export function stalledFollowers(
  node: NodeState,
  { peers, stalledTicks }: Leadership,
): readonly PeerProgress[] | null {
  if (2 * stalledTicks < node.options.electionTimeoutTicks) return null;
  const stalled = [...peers.values()].filter((peer) => peer.announcedIndex > node.commitIndex);
  return stalled.every((peer) => isRecentlyActive(node, peer)) ? stalled : null;
}

/** Like `commitIndexMax`, as of the read rounds that the stalled followers have last confirmed. */
export function reportedCommitIndexMax(
  node: NodeState,
  stalled: readonly PeerProgress[],
): LogIndex {
  const indexes = stalled.map((peer) => peer.durableIndex ?? peer.announcedIndex);
  return indexes.reduce(higherIndex, node.commitIndex);
}
