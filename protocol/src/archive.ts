/** Continuous backups: the responses of `/v1/backup`, and the output of the backup tool. */
import Type from "typebox";
import { count, flag, nullable, text } from "./fields.ts";
import { type DocumentOf, type JsonKey, jsonObject } from "./schema.ts";

const wholeNumber = Type.Integer({ minimum: 0 });
const pointFields = {
  revision: wholeNumber,
  timeMs: count("The time on the leader's clock, in ms since the epoch"),
};
const nameFields = {
  name: text("The store's name. Empty if the nodes have no `backup.name`"),
  namespace: Type.String(),
};

/** A moment in a store's history. */
export type RestorePoint = DocumentOf<typeof point>;
const point = jsonObject(pointFields);

/** Identifies the store that writes to an archive: a KVCluster, or a host and data directory. */
export type StoreName = Omit<BackupStatus["otherTimelines"][number], "timeline">;

/**
 * How a timeline began. `resume`: a store restored itself after it had lost its data. `snapshot`:
 * from a backup file. `branch`: from an outdated disk.
 */
export type TimelineOrigin = NonNullable<BackupStatus["parent"]>["origin"];
const origin = Type.Enum([
  "blank",
  "restore",
  "promotion",
  "snapshot",
  "recovery",
  "branch",
  "resume",
]);

/** Every revision and every time from `from` to `to`, inclusive, can be restored. */
export type RestorablePeriod = DocumentOf<typeof period>;
const period = jsonObject({ from: point, to: point });
const periods = Type.Array(period, {
  description: "The last ten restorable periods, oldest first",
});

/** A complete full backup of one shard. */
export type FullBackupSummary = DocumentOf<typeof fullBackup>;
const fullBackup = jsonObject({ ...pointFields, bytes: wholeNumber });

/** The outcome of a restore test. */
export type RestoreTestSummary = DocumentOf<typeof restoreTest>;
const restoreTest = jsonObject({
  timeMs: count("When the restore test ended, in ms since the epoch"),
  durationMs: wholeNumber,
  error: text("The error code of the restore test. Empty if the test passed"),
});

/** Why a backup task keeps failing. */
export type BackupProblem = DocumentOf<typeof problem>;
const problem = jsonObject({
  task: Type.Enum(["log", "full", "list", "delete"]),
  code: text("The error code of the storage server, the system (ECONNREFUSED) or KVCluster"),
  message: Type.String(),
});

/** The backup status that one shard's leader reports. An unsharded store is shard 0. */
export type ShardBackupStatus = DocumentOf<typeof shardBackupStatusSchema>;
export const shardBackupStatusSchema = jsonObject({
  shard: wholeNumber,
  clusterId: Type.String(),
  isUnreachable: Type.Optional(
    flag("True if the shard's leader didn't respond. Only `problems` then describes its backups"),
  ),
  isEnabled: flag("Whether the leader has the setting `backup.url`"),
  isListed: flag("False until the leader has listed the archive to find its periods and tests"),
  isFlushing: flag("Whether the leader is still uploading or listing for `POST /v1/backup/flush`"),
  demotedAt: nullable(
    wholeNumber,
    "The revision at which the shard became read-only. Null if it accepts writes",
  ),
  demotion: Type.Enum(["none", "demoted", "canceling", "replaced"], {
    description:
      "Why the shard is read-only. `canceling`: it accepts writes as soon as the end of the " +
      "demotion is archived. `replaced`: a standby has taken over",
  }),
  revision: wholeNumber,
  archivedRevision: wholeNumber,
  lagMs: count("Age of the oldest entry that isn't archived; 0 if there is none"),
  logShare: Type.Number({
    description:
      "The share of the log's size limit that unarchived entries use. At 1, the archive gets a gap",
  }),
  isRestorable: flag(
    "Whether a full backup and all later entries are archived, apart from the lag",
  ),
  periods,
  fullBackups: Type.Array(fullBackup),
  nextFullMs: nullable(
    wholeNumber,
    "When the next full backup is due. In the past if it's overdue",
  ),
  runningFull: nullable(
    Type.Object({ bytes: wholeNumber, totalBytes: wholeNumber }),
    "A full backup that is requested or running. The total is an estimate",
  ),
  lastTest: nullable(restoreTest, "The outcome of the latest restore test"),
  keysNeeded: Type.Array(Type.String(), {
    description: "IDs of the encryption keys that archived objects may need, even if not enabled",
  }),
  hasKeyRecovery: flag(
    "Whether the archive gets the encryption keys, wrapped by a recovery key or the key service",
  ),
  problems: Type.Array(problem),
});

/** Response of all routes under `/v1/backup`. */
export type BackupStatus = DocumentOf<typeof backupStatusSchema>;
export const backupStatusSchema = jsonObject(
  {
    timeline: text(
      "The timeline's ID: the cluster ID, unless it has branched. Each restore starts a new one",
    ),
    parent: nullable(
      Type.Object({ ...pointFields, timeline: Type.String(), origin }),
      "The parent timeline, the last revision that both share, and when this one branched off",
    ),
    otherTimelines: Type.Array(Type.Object({ timeline: Type.String(), ...nameFields }), {
      description: "Up to ten timelines that other running clusters write to the same archive",
    }),
    periods,
    shards: Type.Array(shardBackupStatusSchema, { description: "Indexed by shard number" }),
  },
  { title: "BackupStatus" },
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
  /** The key prefixes configured for sharding. Null if they are too long to list here. */
  readonly prefixes: readonly string[] | null;
  /** When the restore was planned. The restored store's IDs are derived from this time. */
  readonly plannedAtMs: number;
  /** The first revision of the new store. It's above every revision in the archive. */
  readonly firstRevision: number;
  /** Set if the restored store continues the backed-up one, whose standby can still take over. */
  readonly resumes?: boolean;
  /** Why the new store begins read-only. Absent if it accepts writes. */
  readonly readOnlyReason?: string;
  /** The latest point that the archive could restore when the restore was planned. */
  readonly latest: RestorePoint;
  /** By directory: the revision after which a shard has no changes, as shard 0's log proves. */
  readonly idleSince?: Readonly<Record<string, number>>;
  /** The outcome of promoting a standby. Present only with `--promote`. */
  readonly promotion?: {
    /** The most time's worth of writes, in ms, that promoting the standby may lose. 0 if none. */
    readonly lostMsMax: number;
    /** Why the marker that demotes the old primary couldn't be written; empty if it was. */
    readonly fenceError: string;
  };
}

/** One timeline in the output of the backup tool's `list` command. */
export interface TimelineSummary extends StoreName {
  readonly timeline: string;
  readonly origin: TimelineOrigin;
  /** The backup history that this one forked from, or null, and their last shared revision. */
  readonly parent: string | null;
  readonly parentRevision: number | null;
  readonly beganAtMs: number;
  /** When the cluster that wrote this backup history was last known to be running. */
  readonly endMs: number;
  /** Whether the cluster was made read-only at the end, so the archive has all its writes. */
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
  /** The ID of the parent backup history, which has the earlier changes, or null. */
  readonly parent: string | null;
  /** The point in history after which the archive was searched for changes. */
  readonly from: RestoreTarget;
  readonly changes: readonly ArchivedChange[];
  /** The number of older matching revisions that were left out of the list. */
  readonly omitted: number;
  /** Where the archive ends. Later changes may be missing. */
  readonly end: RestorePoint;
  /** Periods missing from the archive. `from` is null for the time before the first backup. */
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

/** A burst of changes to a bucket's objects, as the backup tool's `versions` lists it. */
export interface BucketChange {
  /** How objects in the backup bucket changed. Additions are listed only for metadata objects. */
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
  /** The estimated total work of the backup tool's current stage. 0 while it's only waiting. */
  readonly total: number;
}
