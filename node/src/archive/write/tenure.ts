/**
 * Ensures that only one cluster uploads to a backup history, and starts a new history if needed.
 *
 * The leader commits a random ID, writes it to the archive as a claim, and then lists the archive.
 * After each upload it lists the claims again. So if a cluster was copied, at least one copy sees
 * the other and starts its own history. This needs no conditional write. history.ts has the rules.
 */
import type { ArchiveState, ArchiveStep, Timeline } from "../../kv/index.ts";
import { codeOf, Deadline, sleep, tolerate } from "../../replica/index.ts";
import { type Catalog, findLastSegment, lastIndexOf, listMarkers } from "../catalog.ts";
import { branchOf, decide, predecessorsOf, revisionAbove, type Tail } from "../history.ts";
import { fencesOf } from "../markers.ts";
import {
  createId,
  createTimelineId,
  directoryOf,
  inheritedIdOf,
  type Marker,
  markerPath,
  type NamedTimeline,
  shardDirectoriesOf,
} from "../names.ts";
import { NO_BYTES, readObject } from "../objects.ts";
import { ArchiveError } from "../ports.ts";
import { listTimelines } from "../read/timelines.ts";
import { confirmedIn } from "./reports.ts";
import {
  type ArchiverSetup,
  type EnabledOptions,
  type HomeTimeline,
  PROPOSAL_MS,
} from "./setup.ts";
import { UnverifiedShards } from "./unverified-shards.ts";
import type { Uploader } from "./uploader.ts";

/** Maximum number of standby takeover markers, and of backup histories, that one check reads. */
const FENCES_MAX = 16;
const SHARDS_POLL_MS = 100;
/** How long shard 0 waits for the other shards' claims, which saves two markers for each. */
const SHARDS_WAIT_MS = 1500;

export function propose({ replica, runtime }: ArchiverSetup, step: ArchiveStep): Promise<unknown> {
  return replica.propose({ type: "archive", step }, new Deadline(runtime, PROPOSAL_MS));
}

/** Proposes a log entry that starts the next backup history (timeline), before any upload. */
function begin(
  setup: ArchiverSetup,
  term: number,
  identity: Pick<Timeline, "id"> & Partial<Timeline>,
): Promise<unknown> {
  const { replica, runtime, clusterId, keys, shard } = setup;
  const { appliedIndex: index, revision, settings } = replica.status().state;
  const { archive, sharding } = settings;
  const timeMs = Math.floor(runtime.wallMs());
  const timeline = {
    ...({ origin: "blank", parentRevision: revision, firstRevision: revision } as const),
    ...archive?.restored,
    ...identity,
    beganAtMs: timeMs,
    parent: archive?.timeline.id ?? "",
  };
  const others = shard === 0 && archive ? (sharding?.map.shards.slice(1) ?? []) : [];
  return propose(setup, {
    ...{ type: "begin", term, clusterId, timeline },
    inheritedShards: others.map((one) => one.clusterId),
    progress: { index, revision, timeMs, keys: [], inheritedKeys: keys.ids },
  });
}

/** Begins the first backup history (timeline) of a new or restored cluster. */
export function beginTimeline(setup: ArchiverSetup, term: number): Promise<unknown> {
  return begin(setup, term, { id: setup.clusterId });
}

/** Builds the error that stops archiving to a backup history that the cluster has just left. */
function superseded(why: string): ArchiveError {
  return new ArchiveError("NO_LEADER", why);
}

export class Tenure {
  readonly writer: string;
  readonly unverified: UnverifiedShards;
  /** Whether the archive is known to be this cluster's own. Until then, nothing may be deleted. */
  isVerified = false;
  /** Whether this leader has claimed its archive directory, and found no other writer there. */
  isConfirmed = false;
  /** The error that explains why this leader may not write to the archive, or null. */
  rejection: ArchiveError | null = null;
  /** The backup histories (timelines) that the last listing of the archive found. */
  timelines: readonly NamedTimeline[] = [];
  markers: readonly Marker[] = [];
  isFenced = false;
  /** Why a standby's takeover marker in the archive was ignored as possibly forged, or null. */
  fenceProblem: ArchiveError | null = null;
  readonly #setup: EnabledOptions & { readonly uploader: Uploader };
  readonly #term: number;
  readonly #timeline: string;
  readonly #authentic = new Set<string>();
  #haveShardsFollowed = false;
  #hasFollowedDemotion = false;
  #isHomeConfirmed = true;
  #isHolding = true;

  constructor(setup: EnabledOptions & { readonly uploader: Uploader }, { timeline }: ArchiveState) {
    this.#setup = setup;
    this.#term = setup.replica.status().raft.term;
    this.#timeline = timeline.id;
    this.writer = createId(this.#term, () => setup.runtime.random());
    this.unverified = new UnverifiedShards(setup, () => this.markers);
  }

  /** Whether uploads may begin: this leader is confirmed, and the others are too or are marked. */
  get isAcquired(): boolean {
    return this.isConfirmed && this.#haveShardsFollowed;
  }

  /**
   * Checks the archive's newest objects, and registers this leader as its writer. Retryable.
   * @param isHolding whether this node still holds its first writes, which a claim would release
   */
  async acquire(isHolding: boolean): Promise<void> {
    this.#isHolding = isHolding;
    if (!this.isConfirmed) await this.#claim();
    await this.#awaitShards();
  }

  async #claim(): Promise<void> {
    const { uploader, destination, runtime } = this.#setup;
    const revisionMin = await this.check("tail");
    this.isVerified = true;
    this.#setup.memory.hasMatched = true;
    const claim = { term: this.#term, timeline: this.#timeline, writer: this.writer, revisionMin };
    await propose(this.#setup, { type: "claim", ...claim });
    const [previous, own] = [this.#archive.writers.at(-2), this.#archive.writers.at(-1)];
    if (own?.id !== this.writer) throw superseded("this node is no longer the leader");
    await uploader.prepare();
    const subject = { id: this.writer, index: previous?.end ?? 0 };
    const mark = async (type: "claimed" | "confirmed"): Promise<void> => {
      if (this.markers.some((one) => one.type === type && one.id === this.writer)) return;
      const marker = { type, timeMs: Math.floor(runtime.wallMs()), ...subject };
      await destination.store.put(markerPath(uploader.directory, marker), NO_BYTES);
    };
    await mark("claimed");
    await this.check("tail");
    await mark("confirmed");
    this.isConfirmed = true;
  }

  /** Marks the directories that a restore can't yet combine with what this leader uploads. */
  async #awaitShards(): Promise<void> {
    if (!this.#haveShardsFollowed) await this.unverified.add(await this.#findUnverified());
    this.#haveShardsFollowed = true;
    // Fail if the store switched to a new backup history while this leader waited for the shards.
    if (!this.isConfirmed || this.#archive.writers.at(-1)?.id !== this.writer)
      throw superseded("the timeline has changed");
  }

  async #findUnverified(): Promise<readonly string[]> {
    const { askOthers, runtime, replica, shard, uploader } = this.#setup;
    if (shard > 0) return this.#isHomeConfirmed ? [] : [uploader.directory];
    if (askOthers === undefined) return [];
    const deadline = new Deadline(runtime, SHARDS_WAIT_MS);
    for (; ; await sleep(runtime, SHARDS_POLL_MS)) {
      const confirmed = confirmedIn(await askOthers("timeline"));
      const all = shardDirectoriesOf(replica.status().state.settings);
      const missing = all.filter((one) => !confirmed.includes(one));
      if (missing.length === 0 || deadline.hasPassed) return missing;
    }
  }

  /**
   * Lists the archive to check that this leader may keep uploading to it, and acts on the result.
   *
   * @param depth `markers`: only this directory's markers. `lineage`: also the backup histories,
   *   and takeover markers of earlier ones. `tail`: also the last segment. A catalog: everything.
   * @returns the revision that the cluster has to advance to, or 0
   * @throws ArchiveError unless the leader may continue
   */
  async check(depth: "markers" | "lineage" | "tail" | Catalog): Promise<number> {
    const tail = await this.#list(depth);
    let decision = this.#decide(tail);
    if (decision.type !== "continue") {
      // Confirm leadership before acting, or a deposed leader would see its successor as a rival.
      await this.#setup.replica.readBarrier(new Deadline(this.#setup.runtime, PROPOSAL_MS));
      decision = this.#decide(tail);
    }
    if (decision.type === "demote") {
      const why = decision.isReplaced ? "a standby was promoted" : "a standby may take over";
      this.#setup.log.warn({}, `${why}, so this cluster becomes read-only`);
      await propose(this.#setup, { type: decision.isReplaced ? "fence" : "demote" });
      decision = this.#decide(tail);
    }
    this.rejection = decision.type === "reject" ? decision.error : null;
    if (decision.type !== "continue") [this.isVerified, this.isConfirmed] = [false, false];
    if (decision.type === "stop") {
      this.#setup.replica.stopRolledBack(decision.reason);
      throw superseded(decision.reason);
    }
    const home = await this.#followHome(tail);
    if (decision.type === "continue") return home ? 0 : decision.revisionMin;
    // A quick check found a conflict, so repeat it with the last archived log file, which shows
    // whether the store that uploaded it was made read-only.
    if (depth === "markers" || depth === "lineage") await this.check("tail");
    else if (decision.type === "branch") await this.branch(decision.reason, decision.firstRevision);
    throw this.rejection ?? superseded("the timeline has changed");
  }

  /** Starts a new backup history because the cluster has diverged. Only shard 0 can start one. */
  async branch(reason: string, firstRevision?: number): Promise<void> {
    const { runtime, log, replica, shard, askHome } = this.#setup;
    if (shard > 0) {
      if (await askHome?.("branch")) return;
      throw new ArchiveError("ARCHIVE_FORKED", `${reason}; it branches once it's part of a store`);
    }
    const id = createTimelineId(() => runtime.random());
    const seen = [
      replica.status().state.revision,
      ...this.timelines.map((one) => one.firstRevision),
    ];
    await begin(this.#setup, this.#term, {
      ...{ id, origin: "branch" },
      firstRevision: firstRevision ?? revisionAbove(seen, runtime.wallMs()),
    });
    if (replica.status().state.settings.archive?.timeline.id !== id) return;
    log.warn({ timeline: id, parent: this.#timeline }, `began a new timeline, because ${reason}`);
  }

  /**
   * The replicated backup state.
   * @throws ArchiveError if another backup history has begun
   */
  get #archive(): ArchiveState {
    const { archive } = this.#setup.replica.status().state.settings;
    if (archive?.timeline.id === this.#timeline) return archive;
    throw superseded("the timeline has changed");
  }

  #decide(tail: Tail) {
    const { replica, runtime, memory } = this.#setup;
    const { raft, state } = replica.status();
    const { appliedIndex, revision, settings } = state;
    const position = { archive: this.#archive, appliedIndex, revision, nowMs: runtime.wallMs() };
    const isDemoted = settings.demotedAt !== undefined;
    const decision = decide(tail, { type: "leader", ...position, ...memory, isDemoted });
    if (decision.type === "continue" || raft.term === this.#term) return decision;
    throw superseded("this node is no longer the leader");
  }

  async #list(depth: Parameters<Tenure["check"]>[0]): Promise<Tail> {
    const { destination, uploader, shard } = this.#setup;
    const [{ store }, { directory }] = [destination, uploader];
    const hasLineage = depth !== "markers" && shard === 0;
    const [markers, timelines] = await Promise.all([
      listMarkers(store, directory),
      hasLineage ? listTimelines(store) : this.timelines,
    ]);
    const lastSegment =
      depth !== "markers" && depth !== "lineage"
        ? await findLastSegment(store, { directory, markers }, this.#archive)
        : undefined;
    const { timeline } = this.#archive;
    const own = hasLineage ? predecessorsOf(timelines, timeline) : [];
    const later = hasLineage ? predecessorsOf(timelines, branchOf(timeline)) : [];
    const problems: ArchiveError[] = [];
    const isFenced =
      (await this.#hasFence(directory, markers, problems)) ||
      (await this.#isAnyFenced(own, problems));
    const isBranchFenced = await this.#isAnyFenced(
      later.filter((one) => one.id !== timeline.id && !own.includes(one)),
      problems,
    );
    this.fenceProblem = problems.at(-1) ?? null;
    this.markers = markers;
    this.timelines = timelines;
    this.isFenced = isFenced || isBranchFenced;
    const lastIndex = typeof depth === "object" ? lastIndexOf(depth) : 0;
    const hasUnknownFence = problems.some(({ code }) => code === "ARCHIVE_KEY_MISSING");
    const fences = { isFenced, isBranchFenced, hasUnknownFence };
    return { timelines, markers, lastSegment, lastIndex, ...fences };
  }

  async #isAnyFenced(timelines: readonly Timeline[], problems: ArchiveError[]): Promise<boolean> {
    for (const directory of timelines.slice(-FENCES_MAX).map(({ id }) => directoryOf(id))) {
      const markers = await listMarkers(this.#setup.destination.store, directory);
      if (await this.#hasFence(directory, markers, problems)) return true;
    }
    return false;
  }

  /** Whether a standby has left a valid takeover marker. Invalid ones are added to `problems`. */
  async #hasFence(
    directory: string,
    markers: readonly Marker[],
    problems: ArchiveError[],
  ): Promise<boolean> {
    for (const marker of fencesOf(markers).slice(-FENCES_MAX)) {
      const path = markerPath(directory, marker);
      try {
        if (!this.#authentic.has(path)) await readObject(this.#setup.destination, path, marker);
        this.#authentic.add(path);
        return true;
      } catch (error) {
        if (!(error instanceof ArchiveError && error.code.startsWith("ARCHIVE_"))) throw error;
        problems.push(error);
      }
    }
    return false;
  }

  /**
   * On shards other than 0, adopts shard 0's backup history and read-only state. The shard waits
   * until shard 0 is confirmed as that history's writer, unless it has revisions to upload. So an
   * idle copy of the store never takes a directory from the original.
   */
  async #followHome({ lastSegment }: Tail): Promise<HomeTimeline | null> {
    const { askHome, clusterId, replica, uploader } = this.#setup;
    const { revision } = replica.status().state;
    const isUrgent = !this.#isHolding && revision > (lastSegment ?? this.#archive).revision;
    // A restored shard learns its directory from shard 0.
    const mayContinue = this.isConfirmed || (isUrgent && this.#archive.writers.length > 0);
    const response = await askHome?.("timeline").catch((error: unknown) => {
      if (mayContinue && codeOf(error) !== "") return { home: null };
      throw error;
    });
    if (!response) return null;
    const { home } = response;
    if (home?.isReplaced && !this.#archive.isReplaced)
      await propose(this.#setup, { type: "fence" });
    // Copy shard 0's read-only state only once, so that a user can force the shard to be writable.
    if (home?.isRejected && !this.#hasFollowedDemotion) {
      await propose(this.#setup, { type: "demote" });
      this.#hasFollowedDemotion = true;
    }
    this.#isHomeConfirmed = home?.isConfirmed === true;
    if (home === null ? mayContinue : this.isConfirmed && !home.isConfirmed) return home;
    if (home === null || !(home.isConfirmed || (isUrgent && !home.isRejected)))
      throw new ArchiveError("SHARD_UNAVAILABLE", "waiting for shard 0 to verify the archive");
    const { id: timeline, origin, firstRevision } = home.timeline;
    const isInherited = home.inheritedShards.includes(clusterId);
    const id = isInherited ? inheritedIdOf(timeline, clusterId) : this.#timeline;
    if (id === this.#timeline) {
      if (this.isAcquired) await this.unverified.remove([uploader.directory]).catch(tolerate);
      return home;
    }
    await begin(this.#setup, this.#term, { id, origin, firstRevision });
    throw superseded("the timeline has changed");
  }
}
