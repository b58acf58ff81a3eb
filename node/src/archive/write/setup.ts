/** The dependencies and settings of the archiver. */
import type { ShardBackupStatus, StoreName } from "@kvcluster/protocol";
import type { Timeline } from "../../kv/index.ts";
import type { ReplicaService, Runtime, SealingKeys, Storage } from "../../replica/index.ts";
import type { Archive, RecoverableKey } from "../ports.ts";
import type { RetentionPolicy } from "../retention.ts";

export interface ArchiverOptions extends RetentionPolicy, StoreName {
  /** Time between two segments. */
  readonly intervalMs: number;
  /** A segment or a part ends once it has this size. */
  readonly objectBytes: number;
  /** Time between two checkpoints, and between two checks for new markers. */
  readonly checkpointMs: number;
  /** Time between two complete listings, each followed by a retention pass. */
  readonly scanMs: number;
  /** A full backup is due after this many entries, which bounds the time of a restore. */
  readonly fullEntriesMax: number;
}

export interface Destination extends Archive {
  /** Empty if neither recovery keys nor a key service are configured. */
  recoverableKeys(): readonly RecoverableKey[];
  /** The first scheduled time of a full backup after `timeMs`, or null if there is none. */
  nextFullMs(timeMs: number): number | null;
  /** Set if `nextFullMs` doesn't follow the configured schedule. */
  readonly scheduleProblem?: { readonly code: string; readonly message: string };
}

/** What the leader of shard 0 reports to the other shards, which follow its timeline. */
export interface HomeTimeline {
  readonly timeline: Timeline;
  readonly inheritedShards: readonly string[];
  readonly isReplaced: boolean;
  /** It's read-only, and may neither continue nor branch. */
  readonly isRejected: boolean;
  /** Whether it has claimed the timeline. */
  readonly isConfirmed: boolean;
}

/** What shard 0 needs from the report of a further shard. */
export interface ShardClaim {
  readonly status: ShardBackupStatus;
  /** Whether the leader has claimed the shard's directory. */
  readonly isConfirmed: boolean;
}

export interface ArchiverSetup {
  readonly clusterId: string;
  /** 0 in an unsharded store. */
  readonly shard: number;
  /**
   * Sends an action to the leader of shard 0. Left out, or resolving to null: this shard isn't a
   * further shard of a store. @throws ReplicaError
   */
  askHome?(action: "timeline" | "branch"): Promise<{ readonly home: HomeTimeline | null } | null>;
  /** On shard 0: sends an action to the leaders of all further shards. @throws ReplicaError */
  askOthers?(action: "timeline"): Promise<readonly ShardClaim[]>;
  readonly options: ArchiverOptions;
  /** null: backups are off. */
  readonly destination: Destination | null;
  readonly replica: Pick<ReplicaService, "status" | "propose" | "readBarrier">;
  readonly storage: Pick<Storage, "readEntries" | "openSnapshot" | "stats">;
  readonly keys: Pick<SealingKeys, "ids" | "olderKeys" | "problem">;
  readonly runtime: Runtime;
  readonly log: Record<"info" | "warn", (fields: object, message: string) => void>;
}

export type EnabledSetup = ArchiverSetup & { readonly destination: Destination };

/** The deadline of the archiver's proposals and read barriers. */
export const PROPOSAL_MS = 5000;
