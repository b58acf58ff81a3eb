/**
 * What a member remembers about leaders' terms, like PostgreSQL's timeline history. A leader draws
 * its epoch, and a follower copies it before it accepts that leader's entries. Epochs aren't in the
 * log, so they outlast trimming and snapshots. A missing one shortens the lineage, which then proves
 * less, but nothing false.
 */
import { type Epoch, type Fork, findFork, type Lineage } from "@kvcluster/protocol";
import type { LineageReport, LinkedEpoch } from "../ports.ts";

/** Maximum number of epochs in a lineage. As many again are kept of leaders that wrote nothing. */
export const EPOCHS_MAX = 64;

/**
 * Returns the epochs of a log that ends in `term`, oldest first.
 * @param known sorted by term
 */
export function epochsUpTo(known: readonly LinkedEpoch[], term: number): readonly LinkedEpoch[] {
  const chain: LinkedEpoch[] = [];
  for (const epoch of known.toReversed()) {
    if (epoch.term === (chain.at(-1)?.previousTerm ?? term)) chain.push(epoch);
  }
  return chain.slice(0, EPOCHS_MAX).reverse();
}

/**
 * Adds epochs, which replace those of the same terms.
 * @returns `known` if it has them all
 */
export function withEpochs(
  known: readonly LinkedEpoch[],
  added: readonly LinkedEpoch[],
): readonly LinkedEpoch[] {
  const byTerm = new Map(known.map((epoch) => [epoch.term, epoch]));
  if (added.every(({ term, id }) => byTerm.get(term)?.id === id)) return known;
  for (const epoch of added) byTerm.set(epoch.term, epoch);
  return [...byTerm.values()].sort((a, b) => a.term - b.term).slice(-2 * EPOCHS_MAX);
}

function unlinked({ previousTerm: _, ...epoch }: LinkedEpoch): Epoch {
  return epoch;
}

/** Returns the part of a member's log that it knows to be committed. */
export function committedLineage({ commitIndex, commitTerm, epochs }: LineageReport): Lineage {
  const committed = epochs.filter(({ term }) => term <= commitTerm);
  return { index: commitIndex, term: commitTerm, epochs: committed.map(unlinked) };
}

/** Returns the lineage that a member would have if its last epoch went on forever. */
function extendedLineage({ epochs }: LineageReport): Lineage {
  return { index: Number.MAX_SAFE_INTEGER, term: epochs.at(-1)?.term ?? 0, epochs };
}

/**
 * Returns proof that two members have different histories: they have committed different entries
 * (State Machine Safety, Figure 3), or their logs name two leaders for one term (Election Safety).
 */
export function proveFork(own: LineageReport, peer: LineageReport): Fork | null {
  const committed = findFork(committedLineage(own), committedLineage(peer));
  if (committed !== null) return committed;
  const ids = new Map(own.epochs.map(({ term, id }) => [term, id]));
  const hasTwoLeaders = peer.epochs.some(({ term, id }) => (ids.get(term) ?? id) !== id);
  return hasTwoLeaders ? findFork(extendedLineage(own), extendedLineage(peer)) : null;
}

/** Reports whether a leader's log may have all that a member has committed (§5.4.3). */
export function mayFollow(own: LineageReport, leader: LineageReport): boolean {
  const isComplete = findFork(committedLineage(own), extendedLineage(leader)) === null;
  return isComplete && proveFork(own, leader) === null;
}
