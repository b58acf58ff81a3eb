/**
 * Decides what an archive's history is, and what follows from it for a leader, a restore, a
 * promotion or a recovery. Nothing else draws such conclusions. Pure, and it needs only names.
 *
 * - A timeline has one history. A cluster that starts without the timeline's end stops.
 * - A timeline that a standby has taken over stays read-only, and has no second successor.
 * - A new timeline begins above every archived revision, because revisions are fencing tokens.
 *
 * docs/adr/0016-one-history.md has the protocols that rely on it.
 */
import {
  describePoint,
  describeTimeline,
  type RestoreTarget,
  type StoreName,
  TIMELINE_ACTIVE_MS,
} from "@kvcluster/protocol";
import { type ArchiveState, type Timeline, WRITERS_MAX } from "../kv/index.ts";
import type { Catalog } from "./catalog.ts";
import { fencesOf } from "./markers.ts";
import { directoryOf, type Marker, type Segment, termOfWriter } from "./names.ts";
import { chainsOf, includes, notRestorable } from "./periods.ts";
import { ArchiveError } from "./ports.ts";
import {
  endMsOf,
  isDemoted,
  pinTarget,
  type StoreCatalog,
  shardDirectoryOf,
} from "./store-catalog.ts";

const NAMED_MAX = 10;
const LATEST = { type: "latest" } as const;
/** A safety margin: more revisions than a cluster could write between two backup uploads. */
const UNARCHIVED_REVISIONS = 2 ** 32;
/** Largest plausible clock error. It stops a forged archive time from causing a huge revision. */
const CLOCK_ERROR_MS_MAX = 20 * 365 * 86_400_000;

/** All timelines of an archive, oldest first. */
export type History = readonly StoreCatalog[];

/** The newest part of a backup archive, which a leader lists before it continues archiving. */
export interface Tail {
  readonly timelines: readonly Timeline[];
  /** The small files in this shard's archive that record events, such as a standby's takeover. */
  readonly markers: readonly Marker[];
  readonly lastSegment: Segment | undefined;
  /** The highest index in any object that was listed. */
  readonly lastIndex: number;
  /** Whether a standby has verifiably taken over from this store, which must stay read-only. */
  readonly isFenced: boolean;
  /** Whether a standby took over, so that even a diverged copy of this store must be read-only. */
  readonly isBranchFenced: boolean;
  /** Whether a standby's takeover record is encrypted with a key that this cluster doesn't have. */
  readonly hasUnknownFence: boolean;
}

/** A shard leader's state, to compare with the archive. Read it after listing the archive. */
export interface LeaderPosition {
  readonly type: "leader";
  readonly archive: ArchiveState;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly isDemoted: boolean;
  /** Whether this process, or a leader that it followed, has found the archive to be its own. */
  readonly hasMatched: boolean;
  readonly nowMs: number;
}

export interface RestorePosition {
  readonly type: "restore";
  /** The ID of the timeline to restore, or null to choose one automatically. */
  readonly timeline: string | null;
  readonly target: RestoreTarget;
  /** The store's name if it restores itself after losing its data. Null for a manual restore. */
  readonly resuming: StoreName | null;
  /** Whether "latest" may drop archived writes that can't be restored. */
  readonly acceptsLoss?: boolean;
  readonly nowMs: number;
}

export interface PromotionPosition {
  readonly type: "promotion";
  readonly timeline: string | null;
  /** The ID that this standby writes into the markers that tell the old primary to stop writing. */
  readonly standby: string;
  readonly isForced: boolean;
  readonly nowMs: number;
}

/** The state of the most advanced surviving member of a shard that has lost its quorum. */
export interface RecoveryPosition {
  readonly type: "recovery";
  readonly clusterId: string;
  /** The backup history ID stored by the member that survived the quorum loss, or null. */
  readonly timeline: string | null;
  /** The term and index of the last log entry of the member that the cluster is recovered from. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly nowMs: number;
}

export interface Rejection {
  readonly type: "reject";
  readonly error: ArchiveError;
}

export type LeaderDecision =
  /** Keep using the same backup history, after raising the store's revision to `revisionMin`. */
  | { readonly type: "continue"; readonly revisionMin: number }
  /** A copy has joined the timeline while this cluster was running. It must not stop this one. */
  | { readonly type: "branch"; readonly firstRevision: number; readonly reason: string }
  /** The cluster has lost writes that the archive has, and must be recovered. */
  | { readonly type: "stop"; readonly reason: string }
  | { readonly type: "demote"; readonly isReplaced: boolean }
  | Rejection;

/** The point in an archive at which a new cluster begins. */
export interface Branch {
  readonly store: StoreCatalog;
  /** The point in the backup history to which all shards are restored. */
  readonly target: RestoreTarget;
  readonly firstRevision: number;
}

export type RestoreDecision =
  | ({ readonly type: "branch" } & Branch)
  /** Restore the data and start a new backup history, but keep the cluster read-only. */
  | ({ readonly type: "demote"; readonly reason: string } & Branch)
  | Rejection;

export type PromotionDecision =
  /** Don't promote the standby yet. `awaited` describes what must first reach the archive. */
  | { readonly type: "continue"; readonly awaited: string }
  /** Promote the standby, after telling the old primary's `unfenced` shards to stop writing. */
  | ({
      readonly type: "branch";
      readonly unfenced: readonly Catalog[];
      readonly isLossless: boolean;
    } & Branch)
  | Rejection;

export interface RecoveryDecision {
  /** Where to recover lost quorum from: a member's disk ("continue") or the backups ("branch"). */
  readonly type: "continue" | "branch";
  /** The contents of the shard's latest archive directory, or null if the archive has none. */
  readonly catalog: Catalog | null;
  readonly firstRevision: number;
}

type Position = LeaderPosition | RestorePosition | PromotionPosition | RecoveryPosition;
type Decision = LeaderDecision | RestoreDecision | PromotionDecision | RecoveryDecision;

export function decide(tail: Tail, position: LeaderPosition): LeaderDecision;
export function decide(history: History, position: RestorePosition): RestoreDecision;
export function decide(history: History, position: PromotionPosition): PromotionDecision;
export function decide(history: History, position: RecoveryPosition): RecoveryDecision;
export function decide(contents: Tail | History, position: Position): Decision {
  const isTail = "markers" in contents;
  try {
    if (isTail && position.type === "leader") return decideLeader(contents, position);
    if (!isTail && position.type === "restore") return decideRestore(contents, position);
    if (!isTail && position.type === "promotion") return decidePromotion(contents, position);
    if (!isTail && position.type === "recovery") return decideRecovery(contents, position);
  } catch (error) {
    if (error instanceof ArchiveError) return { type: "reject", error };
    throw error;
  }
  throw new Error(`a ${position.type} was given the wrong contents`);
}

function decideLeader(tail: Tail, position: LeaderPosition): LeaderDecision {
  const { archive, revision, nowMs } = position;
  const { timelines, lastSegment } = tail;
  const reason = findDivergence(tail, position);
  const isFenced = tail.isFenced || (reason !== null && tail.isBranchFenced);
  if (isFenced && !archive.isReplaced) return { type: "demote", isReplaced: true };
  const isRestored = archive.writers.length === 0 && archive.timeline.origin !== "branch";
  // An outdated or restored cluster becomes read-only if the archive says a standby took over, even
  // if it lacks the encryption key to verify that. `kv promote --force` overrides this.
  if (tail.hasUnknownFence && !archive.isReplaced && (reason !== null || isRestored)) {
    const why = "a standby seems to have taken over: its fence has a key that this cluster lacks";
    return demoteUntilForced(position, why);
  }
  const others = timelines.filter(({ id }) => id !== archive.timeline.id);
  const firsts = others.map(({ firstRevision }) => firstRevision);
  if (reason === null) {
    const isNew = archive.writers.length === 0 && archive.timeline.origin !== "blank";
    const isBehind = isNew && highestOf(firsts, nowMs) >= revision;
    return { type: "continue", revisionMin: isBehind ? revisionAbove(firsts, nowMs) : 0 };
  }
  if (archive.isReplaced) throw takenOver("this cluster's timeline", `Also, ${reason}`);
  if ((lastSegment?.demotedAt ?? 0) > 0)
    return demoteUntilForced(position, `${reason}, and it ends with a demotion`);
  // A copy uploads under its own writer ID, so it can't explain more entries from a former leader.
  const end = archive.writers.find(({ id }) => id === lastSegment?.writer)?.end ?? Infinity;
  const hasLostEntries = !position.hasMatched || (lastSegment?.last ?? 0) > end;
  if (hasLostEntries) return { type: "stop", reason };
  const seen = [...firsts, revision, lastSegment?.revision ?? 0];
  return { type: "branch", firstRevision: revisionAbove(seen, nowMs), reason };
}

function demoteUntilForced({ isDemoted }: LeaderPosition, why: string): LeaderDecision {
  if (!isDemoted) return { type: "demote", isReplaced: false };
  const advice = "If no standby takes its place, `kv promote --force` begins a new timeline";
  throw new ArchiveError("TIMELINE_DEMOTED", `${why}. ${advice}`);
}

/**
 * Returns why the archive isn't a prefix of the cluster's log, or null if it is. A leader commits
 * its writer ID before using it in a name, so the state knows the latest writers of its own history.
 */
function findDivergence(
  { markers, lastSegment, lastIndex }: Tail,
  { archive: { writers }, appliedIndex }: LeaderPosition,
): string | null {
  const oldestTerm = termOfWriter(writers[0]?.id ?? "0.0");
  const find = (id: string) => writers.find((one) => one.id === id);
  const hasRival = markers.some(
    ({ type, id }) =>
      (type === "claimed" || type === "confirmed") && termOfWriter(id) >= oldestTerm && !find(id),
  );
  // Leaders that couldn't upload may have displaced the last one that did. Each checked the archive.
  const isForgotten = (id: string) =>
    writers.length === WRITERS_MAX && termOfWriter(id) < oldestTerm;
  const writer =
    lastSegment && (isForgotten(lastSegment.writer) ? writers[0] : find(lastSegment.writer));
  const isOwn = !lastSegment || (writer && lastSegment.last <= (writer.end ?? appliedIndex));
  if (isOwn && !hasRival && lastIndex <= appliedIndex) return null;
  return "the archive has another history, so this cluster's disks were rolled back or cloned";
}

function highestOf(revisions: readonly number[], nowMs: number): number {
  const max = (nowMs + CLOCK_ERROR_MS_MAX) * 1000;
  return revisions.reduce((most, one) => (one > most && one < max ? one : most), 0);
}

/**
 * Returns the first revision of a restored or forked cluster: the current time in microseconds. No
 * cluster writes that fast, so this exceeds the revisions of all earlier clusters. If the clock is
 * behind a known revision, it returns that revision plus a margin. The clock's time gets no margin,
 * because a later restore might not know of a revision that is ahead of the clock.
 */
export function revisionAbove(revisions: readonly number[], nowMs: number): number {
  const [clock, highest] = [Math.floor(nowMs) * 1000, highestOf(revisions, nowMs)];
  return clock > highest ? clock : highest + UNARCHIVED_REVISIONS;
}

function revisionsOf(history: History): readonly number[] {
  return history.flatMap(({ firstRevision, catalogs }) => [
    firstRevision,
    ...[...catalogs.values()].flatMap(({ ranges, manifests }) =>
      [ranges.at(-1), manifests.at(-1)].map((one) => one?.revision ?? 0),
    ),
  ]);
}

/** Whether this backup history becomes read-only if a standby takes over its parent history. */
function isBound(timeline: Timeline): boolean {
  return continuesPrimary(timeline) || timeline.origin === "snapshot";
}

/** Whether a backup history (timeline) continues the same store as its parent, not a copy. */
function continuesPrimary({ origin }: Timeline): boolean {
  return origin === "branch" || origin === "recovery" || origin === "resume";
}

/** Returns a backup history and its ancestors, following parents while `ascends` returns true. */
function lineageOf<T extends Timeline>(
  all: readonly T[],
  timeline: T,
  ascends: (one: T) => boolean,
): readonly T[] {
  const lineage = [timeline];
  for (let last = timeline; ascends(last); ) {
    const parent = all.find((one) => one.id === last.parent && !lineage.includes(one));
    if (parent === undefined) break;
    lineage.push(parent);
    last = parent;
  }
  return lineage;
}

/**
 * Returns the backup histories that this primary wrote before `timeline`, even ones it forgot in a
 * disk rollback. If a standby took over any of them, the primary must be read-only.
 */
export function predecessorsOf<T extends Timeline>(all: readonly T[], timeline: Timeline): T[] {
  const lineage = lineageOf<Timeline>(all, timeline, isBound);
  const isSkipped = (one: T): boolean => {
    const ancestors = lineageOf(all, one, continuesPrimary).slice(1);
    return lineage.some(
      ({ origin, parent, beganAtMs }) =>
        origin === "branch" &&
        one.beganAtMs < beganAtMs &&
        ancestors.some(({ id }) => id === parent),
    );
  };
  return all.filter((one) => one.id !== timeline.id && (lineage.includes(one) || isSkipped(one)));
}

/** Returns the backup history that a cluster would start if it forked off `timeline` now. */
export function branchOf(timeline: Timeline): Timeline {
  const beganAtMs = Number.MAX_SAFE_INTEGER;
  return { ...timeline, id: "", parent: timeline.id, origin: "branch", beganAtMs };
}

function fencesOver(history: History, store: StoreCatalog): readonly Marker[] {
  const homes = predecessorsOf(history, store).map(({ home }) => home);
  return [...store.shards, ...homes].flatMap(({ markers }) => fencesOf(markers));
}

/** Whether a standby has taken over from a timeline. */
export function isReplaced(history: History, store: StoreCatalog): boolean {
  return fencesOver(history, store).length > 0;
}

function takenOver(what: string, advice: string): ArchiveError {
  return new ArchiveError("TIMELINE_REPLACED", `a standby has taken over from ${what}. ${advice}`);
}

function decideRestore(history: History, position: RestorePosition): RestoreDecision {
  const { timeline, target, resuming, nowMs } = position;
  const store = chooseTimeline(history, timeline, target);
  const what = describeTimeline(store);
  const advice = "Follow the new primary as a standby, or restore a read-only copy explicitly";
  const mayHaveSuccessor = store.shards.some(({ ranges }) => (ranges.at(-1)?.demotedAt ?? 0) > 0);
  if (resuming !== null) {
    if (isReplaced(history, store)) throw takenOver(what, advice);
    if (mayHaveSuccessor) {
      const remedy = "follow it as a standby and promote that, or restore it explicitly";
      const message = `${what} was demoted, so a standby may take over from it: ${remedy}`;
      throw new ArchiveError("TIMELINE_DEMOTED", message);
    }
    checkSite(history, store, { ...resuming, nowMs });
  }
  const branch = {
    store,
    target: pinTarget(store, target, position.acceptsLoss),
    firstRevision: revisionAbove(revisionsOf(history), nowMs),
  };
  if (isReplaced(history, store))
    return { type: "demote", reason: `a standby has taken over from ${what}`, ...branch };
  return mayHaveSuccessor
    ? { type: "demote", reason: `${what} was demoted, so a standby may take over`, ...branch }
    : { type: "branch", ...branch };
}

/**
 * Keeps a former primary from automatically restoring the backups of the promoted standby that
 * replaced it, if both share an archive.
 * @throws ArchiveError
 */
function checkSite(
  history: History,
  store: StoreCatalog,
  site: StoreName & { readonly nowMs: number },
): void {
  const lineage = lineageOf(history, store, ({ origin }) => origin !== "promotion");
  const promoted = lineage.at(-1);
  if (promoted?.origin !== "promotion") return;
  const isSite = (one: StoreName | undefined): boolean =>
    one?.name === site.name && one.namespace === site.namespace;
  const former = history.find(({ id }) => id === promoted.parent);
  const isFormerSite = former !== undefined && lineageOf(history, former, () => true).some(isSite);
  if (isFormerSite && !isSite(store))
    throw takenOver("this store", `Follow ${describeTimeline(store)} as a standby`);
  const isOwn = isSite(store) && !isSite(former);
  if (isOwn || former === undefined || site.nowMs - endMsOf(store) >= TIMELINE_ACTIVE_MS) return;
  const minutes = TIMELINE_ACTIVE_MS / 60_000;
  const advice = `if it's lost, restore it explicitly or try again in ${minutes} minutes`;
  const message = `${describeTimeline(store)} is a promoted standby that may be running: ${advice}`;
  throw new ArchiveError("TIMELINE_IN_USE", message);
}

function decidePromotion(history: History, position: PromotionPosition): PromotionDecision {
  const { timeline, standby, isForced, nowMs } = position;
  const store = chooseTimeline(history, timeline, LATEST);
  // Find standby takeovers in all of the primary's backup histories from the chosen one onward.
  const successors = history.filter((one) => predecessorsOf(history, one).includes(store));
  const fences = [store, ...successors].flatMap((one) => fencesOver(history, one));
  if (fences.some(({ id }) => id !== standby))
    throw takenOver(describeTimeline(store), "Follow the new primary instead");
  const successor = successors.at(-1);
  const isLossless = isDemoted(store) && successor === undefined;
  if (!isLossless && !isForced) {
    if (successor === undefined) return { type: "continue", awaited: "`kv demote` on the primary" };
    const advice = "promote that timeline, or force the promotion of this one";
    const message = `the primary has continued as ${describeTimeline(successor)}: ${advice}`;
    throw new ArchiveError("TIMELINE_AMBIGUOUS", message);
  }
  return {
    type: "branch",
    store,
    // `promote` reads the logs, and then checks what this point would drop.
    target: pinTarget(store, LATEST, true),
    firstRevision: revisionAbove(revisionsOf(history), nowMs),
    unfenced: store.shards.filter(({ markers }) => fencesOf(markers).length === 0),
    isLossless,
  };
}

function decideRecovery(history: History, position: RecoveryPosition): RecoveryDecision {
  const { clusterId, timeline, lastTerm, lastIndex, revision, nowMs } = position;
  const firstRevision = revisionAbove([...revisionsOf(history), revision], nowMs);
  const catalog = findShard(history, clusterId, timeline);
  const chain = catalog && chainsOf(catalog).at(-1);
  if (!chain) return { type: "continue", catalog, firstRevision };
  const end = catalog.ranges.find(({ last }) => last === chain.last);
  const term = end?.term ?? lastTerm;
  // Use the archive if its log is more up to date than the member's, as in Raft §5.4.1.
  const isAhead = term === lastTerm ? chain.last > lastIndex : term > lastTerm;
  // A rolled-back cluster elects leaders in new terms before it stops.
  const isRolledBack = (end?.revision ?? 0) > revision;
  return { type: isAhead || isRolledBack ? "branch" : "continue", catalog, firstRevision };
}

/** Finds a shard's latest archive directory, which may be newer than a surviving member knows. */
function findShard(history: History, clusterId: string, timeline: string | null): Catalog | null {
  const partOf = (store: StoreCatalog): Catalog | undefined => {
    const isHome = lineageOf(history, store, ({ origin }) => origin === "branch").some(
      ({ id }) => id === clusterId || id === timeline,
    );
    return isHome ? store.home : store.catalogs.get(shardDirectoryOf(store, clusterId));
  };
  const stores = history.filter((one) => partOf(one) !== undefined);
  const own = directoryOf(timeline ?? clusterId);
  let store = stores.findLast((one) => partOf(one)?.directory === own) ?? stores[0];
  let found = store && partOf(store);
  for (const next of stores) {
    if (store === undefined || next.parent !== store.id || !hasReplaced(next, store)) continue;
    store = next;
    const part = partOf(next);
    if (part !== undefined && part.fulls.length > 0) found = part;
  }
  return found ?? null;
}

function hasReplaced(child: StoreCatalog, parent: StoreCatalog): boolean {
  return endMsOf(parent) <= child.beganAtMs || fencesOf(parent.home.markers).length > 0;
}

/**
 * Chooses the timeline to restore. Without an ID, each timeline must have replaced the one before
 * it, so neither a staging copy nor an accidentally blank cluster can hide the real data.
 *
 * @throws ArchiveError ARCHIVE_EMPTY, TIMELINE_NOT_FOUND, TIMELINE_AMBIGUOUS, ARCHIVE_GAP
 */
export function chooseTimeline(
  all: History,
  id: string | null,
  target: RestoreTarget,
): StoreCatalog {
  if (id === null)
    return chooseInChain(
      all.filter((one) => !hasLostToStandby(all, one)),
      target,
    );
  const named = all.find((one) => one.id === id);
  if (named !== undefined) return named;
  const message = `the archive has no timeline ${id}: \`kv backup list\` shows all`;
  throw new ArchiveError("TIMELINE_NOT_FOUND", message);
}

/** Whether a primary kept writing this backup history after a standby had replaced it. */
function hasLostToStandby(all: History, store: StoreCatalog): boolean {
  const promotedFrom = all.flatMap(({ origin, parent }) => (origin === "promotion" ? parent : []));
  return predecessorsOf(all, store).some(({ id }) => promotedFrom.includes(id));
}

function chooseInChain(all: History, target: RestoreTarget): StoreCatalog {
  const newest = all.at(-1);
  if (newest === undefined)
    throw new ArchiveError("ARCHIVE_EMPTY", "the archive is empty: check its URL");
  // Ignore backup histories that ended before their first full backup, as they can't be restored.
  const abandoned = all.filter(
    (one) => one.periods.length === 0 && endMsOf(one) < newest.beganAtMs,
  );
  const chain = all.filter((one) => !abandoned.includes(one));
  const isChain = chain.slice(1).every((child, at) => {
    const parent = chain[at] ?? child;
    const origin = abandoned.reduceRight(
      (found, one) => (one.id === found ? one.parent : found),
      child.parent,
    );
    const follows = origin === parent.id || predecessorsOf(all, child).includes(parent);
    return follows && hasReplaced(child, parent);
  });
  if (!isChain || (chain.length > 1 && newest.periods.length === 0)) throw ambiguous(chain);
  const found = chain.findLast(({ periods }) => periods.some((one) => includes(one, target)));
  if (found !== undefined || target.type === "latest") return found ?? newest;
  throw notRestorable(
    chain.flatMap(({ periods }) => periods),
    target,
  );
}

function ambiguous(timelines: History): ArchiveError {
  const choices = timelines.slice(-NAMED_MAX).map((one) => {
    const end = one.periods.at(-1)?.to;
    const extent = end ? `up to ${describePoint(end)}` : "without a full backup";
    return `${describeTimeline(one)} ${extent}`;
  });
  return new ArchiveError(
    "TIMELINE_AMBIGUOUS",
    `name the timeline to restore: ${choices.join("; ")}`,
  );
}
