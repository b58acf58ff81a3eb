/**
 * The archiver's work during one term as the leader: segments, checkpoints, full backups, listings
 * and retention. Each is a task of its own, so a slow or failing one holds up no other.
 */
import type { BackupProblem, ShardBackupStatus } from "@kvcluster/protocol";
import type { ArchiveState, ArchiveStep } from "../../kv/index.ts";
import { sleep, tolerate } from "../../shards/index.ts";
import { type Catalog, lastIndexOf } from "../catalog.ts";
import { createId, fullPath, markerPath } from "../names.ts";
import { NO_BYTES, readObject } from "../objects.ts";
import { ArchiveError } from "../ports.ts";
import { expire, obsoletePaths, planRetention, type RetentionPlan } from "../retention.ts";
import { uploadParts } from "./full-backup.ts";
import { Inventory, lastTestOf } from "./inventory.ts";
import { LogArchiver } from "./log-archiver.ts";
import { keysAfter, keysInUse } from "./needed-keys.ts";
import { type EnabledSetup, PROPOSAL_MS } from "./setup.ts";
import { Task } from "./task.ts";
import { Uploader } from "./uploader.ts";

/** Of periods and full backups in a status. */
export const REPORTED_MAX = 10;
/** A new leader repeats the uploads since the last checkpoint, and followers keep that much log. */
const OBJECTS_PER_CHECKPOINT = 2;
/** A denied delete doesn't end a retention pass, but this many do. */
const FAILED_DELETES_MAX = 100;
const CLOCK_ERROR_MS_MAX = 600_000;

export class Leadership {
  readonly term: number;
  readonly inventory: Inventory;
  readonly #setup: EnabledSetup & { readonly uploader: Uploader };
  readonly #log: LogArchiver;
  readonly #tasks: Readonly<Record<BackupProblem["task"] | "checkpoint", Task>>;
  #hasEnded = false;
  /** The log's size at the last tick, and its growth since the last upload began. */
  #logBytes = { size: 0, growth: 0 };
  #bytesSinceCheckpoint = 0;
  #isCheckpointDue = false;
  #scanDueAtMs = 0;
  #retention: { readonly catalog: Catalog; readonly plan: RetentionPlan } | null = null;
  /** No kept object is from before this entry. */
  #oldestIndex = 0;
  #full = { requests: 0, bytes: 0, id: "" };
  #schedule: { readonly afterMs: number; readonly dueMs: number | null } | null = null;

  constructor(setup: EnabledSetup, start: ArchiveState, onGap: () => void) {
    const { replica, destination, options } = setup;
    const uploader = new Uploader(setup, start);
    this.term = replica.status().raft.term;
    this.#setup = { ...setup, uploader };
    this.inventory = new Inventory(destination.store, uploader.directory, setup.shard === 0);
    this.#log = new LogArchiver(this.#setup, start, {
      isLeader: () => !this.#hasEnded,
      onGap,
      // The listing finds a former shard's periods, and a checkpoint gives all a common time.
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
      checkpoint: new Task(setup, "the archive's checkpoint", options.intervalMs),
    };
  }

  /** Running tasks stop after their current request. */
  end(): void {
    this.#hasEnded = true;
  }

  /** Whether a standby has taken over, as of the last listing. */
  isFenced(): boolean {
    return this.inventory.catalog?.markers.some(({ type }) => type === "promoted") ?? false;
  }

  requestFull(): void {
    this.#full.requests += 1;
  }

  /** Uploads what is applied, but doesn't wait for a bucket that is failing or slow. */
  async flush(waitMs: number): Promise<void> {
    if (this.#tasks.log.problem !== null) return;
    await Promise.race([this.#log.flush().catch(tolerate), sleep(this.#setup.runtime, waitMs)]);
  }

  tick(archive: ArchiveState): void {
    const { options, storage, runtime, replica } = this.#setup;
    const { log, full, list, checkpoint } = this.#tasks;
    this.#log.lagMs();
    const size = storage.stats().logBytes;
    this.#logBytes = {
      size,
      growth: this.#logBytes.growth + Math.max(0, size - this.#logBytes.size),
    };
    if (replica.status().state.appliedIndex > this.#log.index || log.problem !== null)
      log.runAfter(this.#logBytes.growth >= options.objectBytes ? 0 : options.intervalMs, () =>
        this.#uploadLog(),
      );
    const hasNewKey = keysInUse(this.#setup).some(
      (id) => !archive.keys.some((one) => one.id === id && one.until === null),
    );
    const isLarge = this.#bytesSinceCheckpoint >= OBJECTS_PER_CHECKPOINT * options.objectBytes;
    const isUrgent = hasNewKey || isLarge || this.#isCheckpointDue;
    checkpoint.runAfter(isUrgent ? 0 : options.checkpointMs, () => this.#checkpoint(archive));
    list.runAfter(runtime.monotonicMs() >= this.#scanDueAtMs ? 0 : options.checkpointMs, () =>
      this.#list(),
    );
    if (log.problem === null && this.#isFullDue())
      full.runAfter(0, () => this.#uploadFull(archive));
    if (this.#retention !== null) this.#tasks.delete.runAfter(0, () => this.#deleteObsolete());
  }

  status(): Omit<
    ShardBackupStatus,
    "shard" | "clusterId" | "isEnabled" | "demotedAt" | "revision" | "keysNeeded" | "hasKeyRecovery"
  > {
    const { replica, storage } = this.#setup;
    const { catalog, coverage } = this.inventory;
    const { firstIndex, lastIndex } = replica.status().raft;
    const { stateBytes, logShare = 0 } = storage.stats();
    const { bytes, requests } = this.#full;
    const totalBytes = Math.max(bytes, Math.floor(coverage.fulls.at(-1)?.bytes ?? stateBytes));
    return {
      isListed: catalog !== null,
      archivedRevision: this.#log.point.revision,
      lagMs: this.#log.lagMs(),
      logShare:
        logShare *
        Math.min(1, (lastIndex - this.#log.index) / Math.max(1, lastIndex - firstIndex + 1)),
      isRestorable: this.inventory.reaches(this.#log.index),
      periods: this.inventory.periods().slice(-REPORTED_MAX),
      fullBackups: coverage.fulls
        .slice(-REPORTED_MAX)
        .map((one) => ({ revision: one.revision, timeMs: one.timeMs, bytes: one.bytes })),
      nextFullMs: this.#nextFullMs(),
      runningFull: requests > 0 || this.#tasks.full.isRunning ? { bytes, totalBytes } : null,
      lastTest: lastTestOf(catalog?.markers ?? []),
      problems: (["log", "full", "list", "delete"] as const).flatMap((task) => {
        const { scheduleProblem } = this.#setup.destination;
        const problem = this.#tasks[task].problem ?? (task === "full" ? scheduleProblem : null);
        return problem ? [{ task, ...problem }] : [];
      }),
    };
  }

  #uploadLog(): Promise<void> {
    this.#logBytes.growth = 0;
    return this.#log.flush();
  }

  #propose(step: ArchiveStep): Promise<unknown> {
    return this.#setup.replica.propose({ type: "archive", step }, PROPOSAL_MS);
  }

  /** It also gives an idle store an entry, which proves that nothing has changed until then. */
  #checkpoint(before: ArchiveState): Promise<unknown> {
    this.#bytesSinceCheckpoint = 0;
    this.#isCheckpointDue = false;
    const keys = keysAfter(before.keys, {
      inUse: keysInUse(this.#setup),
      index: this.#setup.replica.status().state.appliedIndex,
      oldestIndex: this.#oldestIndex,
    });
    const inheritedKeys = this.inventory.hasOtherTimelines ? before.inheritedKeys : [];
    const state = { ...before, index: this.#log.index, ...this.#log.point, keys, inheritedKeys };
    return this.#propose({ type: "checkpoint", term: this.term, state });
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
    if (catalog === null || this.#tasks.list.problem?.code === "ARCHIVE_FORKED") return false;
    const { runtime, options } = this.#setup;
    return (
      this.#full.requests > 0 ||
      this.#tasks.full.problem !== null ||
      // The newest one is incomplete or damaged.
      (catalog.manifests.at(-1)?.index ?? 0) > (coverage.fulls.at(-1)?.index ?? 0) ||
      !this.inventory.reaches(this.#log.index) ||
      this.#log.index - (coverage.fulls.at(-1)?.index ?? 0) >= options.fullEntriesMax ||
      // A clock that was far ahead must not suspend the schedule.
      (coverage.fulls.at(-1)?.timeMs ?? 0) > runtime.wallMs() + CLOCK_ERROR_MS_MAX ||
      runtime.wallMs() >= (this.#nextFullMs() ?? Number.POSITIVE_INFINITY)
    );
  }

  async #uploadFull(archive: ArchiveState): Promise<void> {
    const { uploader, runtime, log } = this.#setup;
    const { requests } = this.#full;
    this.#full = { requests, bytes: 0, id: createId(runtime.wallMs(), () => runtime.random()) };
    const full = await uploadParts(this.#setup, this.#full.id, (bytes) => {
      this.#full.bytes = bytes;
      this.#checkLeader();
    });
    if (this.inventory.coverage.fulls.length > 0) await uploader.renewKeys().catch(tolerate);
    // Commits every entry that was appended before the backup's time.
    await this.#checkpoint(this.#setup.replica.status().state.settings.archive ?? archive);
    // So that the backup is never ahead of the segments and the state samples.
    await this.#log.flush();
    this.#checkLeader();
    await uploader.put(fullPath(uploader.directory, full), NO_BYTES);
    this.inventory.add({ fulls: [full] });
    this.#full.requests -= requests;
    this.#scanDueAtMs = 0;
    this.#isCheckpointDue = true;
    log.info({ revision: full.revision, bytes: full.bytes }, "archived a full backup");
  }

  #checkLeader(): void {
    if (this.#hasEnded) throw new ArchiveError("NO_LEADER", "this node is no longer the leader");
  }

  async #list(): Promise<void> {
    const { runtime, options } = this.#setup;
    const isDue = runtime.monotonicMs() >= this.#scanDueAtMs || this.#tasks.list.problem !== null;
    if (isDue || (await this.inventory.haveMarkersChanged())) {
      this.#scanDueAtMs = runtime.monotonicMs() + options.scanMs;
      await this.#scan();
    }
    await this.#obeyPromotion();
  }

  async #scan(): Promise<void> {
    const { runtime, options, replica, uploader, destination } = this.#setup;
    // First, so that only the running backup can get a manifest that the listing misses.
    const { directories } = await destination.store.list(`${uploader.directory}/parts`);
    const partIds = directories.filter((id) => !this.#tasks.full.isRunning || id !== this.#full.id);
    const catalog = await this.inventory.scan();
    uploader.recheck();
    await replica.readBarrier(PROPOSAL_MS);
    this.#checkLeader();
    if (lastIndexOf(catalog) > replica.status().state.appliedIndex) {
      const why = "the archive is ahead of this cluster, so its volumes were cloned or rolled back";
      throw new ArchiveError("ARCHIVE_FORKED", `${why}: give this cluster another backup.url`);
    }
    const timeMs = runtime.wallMs();
    const isHome = this.#setup.shard === 0;
    const plan = planRetention({ ...catalog, partIds, isHome }, options, timeMs);
    if (plan === null) return;
    this.inventory.remove(plan.expiring);
    await expire(destination.store, catalog, { ...plan, timeMs });
    this.#oldestIndex = plan.oldestIndex;
    this.#retention = { catalog, plan };
  }

  /** A standby has taken over. Only someone with an encryption key can make this marker. */
  async #obeyPromotion(): Promise<void> {
    const { destination, uploader, replica, log } = this.#setup;
    const marker = this.inventory.catalog?.markers.findLast(({ type }) => type === "promoted");
    if (marker === undefined || replica.status().state.settings.demotedAt !== undefined) return;
    const path = markerPath(uploader.directory, marker);
    await readObject(destination, path, { id: "", index: 0 });
    log.warn({ marker: path }, "a standby was promoted, so this cluster becomes read-only");
    await this.#propose({ type: "demote" });
  }

  async #deleteObsolete(): Promise<void> {
    const { store } = this.#setup.destination;
    const pass = this.#retention;
    this.#retention = null;
    if (pass === null) return;
    const errors: unknown[] = [];
    for await (const path of obsoletePaths(store, pass.catalog, pass.plan)) {
      // Markers and samples tell the next pass what is left to delete.
      const errorsMax = /\/(markers|states)\//.test(path) ? 1 : FAILED_DELETES_MAX;
      if (this.#hasEnded || errors.length >= errorsMax) break;
      await store.delete(path).catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }
}
