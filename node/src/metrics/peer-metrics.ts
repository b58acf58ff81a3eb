/**
 * Metrics of the peers: their lag, and the traffic to and from them. The label `peer` is a member's
 * name, so it has one value for each member. A removed member's samples disappear.
 */
import type { PeerStats } from "../transport/index.ts";
import type { PulledMetric, Sample, Snapshot } from "./definition.ts";
import { boolean, bytes, entries, items, labelled, seconds, single } from "./definition.ts";

/** Returns a lookup of peer names by ID. A peer that isn't a member yet is labeled by its ID. */
function namePeers({ replica }: Snapshot): (id: number) => string {
  const names = new Map<number, string>();
  for (const member of replica?.raft.configuration.members ?? []) names.set(member.id, member.name);
  return (id) => names.get(id) ?? `id-${id}`;
}

/** Builds a metric with one sample for each peer for which the value is known. */
function pullPeers(read: (peer: PeerStats) => number | null): PulledMetric["read"] {
  return (snapshot) => {
    const nameOf = namePeers(snapshot);
    const samples: Sample[] = [];
    for (const peer of snapshot.transport?.peers ?? []) {
      const value = read(peer);
      if (value !== null) samples.push({ labels: { peer: nameOf(peer.peer) }, value });
    }
    return samples;
  };
}

function readLag(snapshot: Snapshot): readonly Sample[] {
  const { replica } = snapshot;
  if (replica === null) return [];
  const nameOf = namePeers(snapshot);
  return replica.raft.progress
    .filter(({ id }) => id !== replica.raft.id)
    .map(({ id, matchIndex }) => ({
      labels: { peer: nameOf(id) },
      value: Math.max(0, replica.raft.lastIndex - matchIndex),
    }));
}

function readActive(snapshot: Snapshot): readonly Sample[] {
  const { replica } = snapshot;
  if (replica === null) return [];
  const nameOf = namePeers(snapshot);
  return replica.raft.progress
    .filter(({ id }) => id !== replica.raft.id)
    .map(({ id, recentActive }) => ({
      labels: { peer: nameOf(id) },
      value: recentActive ? 1 : 0,
    }));
}

const progressMetrics: readonly PulledMetric[] = [
  labelled(
    ["peer"],
    entries(
      "kvcluster_peer_lag_entries",
      "Log entries by which a peer lags. Only the leader reports it.",
      readLag,
    ),
  ),
  labelled(
    ["peer"],
    boolean(
      "kvcluster_peer_active",
      "1 if a peer responded within the last election timeout. Only the leader reports it.",
      readActive,
    ),
  ),
];

const linkMetrics: readonly PulledMetric[] = [
  boolean(
    "kvcluster_peer_connected",
    "1 if the outbound connection to a peer is up.",
    pullPeers((peer) => (peer.connected ? 1 : 0)),
  ),
  boolean(
    "kvcluster_peer_urgent_connected",
    "1 if the dedicated connection for heartbeats to a peer is up.",
    pullPeers((peer) => (peer.urgentConnected ? 1 : 0)),
  ),
  seconds(
    "kvcluster_peer_round_trip_seconds",
    "Round-trip time of the latest ping to a peer.",
    pullPeers((peer) => (peer.roundTripMs === null ? null : peer.roundTripMs / 1000)),
  ),
  items(
    "kvcluster_peer_queue_messages",
    "Messages queued for a peer.",
    pullPeers((peer) => peer.queueMessages),
  ),
  bytes(
    "kvcluster_peer_queue_bytes",
    "Size of the messages queued for a peer.",
    pullPeers((peer) => peer.queueBytes),
  ),
  bytes(
    "kvcluster_peer_sent_bytes_total",
    "Bytes sent to a peer, snapshots included.",
    pullPeers((peer) => peer.bytesSent),
  ),
  bytes(
    "kvcluster_peer_received_bytes_total",
    "Bytes received from a peer, snapshots included.",
    pullPeers((peer) => peer.bytesReceived),
  ),
  items(
    "kvcluster_peer_sent_messages_total",
    "Messages sent to a peer.",
    pullPeers((peer) => peer.messagesSent),
  ),
  items(
    "kvcluster_peer_received_messages_total",
    "Messages received from a peer.",
    pullPeers((peer) => peer.messagesReceived),
  ),
  items(
    "kvcluster_peer_dropped_messages_total",
    "Messages to a peer dropped due to a full queue, a lost connection or their size.",
    pullPeers((peer) => peer.messagesDropped),
  ),
  items(
    "kvcluster_peer_connects_total",
    "Connections established to a peer.",
    pullPeers((peer) => peer.connects),
  ),
  items(
    "kvcluster_peer_connect_failures_total",
    "Failed attempts to connect to a peer.",
    pullPeers((peer) => peer.connectFailures),
  ),
  items(
    "kvcluster_peer_disconnects_total",
    "Established connections with a peer that were lost.",
    pullPeers((peer) => peer.breaks),
  ),
  bytes(
    "kvcluster_peer_snapshot_sent_bytes_total",
    "Bytes of snapshots sent to a peer.",
    pullPeers((peer) => peer.snapshotBytesSent),
  ),
  bytes(
    "kvcluster_peer_snapshot_received_bytes_total",
    "Bytes of snapshots received from a peer.",
    pullPeers((peer) => peer.snapshotBytesReceived),
  ),
].map((metric) => labelled(["peer"], metric));

const listenerMetrics: readonly PulledMetric[] = [
  labelled(
    ["reason"],
    items(
      "kvcluster_transport_rejected_total",
      "Peer connections rejected before their first frame, by reason.",
      ({ transport }) =>
        [...(transport?.rejected ?? [])].map(([reason, value]) => ({ labels: { reason }, value })),
    ),
  ),
  items(
    "kvcluster_transport_protocol_errors_total",
    "Peer connections closed because of an invalid frame.",
    ({ transport }) => single(transport?.protocolErrors),
  ),
  items(
    "kvcluster_transport_unroutable_messages_total",
    "Messages for nodes that are neither members nor connected.",
    ({ transport }) => single(transport?.messagesUnroutable),
  ),
  items("kvcluster_transport_inbound_connections", "Inbound peer connections.", ({ transport }) =>
    single(transport?.inboundConnections),
  ),
  items(
    "kvcluster_transport_pending_handshakes",
    "Inbound peer connections that haven't authenticated yet.",
    ({ transport }) => single(transport?.pendingHandshakes),
  ),
  items("kvcluster_snapshots_sending", "Snapshots being sent to peers.", ({ transport }) =>
    single(transport?.snapshotsSending),
  ),
  items("kvcluster_snapshots_receiving", "Snapshots being received.", ({ transport }) =>
    single(transport?.snapshotsReceiving),
  ),
];

export const peerMetrics: readonly PulledMetric[] = [
  ...progressMetrics,
  ...linkMetrics,
  ...listenerMetrics,
];
