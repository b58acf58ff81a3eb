/** Continuous backups: the responses of `/v1/backup`, and the output of the backup tool. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** A moment in a store's history. */
export interface RestorePoint {
  readonly revision: number;
  /** The time on the leader's clock, in ms since the epoch. */
  readonly timeMs: number;
}

/** The store that writes a timeline: a KVCluster, or the data directory and host of `make run`. */
export interface StoreName {
  /** The store's name. Empty if the nodes have no `backup.name`. */
  readonly name: string;
  readonly namespace: string;
}

/**
 * How a timeline began. `resume`: a store restored itself after it had lost its data. `snapshot`:
 * from a backup file. `branch`: from an outdated disk.
 */
export type TimelineOrigin =
  | "blank"
  | "restore"
  | "resume"
  | "promotion"
  | "snapshot"
  | "recovery"
  | "branch";

/** Every revision and every time from `from` to `to`, inclusive, can be restored. */
export interface RestorablePeriod {
  readonly from: RestorePoint;
  readonly to: RestorePoint;
}

/** A complete full backup of one shard. */
export interface FullBackupSummary extends RestorePoint {
  readonly bytes: number;
}

/** The outcome of a restore test. */
export interface RestoreTestSummary {
  /** When the restore test ended, in ms since the epoch. */
  readonly timeMs: number;
  readonly durationMs: number;
  /** The error code of the restore test. Empty if the test passed. */
  readonly error: string;
}

/** Why a backup task keeps failing. */
export interface BackupProblem {
  readonly task: "log" | "full" | "list" | "delete";
  /** The error code: the storage server's, the system's (such as ECONNREFUSED), or KVCluster's. */
  readonly code: string;
  readonly message: string;
}

/** The backup status that one shard's leader reports. An unsharded store is shard 0. */
export interface ShardBackupStatus {
  readonly shard: number;
  readonly clusterId: string;
  /** Whether the leader has the setting `backup.url`. */
  readonly isEnabled: boolean;
  /** False until the leader has listed the archive to find its restorable periods and tests. */
  readonly isListed: boolean;
  /** Whether the leader is still uploading or listing because of `POST /v1/backup/flush`. */
  readonly isFlushing: boolean;
  /** The revision at which the shard became read-only. Null if it accepts writes. */
  readonly demotedAt: number | null;
  /**
   * Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the demotion
   * is archived. `replaced`: a standby has taken over.
   */
  readonly demotion: "none" | "demoted" | "canceling" | "replaced";
  readonly revision: number;
  readonly archivedRevision: number;
  /** Age of the oldest entry that isn't archived; 0 if there is none. */
  readonly lagMs: number;
  /** The share of the log's limit that unarchived entries use. At 1, the archive gets a gap. */
  readonly logShare: number;
  /** Whether a full backup and all later entries are in the archive, apart from the lag. */
  readonly isRestorable: boolean;
  /** The last ten restorable periods, oldest first. */
  readonly periods: readonly RestorablePeriod[];
  readonly fullBackups: readonly FullBackupSummary[];
  /** When the next full backup is scheduled. It's in the past if that backup is overdue. */
  readonly nextFullMs: number | null;
  /** A full backup that is requested or running. The total is an estimate. */
  readonly runningFull: { readonly bytes: number; readonly totalBytes: number } | null;
  readonly lastTest: RestoreTestSummary | null;
  /** IDs of the encryption keys that archived objects may need, even if `isEnabled` is false. */
  readonly keysNeeded: readonly string[];
  /** Whether the archive gets the encryption keys, wrapped by a recovery key or the key service. */
  readonly hasKeyRecovery: boolean;
  readonly problems: readonly BackupProblem[];
}

/** Response of all routes under `/v1/backup`. */
export interface BackupStatus {
  /** The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new one. */
  readonly timeline: string;
  /** The parent timeline, the last revision that both share, and when this one branched off. */
  readonly parent:
    | (RestorePoint & { readonly timeline: string; readonly origin: TimelineOrigin })
    | null;
  /** Up to ten timelines that other running clusters write to the same archive. */
  readonly otherTimelines: readonly (StoreName & { readonly timeline: string })[];
  /** The last ten restorable periods of the whole store, oldest first. */
  readonly periods: readonly RestorablePeriod[];
  /** The backup status of each shard, indexed by shard number. */
  readonly shards: readonly ShardBackupStatus[];
}

const count = Type.Integer({ minimum: 0 });
const point = { revision: count, timeMs: count };
const periods = Type.Array(Type.Object({ from: Type.Object(point), to: Type.Object(point) }));
const text = Type.String();
const origin = Type.Enum([
  "blank",
  "restore",
  "promotion",
  "snapshot",
  "recovery",
  "branch",
  "resume",
]);
const task = Type.Enum(["log", "full", "list", "delete"]);

/** JSON schema of {@link ShardBackupStatus}. */
export const shardBackupStatusSchema: JsonSchema<ShardBackupStatus> = schemaOf<ShardBackupStatus>()(
  Type.Object({
    shard: count,
    clusterId: text,
    isEnabled: Type.Boolean(),
    isListed: Type.Boolean(),
    isFlushing: Type.Boolean(),
    demotedAt: Type.Union([count, Type.Null()]),
    demotion: Type.Enum(["none", "demoted", "canceling", "replaced"]),
    revision: count,
    archivedRevision: count,
    lagMs: count,
    logShare: Type.Number(),
    isRestorable: Type.Boolean(),
    periods,
    fullBackups: Type.Array(Type.Object({ ...point, bytes: count })),
    nextFullMs: Type.Union([count, Type.Null()]),
    runningFull: Type.Union([Type.Object({ bytes: count, totalBytes: count }), Type.Null()]),
    lastTest: Type.Union([
      Type.Object({ timeMs: count, durationMs: count, error: text }),
      Type.Null(),
    ]),
    keysNeeded: Type.Array(text),
    hasKeyRecovery: Type.Boolean(),
    problems: Type.Array(Type.Object({ task, code: text, message: text })),
  }),
);

/** JSON schema of {@link BackupStatus}. */
export const backupStatusSchema: JsonSchema<BackupStatus> = schemaOf<BackupStatus>()(
  Type.Object({
    timeline: text,
    parent: Type.Union([Type.Object({ ...point, timeline: text, origin }), Type.Null()]),
    otherTimelines: Type.Array(Type.Object({ timeline: text, name: text, namespace: text })),
    periods,
    shards: Type.Array(shardBackupStatusSchema),
  }),
);

/** Where a restore stops: at a revision, at a time, or at the end of the archive. */
export type RestoreTarget =
  | { readonly type: "latest" }
  | { readonly type: "revision"; readonly revision: number }
  | { readonly type: "time"; readonly timeMs: number };

/** Output of the backup tool's `plan`. All shards must be restored with the same plan. */
export interface RestorePlan {
  readonly timeline: string;
  readonly target: RestoreTarget;
  readonly shards: number;
  /** The declared prefixes of a sharded store; null if they are too long to list here. */
  readonly prefixes: readonly string[] | null;
  /** When the plan was made. The new store's IDs are derived from this time. */
  readonly plannedAtMs: number;
  /** The first revision of the new store. It's above every revision in the archive. */
  readonly firstRevision: number;
  /** Set if the new store continues as the archived one, so that the archive's fence applies. */
  readonly resumes?: boolean;
  /** Why the new store begins read-only. Absent if it accepts writes. */
  readonly readOnlyReason?: string;
  /** The latest restorable point at the time of planning. */
  readonly latest: RestorePoint;
  /** The outcome of promoting a standby. Present only with `--promote`. */
  readonly promotion?: {
    /** The longest period before `plannedAtMs` whose writes may be lost. 0 if none are lost. */
    readonly lostMsMax: number;
    /** Why the marker that demotes the old primary couldn't be written; empty if it was. */
    readonly fenceError: string;
  };
}

/** One timeline in the output of the backup tool's `list` command. */
export interface TimelineSummary extends StoreName {
  readonly timeline: string;
  readonly origin: TimelineOrigin;
  /** The parent timeline (null if there is none), and the last revision that both share. */
  readonly parent: string | null;
  readonly parentRevision: number | null;
  readonly beganAtMs: number;
  /** When the timeline's cluster was last known to be running. */
  readonly endMs: number;
  /** Whether the timeline ends with a demotion, so that the archive has all of its writes. */
  readonly isDemoted: boolean;
  /** Whether a standby has taken over from this timeline's cluster. */
  readonly isReplaced: boolean;
  readonly periods: readonly RestorablePeriod[];
  readonly fullBackups: readonly (FullBackupSummary & { readonly shard: number })[];
  readonly lastTest: RestoreTestSummary | null;
}

/** One item of the output of `changes`: the matching changes of one revision. */
export interface ArchivedChange extends RestorePoint {
  readonly puts: number;
  readonly deletes: number;
  /** The first few keys that changed. */
  readonly keys: readonly JsonKey[];
}

/** Output of the backup tool's `changes` command. */
export interface ArchivedChanges {
  readonly timeline: string;
  /** The timeline that has the earlier changes, or null. */
  readonly parent: string | null;
  /** The start of the searched span, exclusive. */
  readonly from: RestoreTarget;
  readonly changes: readonly ArchivedChange[];
  /** The number of earlier revisions that also match but aren't listed. */
  readonly omitted: number;
  /** Where the archive ends. Later changes may be missing. */
  readonly end: RestorePoint;
  /** The gaps of the archive in the span. `from` is null before the first full backup. */
  readonly gaps: readonly { readonly from: RestorePoint | null; readonly to: RestorePoint }[];
}

/** Output of the backup tool's `check` command: how long each storage call took. */
export interface StoreCheck {
  readonly putMs: number;
  readonly getMs: number;
  readonly listMs: number;
  /** How long the delete took. Null if deletes are denied. */
  readonly deleteMs: number | null;
}

/** One item of the output of `versions`: changes to a bucket that closely followed each other. */
export interface BucketChange {
  /** The type of change. Only markers and timelines are reported as added. */
  readonly type: "added" | "overwritten" | "deleted";
  /** The times of the first and the last change, by the storage server's clock. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly objects: number;
  /** The kinds of the changed objects, such as "log", "full" or "markers/damaged". */
  readonly kinds: readonly string[];
}

/** A line that the backup tool writes to standard error with `--progress`. */
export interface BackupProgress {
  /** The current stage, such as "importing the full backup". Each stage counts from 0. */
  readonly stage: string;
  readonly unit: "bytes" | "entries" | "keys" | "objects";
  readonly done: number;
  /** The estimated total work of the stage. 0 while the tool is only waiting. */
  readonly total: number;
}
