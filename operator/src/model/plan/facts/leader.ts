/**
 * Decides which leader to trust. A leader on a volume that was rolled back looks healthy, so it's
 * compared with the other nodes, and with `status.history` in case that those are unreachable.
 */
import { areContradictory, type ClusterStatus, findFork } from "@kvcluster/protocol";
import type { HistoryStatus } from "../../api/types.ts";
import type { NodeView, Observed } from "../../observed.ts";

export type Response = Extract<NodeView, { readonly type: "responded" }>;

export interface Leadership {
  /** The cluster status that the leader reported. Null if no leader is known for sure. */
  readonly leaderView: ClusterStatus | null;
  /** Who has proof against the history of the nodes that haven't stopped, if anyone. */
  readonly contradictedBy: "member" | "status" | null;
}

/** Returns the whole response of the node that reported this cluster status. */
export function responseOf({ nodes }: Observed, view: ClusterStatus | null): Response | undefined {
  return nodes
    .filter((node) => node.type === "responded")
    .find(({ status }) => status !== null && status === view);
}

/** Returns the ID of the epoch that wrote a node's committed entry, if the node reports it. */
export function epochAt({ node }: ClusterStatus, index: number): number | undefined {
  if (node.lineage === undefined || index > node.lineage.index) return undefined;
  return node.lineage.epochs.findLast(({ firstIndex }) => firstIndex <= index)?.id;
}

function lacks(leader: ClusterStatus, { index, term, epoch }: HistoryStatus): boolean {
  if (leader.node.lastIndex < index || leader.node.term < term) return true;
  return epoch !== undefined && (epochAt(leader, index) ?? epoch) !== epoch;
}

function mayBeRolledBack({ node }: ClusterStatus, { node: other }: ClusterStatus): boolean {
  if (node.lineage === undefined || other.lineage === undefined) return false;
  const fork = findFork(node.lineage, other.lineage);
  return fork !== null && fork.rolledBack !== "second";
}

/**
 * Finds the leader of the highest term, unless it's contradicted.
 * @param views of one cluster
 */
export function leadershipOf(observed: Observed, views: readonly ClusterStatus[]): Leadership {
  const running = views.filter((view) => responseOf(observed, view)?.phase !== "rolledBack");
  // A node that has stopped for its own rollback doesn't speak against the others.
  const isContradicted = running.some((view) =>
    views.some((other) =>
      running.includes(other) ? areContradictory(view, other) : mayBeRolledBack(view, other),
    ),
  );
  if (isContradicted) return { leaderView: null, contradictedBy: "member" };
  const term = Math.max(0, ...running.map(({ node }) => node.term));
  const leaderView =
    running.find(({ node }) => node.role === "leader" && node.term === term) ?? null;
  const history = observed.cluster.status?.history;
  if (leaderView === null || history === undefined || !lacks(leaderView, history))
    return { leaderView, contradictedBy: null };
  // A leader that isn't ready may only be deposed.
  return {
    leaderView: null,
    contradictedBy: responseOf(observed, leaderView)?.isReady ? "status" : null,
  };
}
