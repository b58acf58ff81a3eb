/**
 * Snapshots (§7, thesis §5). The core decides who needs one, and updates the log, the commit index
 * and the configuration after an install. The storage layer handles the data.
 */

import { assertInvariant } from "../assertion.ts";
import type { InstallSnapshot } from "../messages.ts";
import type { NodeState } from "../node-state.ts";
import { followLeader } from "../roles.ts";
import { acknowledge, becomeProbe, delaySnapshot, forgetSnapshotFailures } from "../tracker.ts";
import type { LogIndex, NodeId, SnapshotMetadata } from "../types.ts";
import { higherIndex, indexAfter } from "../types.ts";
import { acknowledgeAppend, commitTo } from "./follower.ts";

/** Handles a leader's snapshot announcement, responding at once if this node doesn't need it. */
export function handleInstallSnapshot(node: NodeState, message: InstallSnapshot): void {
  followLeader(node, message.from);
  const { index, term } = message.snapshot;
  // If the log has the snapshot's last entry, it has all earlier ones too, so just commit them.
  if (node.log.term(index) === term) commitTo(node, index);
  if (index <= node.commitIndex) acknowledgeAppend(node, message.from, node.commitIndex);
}

/** Updates the Raft state after storage has installed a snapshot, and acknowledges it. */
export function snapshotInstalled(node: NodeState, snapshot: SnapshotMetadata): void {
  if (snapshot.index > node.commitIndex) restore(node, snapshot);
  if (node.leader !== null && node.leader !== node.id) {
    acknowledgeAppend(node, node.leader, node.commitIndex);
  }
}

function restore(node: NodeState, snapshot: SnapshotMetadata): void {
  const { index, term, configuration, configurationIndex } = snapshot;
  if (node.log.term(index) === term) {
    // Keep the entries after the snapshot, because they may already be acknowledged (§7).
    node.log.persistedBySnapshot(index);
    node.log.compact(index, term);
    node.configurations.rebase(index, configurationIndex, configuration);
  } else {
    assertInvariant(
      node.role !== "leader",
      () => `leader ${node.id} lacks (${index}, term ${term}), which is committed`,
    );
    node.log.reset(index, term);
    node.outbox.discardEntries();
    node.configurations.reset(configurationIndex, configuration);
  }
  node.commitIndex = index;
  node.lastApplied = higherIndex(node.lastApplied, index);
}

/** Updates a follower's progress after a snapshot transfer. Stale reports are ignored. */
export function snapshotSent(
  node: NodeState,
  report: { readonly to: NodeId; readonly index: LogIndex; readonly delivered: boolean },
): void {
  const peer = node.leadership?.peers.get(report.to);
  if (peer?.state !== "snapshot") return;
  // If the follower got the snapshot, raise its match index, so late rejections are ignored.
  if (report.delivered) {
    acknowledge(peer, report.index);
    forgetSnapshotFailures(peer);
  } else {
    delaySnapshot(peer, node.ticks, node.options);
  }
  becomeProbe(peer, indexAfter(peer.matchIndex));
  // Pause until the follower responds, so that a failing snapshot isn't resent in a tight loop.
  peer.isPaused = true;
}
