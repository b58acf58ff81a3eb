/** The dependencies and settings of the archiver. */
import type {
  BackupStatus,
  RestorablePeriod,
  RestorePoint,
  ShardBackupStatus,
  StoreName,
} from "@kvcluster/protocol";
import type { Timeline } from "../../kv/index.ts";
import type { ReplicaService, Runtime, SealingKeys, Storage } from "../../replica/index.ts";
import type { Limits } from "../markers.ts";
import type { Archive, RecoverableKey } from "../ports.ts";
import type { RetentionPolicy } from "../retention.ts";

export interface ArchiverOptions extends RetentionPolicy, StoreName {
  /** Time between two segments. */
  readonly intervalMs: number;
  /** The size at which a backup object (log entries or part of a full backup) is uploaded. */
  readonly objectBytes: number;
  /** Interval for recording backup progress in the log, and for checking the archive's markers. */
  readonly checkpointMs: number;
  /** Time between two complete listings, each followed by a retention pass. */
  readonly scanMs: number;
  /** A full backup is due after this many entries, which bounds the time of a restore. */
  readonly fullEntriesMax: number;
}

export interface Destination extends Archive {
  /** Returns the encryption keys to back up. None without recovery keys or a key service. */
  recoverableKeys(): readonly RecoverableKey[];
  /** The first scheduled time of a full backup after `timeMs`, or null if there is none. */
  nextFullMs(timeMs: number): number | null;
  /** The error to report if full backups can't follow the configured schedule. */
  readonly scheduleProblem?: { readonly code: string; readonly message: string };
}

/** The backup history (timeline) that shard 0's leader tells the other shards to archive to. */
export interface HomeTimeline {
  readonly timeline: Timeline;
  readonly inheritedShards: readonly string[];
  readonly isReplaced: boolean;
  /** Whether shard 0 is barred from uploading backups, as after a standby has taken over. */
  readonly isRejected: boolean;
  /** Whether shard 0's leader has confirmed that it may upload to this backup history. */
  readonly isConfirmed: boolean;
}

/** A shard leader's response to a backup action. */
export interface ShardReport {
  readonly status: ShardBackupStatus;
  /** Whether the shard's leader is confirmed as the only uploader to its backup directory. */
  readonly isConfirmed: boolean;
  /** The shard's directory in the archive. */
  readonly directory: string;
  /** The store's timeline. Only shard 0 reports it, once it has begun one. */
  readonly home: HomeTimeline | null;
  readonly otherTimelines: BackupStatus["otherTimelines"];
  /** For each other shard's archive directory, the period in which it was part of the store. */
  readonly memberships: Readonly<Record<string, RestorablePeriod>>;
  /** Points of shard 0's archived log, which date the other shards' revisions. */
  readonly points: readonly RestorePoint[];
  /** The limits that this shard's markers set. Release 0.1.0 has none. */
  readonly limits?: Limits | undefined;
  /** On shard 0: the whole store's periods, once `StorePeriods` has found them. */
  readonly storePeriods?: readonly RestorablePeriod[] | undefined;
}

export interface ArchiverSetup {
  readonly clusterId: string;
  /** The shard's number, which is 0 in an unsharded store. */
  readonly shard: number;
  /**
   * Sends a backup request to shard 0's leader. Absent, or resolves to null, if this node is in
   * shard 0 or in an unsharded store.
   * @throws ReplicaError
   */
  askHome?(
    action: "timeline" | "branch",
  ): Promise<Pick<ShardReport, "home" | "storePeriods"> | null>;
  /** On shard 0, returns the reports of the other shards whose leaders respond. */
  askOthers?(action: "timeline"): Promise<readonly ShardReport[]>;
  readonly options: ArchiverOptions;
  /** Where backups are uploaded, or null if backups are off. */
  readonly destination: Destination | null;
  readonly replica: Pick<ReplicaService, "status" | "propose" | "readBarrier" | "stopRolledBack">;
  readonly storage: Pick<Storage, "readEntries" | "openSnapshot" | "stats">;
  readonly keys: Pick<SealingKeys, "ids" | "olderKeys" | "problem">;
  readonly runtime: Runtime;
  readonly log: Record<"info" | "warn", (fields: object, message: string) => void>;
}

export type EnabledOptions = ArchiverSetup & {
  readonly destination: Destination;
  /** What this process remembers from one term to the next. See `LeaderPosition.hasMatched`. */
  readonly memory: { hasMatched: boolean };
};

/** The deadline of the archiver's proposals and read barriers. */
export const PROPOSAL_MS = 5000;
