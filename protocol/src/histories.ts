/** Compares the members' responses to `GET /v1/cluster`, to find out if they share one history. */
import type { ClusterStatus } from "./cluster.ts";
import { findFork } from "./lineage.ts";

/** Two histories of one cluster, by the names of their members. */
export interface Histories {
  /** The member with the most advanced log, which a recovery uses, and all who agree with it. */
  readonly winners: readonly string[];
  readonly losers: readonly string[];
}

/** Reports whether two members of one cluster can't both be right about its history. */
export function areContradictory(one: ClusterStatus, other: ClusterStatus): boolean {
  if (one === other || one.clusterId !== other.clusterId) return false;
  const [first, second] = [one.node.lineage, other.node.lineage];
  if (first !== undefined && second !== undefined && findFork(first, second) !== null) return true;
  return leadsWithout(one, other) || leadsWithout(other, one);
}

/** Whether a leader's log never added a node. This needs no lineage, which 0.1.0 doesn't report. */
function leadsWithout({ node, members }: ClusterStatus, other: ClusterStatus): boolean {
  const isListed = (id: number): boolean => members.some((member) => member.id === id);
  if (node.role !== "leader" || !isListed(node.id) || isListed(other.node.id)) return false;
  // A node's ID is the index of the entry that added it.
  if (other.node.id > node.lastIndex) return true;
  return other.node.role === "leader" && other.members.some(({ id }) => id === other.node.id);
}

/** Splits the members of one cluster by their history. Null if none contradicts another. */
export function findHistories(views: readonly ClusterStatus[]): Histories | null {
  const opponentsOf = (view: ClusterStatus): readonly ClusterStatus[] =>
    views.filter((other) => areContradictory(view, other));
  const losers = views
    .toSorted(({ node: a }, { node: b }) => b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex)
    .map(opponentsOf)
    .find(({ length }) => length > 0);
  if (losers === undefined) return null;
  const winners = views.filter((view) => !losers.includes(view));
  return {
    winners: winners.map(({ node }) => node.name),
    losers: losers.map(({ node }) => node.name),
  };
}

/** Says which history a recovery keeps. The caller adds how to leave the winners out. */
export function describeHistories({ winners, losers }: Histories): string {
  return (
    `the members hold two histories, and a recovery keeps that of ${winners.join(", ")}, whose ` +
    `log is the most advanced. To keep that of ${losers.join(", ")} instead`
  );
}

/** Returns the Kubernetes namespace in a peer address or host, if the operator has assigned it. */
export function namespaceOfPeer(address: string): string | undefined {
  return /^[^.]+\.[^.]+-peers\.([^.]+)\.svc(?::\d+)?$/.exec(address)?.[1];
}
