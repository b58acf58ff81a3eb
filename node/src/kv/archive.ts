/** The replicated state of continuous backups, the steps that change it, and their formats. */
import { type Format, flag, list, oneOf, or, struct, text, u64, union } from "../codec/index.ts";
import type { EffectSink, StateView } from "./apply/state.ts";
import {
  type ArchiveProgress,
  type ArchiveState,
  type ArchiveStep,
  type ClusterSettings,
  type Command,
  type CommandResult,
  type Timeline,
  type TimelineOrigin,
  toRevision,
} from "./types.ts";

/** Number of past leaders remembered, to tell this cluster's uploads from another cluster's. */
export const WRITERS_MAX = 16;

export const TIMELINE_ORIGINS: readonly TimelineOrigin[] = [
  "blank",
  "restore",
  "promotion",
  "snapshot",
  "recovery",
  "branch",
  "resume",
];

const origin = oneOf(TIMELINE_ORIGINS);
const timeline = struct<Timeline>({
  id: text,
  beganAtMs: u64,
  parent: text,
  origin,
  parentRevision: u64,
  firstRevision: u64,
});
const progressFields = {
  index: u64,
  revision: u64,
  timeMs: u64,
  keys: list(struct<ArchiveProgress["keys"][number]>({ id: text, until: or(u64, null) })),
  inheritedKeys: list(text),
};
const progress = struct<ArchiveProgress>(progressFields);

export const archiveStateFormat: Format<ArchiveState> = struct({
  ...progressFields,
  clusterId: text,
  timeline,
  inheritedShards: list(text),
  writers: list(struct({ id: text, end: or(u64, null) })),
  checkedTerm: u64,
  isReplaced: flag,
  cancellation: text,
  restored: or(
    struct<NonNullable<ArchiveState["restored"]>>({ origin, parentRevision: u64 }),
    null,
  ),
});

export const archiveStepFormat: Format<ArchiveStep> = union({
  begin: { term: u64, clusterId: text, timeline, inheritedShards: list(text), progress },
  claim: { term: u64, timeline: text, writer: text, revisionMin: u64 },
  checkpoint: { term: u64, timeline: text, progress },
  demote: {},
  fence: {},
  cancel: { cancellation: text },
  resume: { cancellation: text },
  promote: { clearsFence: flag },
});

type LeaderStep = Extract<ArchiveStep, { readonly term: number }>;

export function applyArchiveStep(
  view: StateView,
  sink: EffectSink,
  step: ArchiveStep,
): CommandResult {
  if (!("term" in step)) sink.changeSettings(demotionAfter(view, step));
  else if (step.term === view.term) applyLeaderStep(view, sink, step);
  return { type: "settings", revision: view.revision };
}

function applyLeaderStep(view: StateView, sink: EffectSink, step: LeaderStep): void {
  const before = view.settings.archive;
  const change = (archive: ArchiveState): void =>
    sink.changeSettings({ ...view.settings, archive });
  if (step.type === "begin") {
    if (step.timeline.parent !== (before?.timeline.id ?? "")) return;
    const { clusterId, timeline, inheritedShards } = step;
    const { isReplaced = false, cancellation = "" } = before ?? {};
    const unchecked = { writers: [], checkedTerm: 0, isReplaced, cancellation, restored: null };
    change({ ...step.progress, clusterId, timeline, inheritedShards, ...unchecked });
    if (timeline.origin === "branch") raiseRevision(view, sink, timeline.firstRevision);
    return;
  }
  if (before?.timeline.id !== step.timeline) return;
  const checked = { ...before, checkedTerm: step.term };
  if (step.type === "checkpoint") change({ ...checked, ...step.progress });
  else if (before.writers.at(-1)?.id !== step.writer) {
    const writers = [...before.writers, { id: step.writer, end: null }].slice(-WRITERS_MAX);
    const firstRevision = Math.max(before.timeline.firstRevision, step.revisionMin);
    change({ ...checked, writers, timeline: { ...before.timeline, firstRevision } });
    if (step.revisionMin > view.revision) raiseRevision(view, sink, step.revisionMin);
  }
}

/**
 * Raises the store's revision and compacts everything before it, because clients may have seen the
 * same revisions with other data before a restore. Does nothing during an import from etcd.
 */
function raiseRevision(view: StateView, sink: EffectSink, revision: number): void {
  if (view.settings.import?.isActive === true) return;
  if (revision > view.revision) sink.skipTo(toRevision(revision), { keepsHistory: false });
  else if (revision > view.compactRevision) sink.compact(toRevision(revision));
}

function demotionAfter(
  { settings, revision }: StateView,
  step: Exclude<ArchiveStep, LeaderStep>,
): ClusterSettings {
  const { demotedAt, archive, ...others } = settings;
  const settled = (isReplaced: boolean, cancellation = ""): ClusterSettings => ({
    ...others,
    ...(archive && { archive: { ...archive, isReplaced, cancellation } }),
  });
  const isReplaced = archive?.isReplaced ?? false;
  switch (step.type) {
    case "demote":
    case "fence":
      return { ...settled(isReplaced || step.type === "fence"), demotedAt: demotedAt ?? revision };
    case "cancel":
      if (demotedAt === undefined || isReplaced) return settings;
      return { ...settled(false, archive?.cancellation || step.cancellation), demotedAt };
    case "resume":
      return step.cancellation === archive?.cancellation ? settled(false) : settings;
    case "promote":
      return isReplaced && !step.clearsFence ? settings : settled(false);
  }
}

/**
 * Records the last log index of the term of the leader that last uploaded backups. Later entries
 * uploaded in its name reveal a copy of the cluster. Returns null if the settings don't change.
 * @param end the last entry of the previous term
 */
export function settingsAfterTerm(settings: ClusterSettings, end: number): ClusterSettings | null {
  const { archive } = settings;
  const last = archive?.writers.at(-1);
  if (archive === undefined || last?.end !== null) return null;
  return {
    ...settings,
    archive: { ...archive, writers: archive.writers.with(-1, { ...last, end }) },
  };
}

/** Whether a command may change keys or leases, so that a read-only store must reject it. */
export function changesData(command: Command): boolean {
  switch (command.type) {
    case "idempotent":
    case "stamped":
      return changesData(command.command);
    // A read-only store still applies what was decided before.
    case "shard":
      return "part" in command.step || command.step.type === "revoke";
    case "setUsers":
      return !command.isResealed;
    case "archive":
    case "compact":
    case "verifyHash":
    case "changeSettings":
    case "beginReencryption":
    case "reencrypt":
    case "checkpointLeases":
    case "readOnlyTransaction":
      return false;
    default:
      return true;
  }
}
