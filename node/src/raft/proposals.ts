/**
 * Appends a leader's own entries: proposals, the noop of its term, and configurations. They're
 * written in parallel with replication (thesis §10.2.1), and don't count as durable yet.
 */

import type { Input } from "./api.ts";
import { encodeConfiguration } from "./confchange/codec.ts";
import type { Leadership, NodeState } from "./node-state.ts";
import { newProgress } from "./tracker.ts";
import type { Configuration, Entry, EntryType, LogIndex } from "./types.ts";
import { indexAfter } from "./types.ts";

/** Appends one entry of the current term. */
export function appendOwn(node: NodeState, type: EntryType, data: Uint8Array): Entry {
  const entry: Entry = {
    index: indexAfter(node.log.lastIndex),
    term: node.currentTerm,
    type,
    data,
  };
  node.log.append(entry);
  node.outbox.write(entry);
  return entry;
}

/** Appends a configuration, which is in force from here on (thesis §4.1). */
export function appendConfiguration(
  node: NodeState,
  leadership: Leadership,
  configuration: Configuration,
): Entry {
  const entry = appendOwn(node, "configuration", encodeConfiguration(configuration));
  node.configurations.append(entry.index, configuration);
  refreshPeers(node, leadership, indexAfter(entry.index));
  // Recompute the commit index, because the new configuration may have a smaller quorum.
  leadership.isCommitDue = true;
  return entry;
}

/** Syncs the leader's peers with the configuration: probes new ones and retires removed ones. */
export function refreshPeers(node: NodeState, leadership: Leadership, nextIndex: LogIndex): void {
  const { configurations } = node;
  for (const { id } of configurations.current.members) {
    if (id === node.id || leadership.peers.has(id)) continue;
    leadership.peers.set(id, newProgress(id, nextIndex, node.options));
  }
  for (const peer of leadership.peers.values()) {
    if (peer.leaving !== null || configurations.member(peer.id) !== undefined) continue;
    peer.leaving = { removalIndex: configurations.index, committedTicks: 0 };
  }
}

/** Handles a `propose` input. All proposals of one step share one write. */
export function propose(node: NodeState, input: Extract<Input, { type: "propose" }>): void {
  const { leadership, options, currentTerm } = node;
  const { id, data, term = currentTerm } = input;
  if (leadership === null || term !== currentTerm) {
    const role = leadership === null ? "not the leader" : "the leader";
    node.outbox.reject(id, "notLeader", `node ${node.id} is ${role} of term ${currentTerm}`);
    return;
  }
  if (node.transfer !== null) {
    node.outbox.reject(
      id,
      "leaderNotReady",
      `transferring leadership to node ${node.transfer.target}`,
    );
    return;
  }
  const { uncommitted } = leadership;
  // Always accept a proposal if none is pending, so that an oversized one isn't rejected forever.
  if (uncommitted.total > 0 && uncommitted.total + data.length > options.uncommittedBytesMax) {
    node.outbox.reject(
      id,
      "overloaded",
      `${uncommitted.total} bytes uncommitted and ${data.length} more, ` +
        `${options.uncommittedBytesMax} are allowed`,
    );
    return;
  }
  const entry = appendOwn(node, "command", data);
  uncommitted.add(entry.index, data.length, leadership.batchStep !== node.steps);
  leadership.batchStep = node.steps;
  node.outbox.accept({ id, index: entry.index, term: entry.term });
}
