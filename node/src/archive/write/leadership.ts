/**
 * The archiver's work during one term as the leader: segments, checkpoints, full backups, listings
 * and retention. Each is a task of its own, so a slow or failing one holds up no other.
 */
import type { BackupProblem, ShardBackupStatus } from "@kvcluster/protocol";
import { type ArchiveState, isSharded } from "../../kv/index.ts";
import { Deadline, sleep, tolerate } from "../../replica/index.ts";
import type { Catalog } from "../catalog.ts";
import { lastTestOf } from "../markers.ts";
import { createId, type FullBackup, fullPath, type Marker } from "../names.ts";
import { NO_BYTES } from "../objects.ts";
import { rangeAt } from "../periods.ts";
import { ArchiveError, isFull } from "../ports.ts";
import {
  expire,
  obsoletePaths,
  planRetention,
  type RetentionFacts,
  type RetentionPlan,
} from "../retention.ts";
import { discardParts, uploadParts } from "./full-backup.ts";
import { Inventory } from "./inventory.ts";
import { LogArchiver } from "./log-archiver.ts";
import { LostBackups } from "./lost-backups.ts";
import { keysAfter, keysInUse } from "./needed-keys.ts";
import { Neighbors } from "./neighbors.ts";
import { REPORTED_MAX } from "./reports.ts";
import { type EnabledOptions, PROPOSAL_MS } from "./setup.ts";
import { StorePeriods } from "./store-periods.ts";
import { Task } from "./task.ts";
import { propose, Tenure } from "./tenure.ts";
import { Uploader } from "./uploader.ts";

/** The leader records backup progress whenever the log grows by this many backup files' worth. */
const OBJECTS_PER_CHECKPOINT = 2;
/** Number of failed deletes that end a retention pass. */
const FAILED_DELETES_MAX = 100;
export const POLL_MS = 20;
/** Error codes of failed backup tasks that are caused by the cluster, and not by the bucket. */
const CLUSTER_ERRORS = ["NO_LEADER", "SHARD_UNAVAILABLE"];
const CLOCK_ERROR_MS_MAX = 600_000;
/** A bucket that can be listed, but has rejected uploads for this long, is treated as full. */
const BLOCKED_MS_MAX = 600_000;

/** The fields of a status that only an archiving leader knows. */
type LeadershipStatus = Omit<
  ShardBackupStatus,
  | "shard"
  | "clusterId"
  | "isEnabled"
  | "demotedAt"
  | "demotion"
  | "revision"
  | "keysNeeded"
  | "hasKeyRecovery"
>;

export class Leadership {
  readonly term: number;
  readonly timeline: string;
  readonly inventory: Inventory;
  readonly tenure: Tenure;
  readonly neighbors: Neighbors;
  readonly store: StorePeriods;
  readonly #setup: EnabledOptions & { readonly uploader: Uploader };
  readonly #log: LogArchiver;
  readonly #tasks: Readonly<Record<BackupProblem["task"] | "checkpoint" | "resume", Task>>;
  readonly #lost: LostBackups;
  #hasEnded = false;
  /** Set while backup uploads fail: whether the bucket is full, and since when listing it works. */
  #blocked: { readonly isFull: boolean; listedAtMs: number | null } | null = null;
  /** The log's size at the last tick, and its growth since the last upload began. */
  #logBytes = { size: 0, growth: 0 };
  #bytesSinceCheckpoint = 0;
  #isCheckpointDue = false;
  #scanDueAtMs = 0;
  #reclaimAtMs = 0;
  /** The log index up to which an immediate upload was requested, or null if none is pending. */
  #flushIndex: number | null = null;
  #retention: { readonly catalog: Catalog; readonly plan: RetentionPlan } | null = null;
  /** The index of the oldest entry that any retained object covers. */
  #oldestIndex = 0;
  #full = { requests: 0, bytes: 0, id: "" };
  #schedule: { readonly afterMs: number; readonly dueMs: number | null } | null = null;

  constructor(setup: EnabledOptions, start: ArchiveState, onGap: () => void) {
    const { replica, destination, options } = setup;
    const uploader = new Uploader(setup, start.timeline);
    this.term = replica.status().raft.term;
    this.#setup = { ...setup, uploader };
    this.inventory = new Inventory(destination.store, uploader.directory, setup.shard === 0);
    this.timeline = start.timeline.id;
    this.tenure = new Tenure(this.#setup, start);
    this.neighbors = new Neighbors(setup);
    this.store = new StorePeriods(setup, this.tenure);
    this.#lost = new LostBackups(setup);
    this.#log = new LogArchiver(this.#setup, start, {
      writer: this.tenure.writer,
      verify: () => this.#check("markers"),
      isLeader: () => !this.#hasEnded,
      onGap,
      // If the set of shards has changed, relist the archive and record the backup progress now.
      onSample: (sample) => {
        if (!this.inventory.addSample(sample)) return;
        this.#scanDueAtMs = 0;
        this.#isCheckpointDue = true;
      },
      onSegment: (range, bytes) => {
        this.inventory.add({ ranges: [range] });
        this.#bytesSinceCheckpoint += bytes;
      },
    });
    this.#tasks = {
      log: new Task(setup, "archiving the log", options.intervalMs),
      full: new Task(setup, "the full backup", options.checkpointMs),
      list: new Task(setup, "listing the archive", options.checkpointMs / 4),
      delete: new Task(setup, "deleting old backups", options.scanMs),
      resume: new Task(setup, "ending the demotion", options.intervalMs),
      checkpoint: new Task(setup, "the archive's checkpoint", options.intervalMs),
    };
  }

  /** Ends this term's archiving. Running tasks stop after their current request. */
  end(): void {
    this.#hasEnded = true;
  }

  requestFull(): void {
    this.#full.requests += 1;
  }

  /** Requests that the log be uploaded right away, so that the present state can be restored. */
  requestFlush(): void {
    this.#isCheckpointDue = true;
    this.#flushIndex = this.#setup.replica.status().raft.lastIndex + 1;
  }

  /** Waits up to `waitMs` for applied entries to be uploaded. Skips that if uploads are failing. */
  async flush(waitMs: number): Promise<void> {
    if (this.#tasks.log.problem !== null) return;
    const { runtime } = this.#setup;
    const endMs = runtime.monotonicMs() + waitMs;
    const isAcquiring = (): boolean => !this.tenure.isAcquired && this.#tasks.log.isRunning;
    while (isAcquiring() && runtime.monotonicMs() < endMs) await sleep(runtime, POLL_MS);
    if (!this.tenure.isAcquired) return;
    const leftMs = Math.max(0, endMs - runtime.monotonicMs());
    await Promise.race([this.#log.flush().catch(tolerate), sleep(runtime, leftMs)]);
  }

  /**
   * Starts the backup tasks that are due.
   * @param isHolding whether client writes must wait
   */
  tick(archive: ArchiveState, isHolding: boolean): void {
    const { options, storage, runtime, replica } = this.#setup;
    const { log, full, list, checkpoint } = this.#tasks;
    this.#log.lagMs();
    const size = storage.stats().logBytes;
    this.#logBytes = {
      size,
      growth: this.#logBytes.growth + Math.max(0, size - this.#logBytes.size),
    };
    const { isVerified, isAcquired } = this.tenure;
    const isCanceling = archive.cancellation !== this.#log.cancellation;
    const isUploadDue =
      !isAcquired ||
      isCanceling ||
      (this.#flushIndex ?? 0) > this.#log.index ||
      this.#logBytes.growth >= options.objectBytes;
    const hasBacklog = replica.status().state.appliedIndex > this.#log.index;
    if (hasBacklog || !isAcquired || log.problem !== null)
      log.runAfter(isUploadDue ? 0 : options.intervalMs, () => this.#uploadLog(isHolding));
    if (archive.cancellation !== "" && !isCanceling)
      this.#tasks.resume.runAfter(0, () => this.#resume(archive.cancellation));
    if (this.#isFlushUploaded() && !list.isRunning) this.#scanDueAtMs = 0;
    const hasNewKey = keysInUse(this.#setup).some(
      (id) => !archive.keys.some((one) => one.id === id && one.until === null),
    );
    const isLarge = this.#bytesSinceCheckpoint >= OBJECTS_PER_CHECKPOINT * options.objectBytes;
    const isUrgent = hasNewKey || isLarge || this.#isCheckpointDue;
    // Members delay client writes until the first backup checkpoint entry is applied. So during
    // that delay, propose a checkpoint only after the archive was verified or the bucket failed.
    const hasFailed = log.problem !== null && !CLUSTER_ERRORS.includes(log.problem.code);
    if (isVerified || hasFailed || !isHolding)
      checkpoint.runAfter(isUrgent ? 0 : options.checkpointMs, () => this.#checkpoint(archive));
    if (!isVerified) return;
    this.#noteBlocked(hasFailed);
    list.runAfter(runtime.monotonicMs() >= this.#scanDueAtMs ? 0 : options.checkpointMs, () =>
      this.#list(),
    );
    if (isAcquired && log.problem === null && this.#isFullDue())
      full.runAfter(0, () => this.#uploadFull(archive));
    if (this.#retention !== null) this.#tasks.delete.runAfter(0, () => this.#deleteObsolete());
  }

  status(): LeadershipStatus {
    const { replica, storage } = this.#setup;
    const { catalog, coverage } = this.inventory;
    const { firstIndex, lastIndex } = replica.status().raft;
    const { stateBytes, logShare = 0 } = storage.stats();
    const { bytes, requests } = this.#full;
    const { isVerified, fenceProblem } = this.tenure;
    const totalBytes = Math.max(bytes, Math.floor(coverage.fulls.at(-1)?.bytes ?? stateBytes));
    return {
      isListed: catalog !== null,
      isFlushing: this.#flushIndex !== null,
      archivedRevision: this.#log.point.revision,
      lagMs: this.#log.lagMs(),
      logShare:
        logShare *
        Math.min(1, (lastIndex - this.#log.index) / Math.max(1, lastIndex - firstIndex + 1)),
      isRestorable: isVerified && this.inventory.reaches(this.#log.index),
      periods: isVerified ? this.inventory.periods().slice(-REPORTED_MAX) : [],
      fullBackups: coverage.fulls
        .slice(-REPORTED_MAX)
        .map((one) => ({ revision: one.revision, timeMs: one.timeMs, bytes: one.bytes })),
      nextFullMs: this.#nextFullMs(),
      runningFull: requests > 0 || this.#tasks.full.isRunning ? { bytes, totalBytes } : null,
      lastTest: lastTestOf(catalog?.markers ?? []),
      problems: (["log", "full", "list", "delete"] as const).flatMap((task) => {
        const { scheduleProblem } = this.#setup.destination;
        const list = this.#lost.problem ?? fenceProblem;
        const others = { log: null, full: scheduleProblem, list, delete: null };
        const problem = this.#tasks[task].problem ?? others[task];
        return problem ? [{ task, code: problem.code, message: problem.message }] : [];
      }),
    };
  }

  #isFlushUploaded(): boolean {
    return this.#flushIndex !== null && this.#flushIndex <= this.#log.index;
  }

  /** Runs retention early when uploads begin to fail, because it may free space. */
  #noteBlocked(hasLogFailed: boolean): void {
    const { log, full } = this.#tasks;
    const hasNoSpace = [log, full].some(({ problem }) => problem !== null && isFull(problem));
    if (!hasNoSpace && !hasLogFailed) this.#blocked = null;
    else if (this.#blocked?.isFull !== hasNoSpace) {
      this.#blocked = { isFull: hasNoSpace, listedAtMs: null };
      this.#scanWithin(hasNoSpace ? 0 : BLOCKED_MS_MAX);
    }
  }

  #scanWithin(delayMs: number): void {
    this.#scanDueAtMs = Math.min(this.#scanDueAtMs, this.#setup.runtime.monotonicMs() + delayMs);
  }

  /** Whether the backup bucket is full, or uploads stay blocked too long. Call after a listing. */
  #isOutOfSpace(): boolean {
    if (this.#blocked === null) return false;
    const nowMs = this.#setup.runtime.monotonicMs();
    this.#blocked.listedAtMs ??= nowMs;
    this.#scanWithin(BLOCKED_MS_MAX);
    return this.#blocked.isFull || nowMs - this.#blocked.listedAtMs >= BLOCKED_MS_MAX;
  }

  /** Checks that no other cluster has taken over the archive that this leader uploads to. */
  async #check(depth: "markers" | "lineage"): Promise<void> {
    const { runtime, options, uploader, log } = this.#setup;
    const { tenure } = this;
    const wasConfirmed = tenure.isConfirmed;
    await tenure.check(depth);
    const isListed = tenure.markers.some(({ id }) => id === tenure.writer);
    if (!wasConfirmed || isListed || runtime.monotonicMs() < this.#reclaimAtMs) return;
    log.warn({}, "objects have disappeared from the archive, so earlier points may be lost");
    this.#reclaimAtMs = runtime.monotonicMs() + options.checkpointMs;
    this.#scanDueAtMs = 0;
    tenure.isConfirmed = false;
    uploader.recheck();
  }

  async #uploadLog(isHolding: boolean): Promise<void> {
    this.#logBytes.growth = 0;
    try {
      if (!this.tenure.isAcquired) await this.tenure.acquire(isHolding);
      await this.#log.flush();
    } catch (error) {
      // Ignore the failed upload if the cluster has switched to a new backup history meanwhile.
      const { archive } = this.#setup.replica.status().state.settings;
      if (archive?.timeline.id === this.timeline) throw error;
      tolerate(error);
    }
  }

  /**
   * Makes a read-only primary writable again once the request for that is in the archive, unless a
   * standby has taken over. A standby that tries later sees the request (read/promotion.ts).
   */
  async #resume(cancellation: string): Promise<void> {
    await this.tenure.check("lineage");
    if (this.tenure.fenceProblem !== null) throw this.tenure.fenceProblem;
    await propose(this.#setup, { type: "resume", cancellation });
  }

  /** Proposes a Raft log entry that records how far the backups have progressed. */
  #checkpoint(before: ArchiveState): Promise<unknown> {
    this.#bytesSinceCheckpoint = 0;
    this.#isCheckpointDue = false;
    const keys = keysAfter(before.keys, {
      inUse: keysInUse(this.#setup),
      index: this.#setup.replica.status().state.appliedIndex,
      oldestIndex: this.#oldestIndex,
    });
    const inheritedKeys = this.inventory.hasOtherTimelines ? before.inheritedKeys : [];
    const progress = { index: this.#log.index, ...this.#log.point, keys, inheritedKeys };
    const { term, timeline } = this;
    return propose(this.#setup, { type: "checkpoint", term, timeline, progress });
  }

  #nextFullMs(): number | null {
    const afterMs = this.inventory.coverage.fulls.at(-1)?.timeMs;
    if (afterMs === undefined) return null;
    if (this.#schedule?.afterMs !== afterMs)
      this.#schedule = { afterMs, dueMs: this.#setup.destination.nextFullMs(afterMs) };
    return this.#schedule.dueMs;
  }

  #isFullDue(): boolean {
    const { catalog, coverage } = this.inventory;
    if (catalog === null) return false;
    const { runtime, options } = this.#setup;
    if (this.#full.requests > 0) return true;
    if (this.#lost.isWaiting) return false;
    return (
      (this.#lost.isLosing && this.#lost.unlisted === null) ||
      this.#tasks.full.problem !== null ||
      // The newest full backup is incomplete or damaged.
      (catalog.manifests.at(-1)?.index ?? 0) > (coverage.fulls.at(-1)?.index ?? 0) ||
      !this.inventory.reaches(this.#log.index) ||
      this.#log.index - (coverage.fulls.at(-1)?.index ?? 0) >= options.fullEntriesMax ||
      // Also back up if the last backup is dated in the future, which would delay the next one.
      (coverage.fulls.at(-1)?.timeMs ?? 0) > runtime.wallMs() + CLOCK_ERROR_MS_MAX ||
      runtime.wallMs() >= (this.#nextFullMs() ?? Number.POSITIVE_INFINITY)
    );
  }

  async #uploadFull(archive: ArchiveState): Promise<void> {
    const { uploader, runtime, log } = this.#setup;
    const { requests } = this.#full;
    this.#full = { requests, bytes: 0, id: createId(runtime.wallMs(), () => runtime.random()) };
    const full = await this.#prepareFull(archive).catch(async (error: unknown) => {
      await discardParts(this.#setup, this.#full.id, error).catch(tolerate);
      throw error;
    });
    const { index } = this.#log;
    const isUploaded = rangeAt(this.inventory.coverage.ranges, index) !== undefined;
    this.#checkLeader();
    await uploader.put(fullPath(uploader.directory, full), NO_BYTES);
    this.inventory.add({ fulls: [full] });
    this.#lost.unlisted = { fullId: full.id, index: isUploaded ? index : null };
    this.#full.requests -= requests;
    this.#scanDueAtMs = 0;
    this.#isCheckpointDue = true;
    log.info({ revision: full.revision, bytes: full.bytes }, "archived a full backup");
  }

  /** Uploads all of a full backup except its manifest. */
  async #prepareFull(archive: ArchiveState): Promise<FullBackup> {
    const { uploader, replica } = this.#setup;
    const full = await uploadParts(this.#setup, this.#full.id, (bytes) => {
      this.#full.bytes = bytes;
      this.#checkLeader();
    });
    if (this.inventory.coverage.fulls.length > 0) await uploader.renewKeys().catch(tolerate);
    // Commit a new log entry, to be sure that all entries in the full backup are committed.
    await this.#checkpoint(replica.status().state.settings.archive ?? archive);
    // Upload the pending log entries, so that the archived log reaches at least the full backup.
    await this.#log.flush();
    return full;
  }

  #checkLeader(): void {
    if (this.#hasEnded || !this.tenure.isVerified)
      throw new ArchiveError("NO_LEADER", "this node is no longer the leader");
  }

  async #list(): Promise<void> {
    const { runtime, options } = this.#setup;
    const { tenure, inventory, neighbors } = this;
    const isDue = runtime.monotonicMs() >= this.#scanDueAtMs || this.#tasks.list.problem !== null;
    if (!isDue) await this.#check("lineage");
    // List the whole archive if that's due, or if another process has recorded an event in it.
    const namesOf = (markers: readonly Marker[] = []): string =>
      JSON.stringify(markers.filter(({ id }) => id !== tenure.writer));
    if (isDue || namesOf(tenure.markers) !== namesOf(inventory.catalog?.markers)) {
      this.#scanDueAtMs = runtime.monotonicMs() + options.scanMs;
      const flushed = this.#isFlushUploaded() ? this.#flushIndex : null;
      await this.#scan();
      if (this.#flushIndex === flushed) this.#flushIndex = null;
    }
    await neighbors.update(tenure.timelines);
  }

  async #scan(): Promise<void> {
    const { replica, uploader, destination } = this.#setup;
    const expected = this.#lost.unlisted;
    // List backup parts before manifests, so that a finished backup's parts never look abandoned.
    const { directories } = await destination.store.list(`${uploader.directory}/parts`);
    const partIds = directories.filter((id) => !this.#tasks.full.isRunning || id !== this.#full.id);
    const catalog = await this.inventory.scan();
    this.#lost.check(catalog, expected);
    uploader.recheck();
    await replica.readBarrier(new Deadline(this.#setup.runtime, PROPOSAL_MS));
    this.#checkLeader();
    await this.tenure.check(catalog);
    const isOutOfSpace = this.#isOutOfSpace();
    if (this.#lost.isLosing) return;
    const storeRevision = await this.#storeRevision();
    const facts = { ...catalog, partIds, storeRevision, isHome: this.#setup.shard === 0 };
    await this.#beginRetention({ ...facts, isFull: isOutOfSpace }).catch((error: unknown) => {
      if (!(error instanceof ArchiveError && isFull(error))) throw error;
      return this.#beginRetention({ ...facts, isFull: true });
    });
    await this.#log.repairSample(catalog);
  }

  /** Returns the last revision that all shards have archived: 0 if unknown, none if unsharded. */
  async #storeRevision(): Promise<number | undefined> {
    const { askHome, replica } = this.#setup;
    if (askHome === undefined || !isSharded(replica.status().state.settings.sharding)) return;
    const home = await askHome("timeline").catch(tolerate);
    return (home?.storePeriods ?? this.store.periods)?.at(-1)?.to.revision ?? 0;
  }

  async #beginRetention(catalog: RetentionFacts): Promise<void> {
    const { runtime, options, destination } = this.#setup;
    const timeMs = runtime.wallMs();
    const plan = planRetention(catalog, options, timeMs);
    if (plan === null) return;
    this.inventory.remove(plan.expiring);
    if (!catalog.isFull) await expire(destination.store, catalog, { ...plan, timeMs });
    this.#oldestIndex = plan.oldestIndex;
    this.#retention = { catalog, plan };
  }

  async #deleteObsolete(): Promise<void> {
    const { store } = this.#setup.destination;
    const pass = this.#retention;
    this.#retention = null;
    if (pass === null) return;
    const errors: unknown[] = [];
    for await (const path of obsoletePaths(store, pass.catalog, pass.plan)) {
      // If a delete failed, stop before the metadata files: the next cleanup needs them to retry.
      const errorsMax = /\/(markers|states)\//.test(path) ? 1 : FAILED_DELETES_MAX;
      if (this.#hasEnded || errors.length >= errorsMax) break;
      await store.delete(path).catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }
}
