/**
 * Builds one shard's state from a full backup and the entries after it. Restores, restore tests,
 * the standby and the list of changes all use it. It reads no clock, so a lease expires only if an
 * entry expires it. Every state hash on the way is compared with the leader's.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { BackupProgress, RestoreTarget } from "@kvcluster/protocol";
import {
  type Archive,
  ArchiveError,
  type Catalog,
  type Chain,
  chainsOf,
  compareTo,
  DamageError,
  type EndRequest,
  type FullBackup,
  fullPath,
  includes,
  type LogPiece,
  notRestorable,
  type RevisionListener,
  readFull,
  readLog,
  readObject,
  timeOf,
} from "../../archive/index.ts";
import { type Command, readsValue } from "../../kv/index.ts";
import {
  type Engine,
  NO_ORIGIN,
  type Resealer,
  ResealingEngine,
  ResealingFailed,
  rekey,
  SnapshotImport,
  STATE_MACHINE_DEFAULTS,
  StateMachine,
  StorageError,
} from "../../mvcc/index.ts";
import type { Entry } from "../../raft/index.ts";
import {
  type Bookmark,
  checkBookmark,
  putBookmark,
  readBookmark,
  removeBookmark,
} from "./bookmark.ts";

export interface ArchivedStateOptions {
  readonly archive: Archive;
  /** Creates an empty database to restore into. Any earlier one is closed and may be deleted. */
  createEngine(): Promise<Engine>;
  onProgress?(progress: BackupProgress): void;
  /** Called with each revision that the replay reaches, and with the first one after its target. */
  readonly onRevision?: RevisionListener;
  /** Called for a damaged full backup before an older one is tried. If omitted, damage throws. */
  onDamage?(error: DamageError): void;
  /**
   * Returns a function that re-encrypts a shard's values while they're restored, which saves a
   * second pass over the data. Called after one of the shard's archive objects was decrypted.
   */
  resealer?(directory: string): Promise<Resealer | null>;
  /** Set to make the restore resumable after a restart. Values aren't re-encrypted on replay. */
  readonly saved?: {
    /** Reopens the database that an earlier restore process left on disk, if there is one. */
    reopenEngine(): Promise<Engine | null>;
    onRejected(why: string): void;
  };
}

/** A callback for the times of restored revisions, called while their events are still readable. */
export type RevisionsListener = (timesMs: ReadonlyMap<number, number>) => void;

const BROKEN_LOG = ["ARCHIVE_DAMAGED", "ARCHIVE_FORKED", "ARCHIVE_GAP"];

/** Thrown to abort a log entry that would pass the target revision, before it changes a key. */
class TargetPassed extends Error {
  readonly index: number;

  constructor(index: number) {
    super(`entry ${index} is after the target`);
    this.index = index;
  }
}

interface Built {
  readonly engine: Engine;
  readonly machine: StateMachine;
  readonly directory: string;
  readonly full: FullBackup;
  /** Whether the restore has already re-encrypted all current values with the new cluster's key. */
  readonly isResealed: boolean;
}

export class ArchivedState {
  readonly #options: ArchivedStateOptions;
  #built: Built | null = null;
  #revisionMax = Number.POSITIVE_INFINITY;
  #timesMs: Map<number, number> | null = null;
  #mayReseal: boolean;
  #mayResume = true;
  /** How far the restored state has replayed the archive, if it's kept across restarts. */
  #bookmark: Bookmark | null = null;
  #isBookmarkSynced = true;
  #purpose = "";

  constructor(options: ArchivedStateOptions) {
    this.#options = options;
    this.#mayReseal = options.saved === undefined;
  }

  /** Whether values have been re-encrypted with a new key, possibly by an earlier process. */
  get isRekeying(): boolean {
    return this.#bookmark?.rekeyed !== undefined;
  }

  get isBuilt(): boolean {
    return this.#built !== null;
  }

  /** The data restored so far, and the full backup that the restore started from. */
  get built(): Built {
    if (this.#built === null) throw new Error("no state has been built");
    return this.#built;
  }

  /**
   * Brings the state to the target: the longest prefix of the log without a later revision or time.
   * It continues the present state if it can, so a time must not be earlier than the last target.
   *
   * @throws ArchiveError, after which it can be called again; StorageError
   */
  async advance(
    catalog: Catalog,
    target: RestoreTarget,
    listener?: RevisionsListener,
  ): Promise<void> {
    try {
      await this.#advance(catalog, target, listener);
    } catch (error) {
      if (!(error instanceof ResealingFailed)) throw error;
      this.#mayReseal = false;
      await this.close();
      await this.#advance(catalog, target, listener);
    }
    if (this.#bookmark !== null && !this.#isBookmarkSynced) this.#save({}, { sync: true });
  }

  /**
   * Labels this state with its restore's target and new encryption key. Once its values are
   * re-encrypted, a saved state can be reused only by a restore with the same label.
   */
  dedicate(purpose: string): void {
    this.#purpose = purpose;
  }

  /** Re-encrypts the restored values, resuming an interrupted run. Don't call `advance` after. */
  async rekey(reseal: Resealer["reseal"]): Promise<void> {
    const done = this.#bookmark?.rekeyed?.after;
    await rekey(this.built.engine, {
      reseal,
      after: done === undefined ? null : Buffer.from(done, "base64"),
      onBatch: (batch, last) => {
        if (this.#bookmark === null) return;
        const rekeyed = { purpose: this.#purpose, after: Buffer.from(last).toString("base64") };
        this.#bookmark = { ...this.#bookmark, rekeyed };
        putBookmark(batch, this.#bookmark);
      },
    });
    this.#save({}, { sync: true });
  }

  async #advance(
    catalog: Catalog,
    target: RestoreTarget,
    listener: RevisionsListener | undefined,
  ): Promise<void> {
    const chains = chainsOf(catalog);
    const chain = chains.findLast((one) => includes(one, target));
    if (chain === undefined) throw notRestorable(chains, target);
    this.#revisionMax = target.type === "revision" ? target.revision : Number.POSITIVE_INFINITY;
    const fulls = chain.fulls.filter((one) => compareTo(one, target) <= 0);
    if (this.#mayResume) await this.#resume(catalog, target);
    if (this.isRekeying && this.built.directory === catalog.directory) return;
    const continues = this.#canContinue(catalog, chain);
    if (!continues) await this.#importAny(catalog, fulls);
    try {
      await this.#replayChain({ catalog, chain }, target, listener);
    } catch (error) {
      if (!(error instanceof ArchiveError && BROKEN_LOG.includes(error.code))) throw error;
      const { appliedIndex, revision, settings } = this.built.machine.summary;
      // Ignore a damaged archived log if the target revision has already been fully restored.
      const isFinal = settings.sharding === undefined && !settings.import?.isActive;
      if (revision === this.#revisionMax && isFinal) return;
      if (!continues || fulls.every(({ index }) => index <= appliedIndex)) {
        error.message += ` (the replay has reached revision ${revision})`;
        throw error;
      }
      // Restart the restore from a newer full backup, to skip the unreadable log entries.
      await this.close();
      await this.#advance(catalog, target, listener);
    }
  }

  /** Resumes an interrupted restore from its saved state. After an error, it can be retried. */
  async #resume(catalog: Catalog, target: RestoreTarget): Promise<void> {
    const { saved } = this.#options;
    let engine: Engine | null = null;
    try {
      engine = (await saved?.reopenEngine()) ?? null;
      const why = engine && (await this.#adopt(engine, catalog, target));
      if (why !== null) saved?.onRejected(why);
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      saved?.onRejected(error.message);
    } finally {
      if (this.#built === null) await engine?.close();
    }
    this.#mayResume = false;
  }

  /**
   * Resumes from a state that an earlier process saved.
   * @returns why it can't, or null
   */
  async #adopt(engine: Engine, catalog: Catalog, target: RestoreTarget): Promise<string | null> {
    const bookmark = readBookmark(engine);
    if (bookmark === null) return "it's incomplete";
    const { directory, full, rekeyed } = bookmark;
    if (rekeyed !== undefined && rekeyed.purpose !== this.#purpose)
      return "it was re-encrypted for another promotion";
    if (rekeyed === undefined && target.type === "time") return "it may be past the time";
    const machine = this.#open(engine);
    const state = machine.summary;
    const why = await checkBookmark(this.#options.archive, catalog, { ...bookmark, state });
    if (why !== null) return why;
    this.#built = { engine, machine, directory, full, isResealed: false };
    this.#bookmark = bookmark;
    const stage = `found the saved state at revision ${state.revision}`;
    this.#options.onProgress?.({ stage, unit: "entries", done: 0, total: 0 });
    return null;
  }

  #save(change: Partial<Bookmark>, { sync }: { readonly sync: boolean }): void {
    if (this.#bookmark === null) return;
    this.#bookmark = { ...this.#bookmark, ...change };
    const { engine } = this.built;
    const batch = engine.createBatch();
    putBookmark(batch, this.#bookmark);
    engine.write(batch, { sync });
    this.#isBookmarkSynced = sync;
  }

  async #replayChain(
    { catalog, chain }: { readonly catalog: Catalog; readonly chain: Chain },
    target: RestoreTarget,
    listener: RevisionsListener | undefined,
  ): Promise<void> {
    const after = this.built.machine.summary.appliedIndex;
    const followsFull = after === this.built.full.index && after < chain.last;
    const wanted = { after, last: chain.last, followsFull };
    for await (const piece of readLog(this.#options.archive, catalog, wanted)) {
      this.#timesMs = listener ? new Map() : null;
      const { path, hash, entries } = piece;
      const last = entries.at(-1)?.index;
      if (last !== undefined) this.#save({ segment: { path, last, hash } }, { sync: false });
      const isWhole = await this.#replay(piece, target);
      if (this.#timesMs !== null) listener?.(this.#timesMs);
      const { machine } = this.built;
      const done = machine.summary.appliedIndex - after;
      this.#options.onProgress?.({
        stage: "replaying the log",
        unit: "entries",
        done,
        total: Math.max(done, chain.last - after),
      });
      // Yield between compaction steps, as native buffers are freed only between loop turns.
      for (await nextTurn(); machine.isCompactionPending; await nextTurn())
        machine.removeCompacted();
      if (!isWhole) return;
    }
  }

  async close(): Promise<void> {
    const engine = this.#built?.engine;
    this.#built = null;
    this.#bookmark = null;
    await engine?.close();
  }

  #canContinue({ directory }: Catalog, { base }: Chain): boolean {
    if (this.#built?.directory !== directory) return false;
    const { appliedIndex, revision } = this.#built.machine.summary;
    return appliedIndex >= base && revision <= this.#revisionMax;
  }

  async #importAny(catalog: Catalog, fulls: readonly FullBackup[]): Promise<void> {
    const { directory } = catalog;
    await this.close();
    for (const full of fulls.toReversed()) {
      let engine: Engine | undefined;
      try {
        const resealer = await this.#resealerFor(catalog, full);
        engine = await this.#options.createEngine();
        if (resealer !== null) engine = new ResealingEngine(engine, resealer);
        await this.#import(engine, directory, full);
        const isResealed = resealer !== null;
        this.#built = { engine, machine: this.#open(engine), directory, full, isResealed };
        if (this.#options.saved) this.#bookmark = { directory, full };
        this.#save({}, { sync: true });
        return;
      } catch (error) {
        await engine?.close();
        if (!(error instanceof DamageError && this.#options.onDamage) || full === fulls[0])
          throw error;
        this.#options.onDamage(error);
      }
    }
  }

  async #resealerFor({ directory, samples }: Catalog, full: FullBackup): Promise<Resealer | null> {
    const { archive, resealer } = this.#options;
    if (resealer === undefined || !this.#mayReseal) return null;
    // Don't re-encrypt during replay if the sharding changed: range moves depend on stored bytes.
    if (samples.some(({ index }) => index > full.index)) return null;
    await readObject(archive, fullPath(directory, full), full);
    return await resealer(directory);
  }

  async #import(engine: Engine, directory: string, full: FullBackup): Promise<void> {
    const state = new SnapshotImport(engine, null);
    let done = 0;
    for await (const chunk of readFull(this.#options.archive, directory, full)) {
      if (!state.write(chunk)) break;
      done += chunk.length;
      this.#options.onProgress?.({
        stage: "importing the full backup",
        unit: "bytes",
        done,
        total: full.bytes,
      });
      await nextTurn();
    }
    if (state.finish()?.appliedIndex !== full.index)
      throw new DamageError(`${directory}/parts/${full.id}`, "not a whole snapshot", full);
  }

  #open(engine: Engine): StateMachine {
    let current: Command | undefined;
    return StateMachine.open(engine, {
      ...STATE_MACHINE_DEFAULTS,
      onCommand: (command) => {
        current = command;
        if (engine instanceof ResealingEngine && readsValue(command))
          throw new ResealingFailed("a command reads a stored value");
      },
      onRevision: (revision, { index, timestampMs }) => {
        if (current !== undefined) this.#options.onRevision?.(revision, current);
        if (revision > this.#revisionMax) throw new TargetPassed(index);
        this.#timesMs?.set(revision, timestampMs);
      },
    });
  }

  /**
   * Replays a piece of the archived log.
   * @returns false if the target comes before its end
   */
  async #replay({ entries, hash, path }: LogPiece, target: RestoreTarget): Promise<boolean> {
    const later =
      target.type === "time" ? entries.findIndex((one) => timeOf(one) > target.timeMs) : -1;
    const hasDiverged = this.#apply(later < 0 ? entries : entries.slice(0, later));
    const { summary } = this.built.machine;
    const isWhole = summary.appliedIndex >= (entries.at(-1)?.index ?? 0);
    if (!hasDiverged && !(isWhole && hash !== null && hash !== summary.hash >>> 0)) return isWhole;
    await this.close();
    const why = "a member was corrupt, or two clusters had copies of the same volumes";
    throw new ArchiveError(
      "ARCHIVE_DIVERGED",
      `the state hash differs from the leader's in ${path}: ${why}; restore another point`,
    );
  }

  /**
   * Replays log entries.
   * @returns true if the result has diverged from the original cluster
   */
  #apply(entries: readonly Entry[]): boolean {
    const [first] = entries;
    if (first !== undefined && first.term < this.built.machine.summary.appliedTerm) return true;
    let hasDiverged = false;
    try {
      this.built.machine.apply(entries, NO_ORIGIN, ({ actual, expected }) => {
        hasDiverged ||= actual !== expected;
        // On a hash mismatch, remove the resume point first, so no restart reuses the bad state.
        if (hasDiverged && this.#bookmark !== null) removeBookmark(this.built.engine);
      });
      return hasDiverged;
    } catch (error) {
      if (!(error instanceof TargetPassed)) throw error;
      if (hasDiverged) return true;
      // These entries went past the restore target, so undo them and replay only those up to it.
      const machine = this.#open(this.built.engine);
      this.#built = { ...this.built, machine };
      const { appliedIndex } = machine.summary;
      return this.#apply(
        entries.filter(({ index }) => index > appliedIndex && index < error.index),
      );
    }
  }
}

/** Returns a function that replays a log only to report its revisions. */
export function tracer(options: ArchivedStateOptions): EndRequest["trace"] {
  return (catalog, target, onRevision) => {
    const state = new ArchivedState({ ...options, onRevision });
    return state.advance(catalog, target).finally(() => state.close());
  };
}
