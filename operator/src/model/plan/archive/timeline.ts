/** Describes how a store relates to others in its archive: branched, replaced or one of several. */
import { type BackupStatus, describeTimeline } from "@kvcluster/protocol";
import type { ArchiveStatus, RestoreStatus } from "../../api/types.ts";
import type { ArchiveRestore } from "../../desired/archive/location.ts";
import { PROMOTE_ANNOTATION } from "../../names.ts";
import { formatTime } from "../../time.ts";

/** How long a status condition keeps reporting that the backup history has forked. */
const BRANCH_SHOWN_MS = 86_400_000;
const FIELD = "spec.bootstrap.restore.archive";

/** Returns advice on which spec fields resolve a timeline error, or "" for other errors. */
export function timelineAdvice({ follow }: ArchiveRestore, code: string): string {
  if (["TIMELINE_AMBIGUOUS", "TIMELINE_NOT_FOUND"].includes(code))
    return `. The field is ${FIELD}.timeline`;
  if (!["TIMELINE_REPLACED", "TIMELINE_DEMOTED", "TIMELINE_IN_USE"].includes(code)) return "";
  return follow
    ? `. To keep following, remove ${FIELD}.promote and the annotation ${PROMOTE_ANNOTATION}`
    : `. For a standby, set ${FIELD} to {follow: true}, and for an explicit restore to {}`;
}

export function parentStatusOf({ parent }: BackupStatus): Pick<ArchiveStatus, "parent"> {
  if (parent === null) return {};
  const { timeline, origin, revision, timeMs } = parent;
  return { parent: { timeline, origin, revision, time: formatTime(timeMs) } };
}

/** Describes how rolled-back or cloned volumes forked the backup history, or returns null. */
export function describeBranch({ timeline, parent }: BackupStatus): string | null {
  if (parent?.origin !== "branch") return null;
  return (
    `the volumes were rolled back or cloned, so the store began timeline ${timeline} at ` +
    `${formatTime(parent.timeMs)}. It lacks the writes of timeline ${parent.timeline} after ` +
    `revision ${parent.revision}: \`kv backup list\` shows both`
  );
}

export function describeRecentBranch(report: BackupStatus, now: number): string | null {
  return now - (report.parent?.timeMs ?? 0) < BRANCH_SHOWN_MS ? describeBranch(report) : null;
}

export function describeSharing({ otherTimelines }: BackupStatus): string | null {
  if (otherTimelines.length === 0) return null;
  const others = otherTimelines.map((one) => describeTimeline({ ...one, id: one.timeline }));
  return (
    `another running store writes to the same archive: ${others.join(", ")}. A restore will ` +
    "need a timeline. Give each store its own prefix in spec.backup"
  );
}

export function describeReadOnly(name: string, { readOnlyReason }: RestoreStatus): string | null {
  if (readOnlyReason === undefined) return null;
  return (
    `the store was restored read-only, because ${readOnlyReason}. If no other primary is ` +
    `running: kubectl kv demote ${name} --undo`
  );
}
