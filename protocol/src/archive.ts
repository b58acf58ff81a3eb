/** Continuous backups: the responses of `/v1/backup`, and the output of the backup tool. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** A moment in a store's history. */
export interface RestorePoint {
  readonly revision: number;
  /** The leader's clock, in ms since 1970. */
  readonly timeMs: number;
}

/** The store that writes a timeline: a KVCluster, or the data directory and host of `make run`. */
export interface StoreName {
  /** Empty if the nodes have no `backup.name`. */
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
  /** When it ended. */
  readonly timeMs: number;
  readonly durationMs: number;
  /** The code of its error; empty if it passed. */
  readonly error: string;
}

/** Why a task keeps failing. */
export interface BackupProblem {
  readonly task: "log" | "full" | "list" | "delete";
  /** The server's own error code, a system error such as ECONNREFUSED, or one of ours. */
  readonly code: string;
  readonly message: string;
}

/** What the leader of one shard reports. An unsharded store is its own shard 0. */
export interface ShardBackupStatus {
  readonly shard: number;
  readonly clusterId: string;
  /** Whether the leader has the setting `backup.url`. */
  readonly isEnabled: boolean;
  /** False until the leader has listed the archive, and so knows its periods and tests. */
  readonly isListed: boolean;
  /** Whether the leader is still uploading or listing because of `POST /v1/backup/flush`. */
  readonly isFlushing: boolean;
  /** The revision at which it became read-only; null if it accepts writes. */
  readonly demotedAt: number | null;
  /**
   * Why it's read-only. `canceling`: it accepts writes as soon as the end of the demotion is
   * archived. `replaced`: a standby has taken over.
   */
  readonly demotion: "none" | "demoted" | "canceling" | "replaced";
  readonly revision: number;
  readonly archivedRevision: number;
  /** Age of the oldest entry that isn't archived; 0 if there is none. */
  readonly lagMs: number;
  /** The share of the log's limit that such entries use. At 1, the archive gets a gap. */
  readonly logShare: number;
  /** Whether a full backup and all later entries are in the archive, apart from the lag. */
  readonly isRestorable: boolean;
  /** The last ten, oldest first. */
  readonly periods: readonly RestorablePeriod[];
  readonly fullBackups: readonly FullBackupSummary[];
  /** When the schedule asks for the next full backup. It's in the past if that is overdue. */
  readonly nextFullMs: number | null;
  /** A full backup that is requested or running. The total is an estimate. */
  readonly runningFull: { readonly bytes: number; readonly totalBytes: number } | null;
  readonly lastTest: RestoreTestSummary | null;
  /** IDs of the encryption keys that archived objects may need, even if `isEnabled` is false. */
  readonly keysNeeded: readonly string[];
  /** Whether the archive gets these keys, encrypted to a recovery key or by the key service. */
  readonly hasKeyRecovery: boolean;
  readonly problems: readonly BackupProblem[];
}

/** Response of all routes under `/v1/backup`. */
export interface BackupStatus {
  /** The store's cluster ID, unless it has branched. Each restore begins a new timeline. */
  readonly timeline: string;
  /** The timeline that it came from, their last common revision, and when it left it. */
  readonly parent:
    | (RestorePoint & { readonly timeline: string; readonly origin: TimelineOrigin })
    | null;
  /** Those that other running clusters write to the same archive; at most ten. */
  readonly otherTimelines: readonly (StoreName & { readonly timeline: string })[];
  /** Of the whole store: the last ten, oldest first. */
  readonly periods: readonly RestorablePeriod[];
  /** By shard number. */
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

/** Where a restore stops: after a revision, before the first later entry, or at the end. */
export type RestoreTarget =
  | { readonly type: "latest" }
  | { readonly type: "revision"; readonly revision: number }
  | { readonly type: "time"; readonly timeMs: number };

/** Output of `plan`. All shards of a store must be restored with the same one. */
export interface RestorePlan {
  readonly timeline: string;
  readonly target: RestoreTarget;
  readonly shards: number;
  /** The declared prefixes of a sharded store; null if they are too long to list here. */
  readonly prefixes: readonly string[] | null;
  /** The new store's IDs derive from it. */
  readonly plannedAtMs: number;
  /** Of the new store. It's above every revision in the archive. */
  readonly firstRevision: number;
  /** Set if the new store takes the place of the archived one, so that its fence binds it. */
  readonly resumes?: boolean;
  /** Why the new store begins read-only. Absent if it accepts writes. */
  readonly readOnlyReason?: string;
  /** The latest restorable point at that time. */
  readonly latest: RestorePoint;
  /** Only with `--promote`. */
  readonly promotion?: {
    /** Writes of at most this period before `plannedAtMs` are lost. 0: provably none. */
    readonly lostMsMax: number;
    /** Why the marker that demotes the old primary couldn't be written; empty if it was. */
    readonly fenceError: string;
  };
}

/** One item of the output of `list`. */
export interface TimelineSummary extends StoreName {
  readonly timeline: string;
  readonly origin: TimelineOrigin;
  /** The timeline that its data came from, and their last common revision; or null. */
  readonly parent: string | null;
  readonly parentRevision: number | null;
  readonly beganAtMs: number;
  /** When its cluster was last known to be running. */
  readonly endMs: number;
  /** It ends with a demotion, so the archive has all of its writes. */
  readonly isDemoted: boolean;
  /** A standby has taken over. */
  readonly isReplaced: boolean;
  readonly periods: readonly RestorablePeriod[];
  readonly fullBackups: readonly (FullBackupSummary & { readonly shard: number })[];
  readonly lastTest: RestoreTestSummary | null;
}

/** One item of the output of `changes`: the matching changes of one revision. */
export interface ArchivedChange extends RestorePoint {
  readonly puts: number;
  readonly deletes: number;
  /** The first few. */
  readonly keys: readonly JsonKey[];
}

/** Output of `changes`. */
export interface ArchivedChanges {
  readonly timeline: string;
  /** The timeline that has the earlier changes, or null. */
  readonly parent: string | null;
  /** Exclusive. */
  readonly from: RestoreTarget;
  readonly changes: readonly ArchivedChange[];
  /** How many earlier revisions match, too. */
  readonly omitted: number;
  /** Where the archive ends. Later changes may be missing. */
  readonly end: RestorePoint;
  /** What the archive lacks of the requested span. `from` is null before the first full backup. */
  readonly gaps: readonly { readonly from: RestorePoint | null; readonly to: RestorePoint }[];
}

/** Output of `check`: how long each call took. */
export interface StoreCheck {
  readonly putMs: number;
  readonly getMs: number;
  readonly listMs: number;
  /** null if deletes are denied. */
  readonly deleteMs: number | null;
}

/** One item of the output of `versions`: changes to a bucket that closely followed each other. */
export interface BucketChange {
  /** Only markers and timelines are reported as added. */
  readonly type: "added" | "overwritten" | "deleted";
  /** The times of the first and the last one, by the server's clock. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly objects: number;
  /** Such as "log", "full" or "markers/damaged". */
  readonly kinds: readonly string[];
}

/** A line that the backup tool writes to standard error with `--progress`. */
export interface BackupProgress {
  /** Such as "importing the full backup". Each stage counts from 0. */
  readonly stage: string;
  readonly unit: "bytes" | "entries" | "keys" | "objects";
  readonly done: number;
  /** An estimate; 0 while it only waits. */
  readonly total: number;
}
