/**
 * Uploads applied entries as segments, in order. It reads them from the Raft log, so it holds two
 * segments in memory however long the bucket is down. Applied entries are committed, so an upload
 * by a deposed leader is only a duplicate. A segment counts as archived once the leader has checked
 * that the timeline is still its own (tenure.ts).
 */
import type { RestorePoint } from "@kvcluster/protocol";
import { ByteWriter, encode } from "../../codec/index.ts";
import { type ArchiveState, fingerprintOf, shardStateFormat } from "../../kv/index.ts";
import { type Entry, toLogIndex } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import { type Catalog, CatalogReader } from "../catalog.ts";
import {
  createId,
  type LogRange,
  type StateSample,
  samplePath,
  segmentPath,
  shardDirectoriesOf,
  UNKNOWN_REVISION,
} from "../names.ts";
import { finishSegment, timeOf, writeEntry } from "../objects.ts";
import { pointOf } from "../periods.ts";
import type { EnabledOptions } from "./setup.ts";
import type { Uploader } from "./uploader.ts";

/**
 * Maximum entries per read of the Raft log. It must exceed what is appended between two reads, or
 * archiving falls behind. But a read blocks appends, so it can't be much larger.
 */
const READ_ENTRIES_MAX = 2 * 1024;

/** Encoded log entries for one upload, with their last index, last term and latest time. */
interface ReadSegment {
  readonly writer: ByteWriter;
  readonly last: number;
  readonly term: number;
  readonly latestMs: number;
}

export interface LogEvents {
  readonly writer: string;
  /** Throws unless this leader is still allowed to upload to the backup history. */
  verify(): Promise<unknown>;
  /** Whether this node is still the leader. If not, the next leader uploads the remaining log. */
  isLeader(): boolean;
  onSample(sample: StateSample): void;
  onSegment(range: LogRange, bytes: number): void;
  /** Called when the log has lost entries that weren't archived, once for consecutive losses. */
  onGap(): void;
}

/** How far an upload of the Raft log must get, and the store's state at that entry. */
interface Goal extends StateSummary {
  /** The earliest timestamp that a log entry appended after this point can have. */
  readonly openMs: number;
}

export class LogArchiver {
  /** The index up to which all entries are either archived or lost. */
  index: number;
  point: RestorePoint;
  /** The ID of the last uploaded request to end the store's read-only mode, or "" if none. */
  cancellation = "";
  readonly #setup: EnabledOptions & { readonly uploader: Uploader };
  readonly #events: LogEvents;
  #queue: Promise<unknown> = Promise.resolve();
  /** A hash of the shard map and key ranges as last uploaded, to detect when they change. */
  #fingerprint = "";
  #sample: { readonly path: string; readonly plain: Uint8Array } | null = null;
  #isInGap = false;
  /** The log index from which this leader began to back up the Raft log. */
  readonly #startIndex: number;
  /** The time of the oldest entry that isn't archived. */
  #pendingSinceMs: number | null = null;
  /** Records the last upload as backed up. Run after checking that no other cluster took over. */
  #unverified: (() => void) | null = null;
  /** The store's latest state in this leader's term, which limits the log entries it uploads. */
  #own: StateSummary;

  constructor(
    setup: EnabledOptions & { readonly uploader: Uploader },
    start: ArchiveState,
    events: LogEvents,
  ) {
    this.#setup = setup;
    this.#events = events;
    this.index = start.index;
    this.#startIndex = start.index;
    this.point = pointOf(start);
    this.#own = setup.replica.status().state;
  }

  /** Returns the backup lag: how long log entries have awaited upload. Call it on every tick. */
  lagMs(): number {
    const nowMs = this.#setup.runtime.wallMs();
    if (this.#state.appliedIndex > this.index) this.#pendingSinceMs ??= nowMs;
    // Report a backup lag of 0 only if all entries are uploaded, as `kv demote` relies on that.
    if (this.#pendingSinceMs === null) return 0;
    return Math.max(1, Math.floor(nowMs - this.#pendingSinceMs));
  }

  /**
   * Uploads all entries applied so far. Calls run one at a time.
   * @throws ArchiveError
   */
  flush(): Promise<void> {
    const run = (): Promise<void> => this.#flush();
    const done = this.#queue.then(run, run);
    this.#queue = done;
    return done;
  }

  /** Re-uploads the latest record of the sharding state if it's lost, since restores need it. */
  async repairSample({ directory, samples }: Catalog): Promise<void> {
    const own = this.#sample;
    if (own !== null && !samples.some((one) => samplePath(directory, one) === own.path))
      await this.#setup.uploader.put(own.path, own.plain);
  }

  get #state(): StateSummary {
    const { state } = this.#setup.replica.status();
    const timelineOf = ({ settings }: StateSummary) => settings.archive?.timeline.id;
    const isOwn =
      state.appliedTerm === this.#own.appliedTerm && timelineOf(state) === timelineOf(this.#own);
    if (isOwn) this.#own = state;
    return this.#own;
  }

  async #flush(): Promise<void> {
    if (this.#unverified !== null) await this.#verify();
    const [{ raft }, state] = [this.#setup.replica.status(), this.#state];
    const hasMore = raft.lastIndex > state.appliedIndex;
    const goal = { ...state, openMs: hasMore ? 0 : Math.floor(this.#setup.runtime.wallMs()) };
    await this.#sampleState(goal);
    let ahead: Promise<ReadSegment> | null = null;
    while (this.index < goal.appliedIndex) {
      const segment: ReadSegment = await (ahead ??
        this.#readSegment(this.index, goal.appliedIndex));
      const isTrimmed = segment.last === this.index;
      ahead = isTrimmed ? null : this.#readSegment(segment.last, goal.appliedIndex);
      await (isTrimmed ? this.#skipTrimmed(goal) : this.#uploadSegment(segment, goal));
      if (!this.#events.isLeader()) return;
    }
  }

  /** Uploads the sharding state if it changed, so a restore needn't replay the log to get it. */
  async #sampleState(state: StateSummary): Promise<void> {
    const { settings, appliedIndex: index, revision } = state;
    const { sharding } = settings;
    if (sharding === undefined || fingerprintOf(sharding) === this.#fingerprint) return;
    const { uploader, runtime } = this.#setup;
    const sample = {
      index,
      revision,
      timeMs: Math.floor(runtime.wallMs()),
      since: { index: this.index, ...this.point },
      shards: shardDirectoriesOf(settings),
    };
    const plain = encode(shardStateFormat, sharding);
    await uploader.put(samplePath(uploader.directory, sample), plain);
    this.#sample = { path: samplePath(uploader.directory, sample), plain };
    this.#fingerprint = fingerprintOf(sharding);
    this.#events.onSample(sample);
  }

  async #uploadSegment({ writer, last, term, latestMs }: ReadSegment, goal: Goal): Promise<void> {
    const { uploader, runtime } = this.#setup;
    // The current store state describes this log file only if it ends at the last applied entry.
    const state = last === goal.appliedIndex ? goal : null;
    // The upload is complete up to its last entry's time, or 1 ms less if more may share that time.
    const closedMs = latestMs < (state?.openMs ?? 0) ? latestMs : latestMs - 1;
    const point = {
      revision: (state ?? this.point).revision,
      timeMs: latestMs > 0 ? closedMs : this.point.timeMs,
    };
    const cancellation = state?.settings.archive?.cancellation ?? "";
    const demotedAt = cancellation === "" ? (state?.settings.demotedAt ?? 0) : 0;
    const revision = state?.revision ?? UNKNOWN_REVISION;
    const range = { first: this.index + 1, last, term, ...point, revision, demotedAt };
    const id = createId(runtime.wallMs(), () => runtime.random());
    const plain = finishSegment(writer, state && state.hash >>> 0);
    const segment = { ...range, writer: this.#events.writer, id };
    await uploader.put(segmentPath(uploader.directory, segment), plain);
    const bytes = plain.length;
    this.#unverified = () => {
      this.index = last;
      this.point = point;
      this.cancellation = cancellation;
      this.#isInGap = false;
      this.#pendingSinceMs = last < this.#state.appliedIndex ? latestMs || null : null;
      this.#events.onSegment(range, bytes);
    };
    await this.#verify();
  }

  async #verify(): Promise<void> {
    await this.#events.verify();
    this.#unverified?.();
    this.#unverified = null;
  }

  /** Skips entries that were trimmed from the Raft log, and reports a gap if they're unarchived. */
  async #skipTrimmed(goal: Goal): Promise<void> {
    const { destination, uploader, replica } = this.#setup;
    let archived = this.#state.settings.archive?.index ?? 0;
    if (this.index === this.#startIndex) {
      // Ask the bucket how far the log is backed up: the last leader may not have recorded it.
      const { ranges } = await new CatalogReader(destination.store, uploader.directory).read();
      const { firstIndex } = replica.status().raft;
      archived = Math.max(archived, ranges.find(({ last }) => last + 1 >= firstIndex)?.last ?? 0);
    }
    if (archived > this.index) {
      this.index = Math.min(archived, goal.appliedIndex);
      return;
    }
    if (!this.#isInGap) this.#events.onGap();
    this.#isInGap = true;
    // After a gap in the archived log, skip the pending entries: no restore could use them.
    this.index = goal.appliedIndex;
  }

  async #readSegment(after: number, goalIndex: number): Promise<ReadSegment> {
    const {
      storage,
      options: { objectBytes },
    } = this.#setup;
    let writer = new ByteWriter();
    let [last, term, latestMs] = [after, 0, 0];
    // Stop reading entries when the segment is 75% full. Another small read isn't worth it.
    while (last < goalIndex && writer.length < objectBytes * 0.75) {
      const to = toLogIndex(Math.min(goalIndex, last + READ_ENTRIES_MAX));
      const entries = await new Promise<readonly Entry[]>((resolve) => {
        storage.readEntries(toLogIndex(last + 1), to, objectBytes - writer.length, resolve);
      });
      if (entries.length === 0) break;
      const isLarge = last === after && last + entries.length < goalIndex;
      if (isLarge) writer = new ByteWriter(Math.ceil(objectBytes * 1.125));
      for (const entry of entries) {
        writeEntry(writer, entry);
        term = entry.term;
        const timeMs = timeOf(entry);
        if (latestMs === 0 && timeMs > 0)
          this.#pendingSinceMs = Math.min(timeMs, this.#pendingSinceMs ?? timeMs);
        latestMs = Math.max(latestMs, timeMs);
      }
      last += entries.length;
    }
    return { writer, last, term, latestMs };
  }
}
