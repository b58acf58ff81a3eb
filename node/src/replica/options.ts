/** The limits and intervals of a replica, which runs one Raft member, each with its unit. */
import type { RaftOptions } from "../raft/index.ts";

export interface ReplicaOptions {
  readonly raft: RaftOptions;
  /** Length of one tick of the core, ms. */
  readonly tickMs: number;
  /** A random 48-bit ID of this process, which marks the commands that it proposes. */
  readonly origin: number;
  /** Maximum number of queued messages from peers. More are dropped, and Raft resends them. */
  readonly inboxItemsMax: number;
  readonly inboxBytesMax: number;
  /** Maximum number of pending proposals on this node. More are rejected as `OVERLOADED`. */
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
  /** Maximum number of reads that wait for a barrier. More are rejected as `OVERLOADED`. */
  readonly readsMax: number;
  /** Maximum number of pending membership changes and transfers. More get `OVERLOADED`. */
  readonly adminRequestsMax: number;
  /** Number of applied entries that are kept in the log for lagging followers. */
  readonly logEntriesKept: number;
  /** Maximum number of entries kept for a slow follower. If it lags more, it gets a snapshot. */
  readonly logEntriesKeptMax: number;
  /** The log is trimmed only when at least this many entries can be removed. */
  readonly logTrimEntries: number;
  /** Maximum number of snapshots that are streamed at the same time. */
  readonly snapshotsSentMax: number;
  /** How often the node checks that it can serve linearizable reads, in ms. */
  readonly healthCheckMs: number;
  /** The node isn't ready if no linearizable read check has succeeded for this long, in ms. */
  readonly healthTimeoutMs: number;
  /** How often the leader starts a corruption check, in ms. 0 disables the check. */
  readonly hashCheckMs: number;
  /** Highest feature version that this node lets the cluster switch to. 0 means no limit. */
  readonly featureVersionMax?: number;
  /** This member's zone, and those that it prefers for its leader. Both may be empty. */
  readonly zone?: string;
  readonly preferredZones?: readonly string[];
  /** The leader transfers leadership if its disk or a shard blocks it for this long, in ms. */
  readonly diskStallMs: number;
  /** Number of revisions to keep. The leader compacts older ones; 0 disables that. */
  readonly historyKeptRevisions: number;
  /** Revisions that are younger than this are kept too, while there is space, in ms. */
  readonly historyKeptMs: number;
  /** Minimum interval between the leader's history compactions, in ms. */
  readonly historyCheckMs: number;
  /** Compacted history stays this long for open watches and committed transactions, ms. */
  readonly historyGraceMs: number;
  /** Maximum duration of a request, in ms. */
  readonly requestMaxMs: number;
  /** How long older encryption keys are kept after all values are re-encrypted, in ms. */
  readonly oldKeyRetentionMs: number;
}
