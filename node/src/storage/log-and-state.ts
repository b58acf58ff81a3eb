/**
 * Coordinates one member's Raft log and state machine, so that they agree after a crash between any
 * two writes. Everything is synchronous except opening engines, and any error is fatal.
 *
 * Safety depends on the order of writes. State batches aren't synced, but the state is synced
 * before the log drops the entries that could rebuild it. A snapshot is complete and synced before
 * CURRENT names it, and CURRENT names it before the log is reset to it.
 */

import {
  type Engine,
  IdempotencyFilter,
  type Load,
  type SnapshotExport,
  STATE_MACHINE_DEFAULTS,
  StateMachine,
  StorageError,
} from "../mvcc/index.ts";
import {
  type LogIndex,
  type SnapshotMetadata,
  type Term,
  toLogIndex,
  toTerm,
} from "../raft/index.ts";
import type {
  Applied,
  HashReport,
  LeaseChange,
  LineageRecord,
  Recovered,
  SnapshotPurpose,
  StateSummary,
  StorageExcess,
} from "../replica/index.ts";
import { CorruptionRecord } from "./data-dir/corruption-record.ts";
import {
  type CurrentState,
  logDirectory,
  MEMBER_DIRECTORY,
  type MemberRecord,
  readCurrent,
  readLineage,
  readMember,
  stateName,
  stateNumber,
  writeCurrent,
  writeLineage,
} from "./data-dir/member-files.ts";
import type { Files } from "./files.ts";
import { entriesIn } from "./log/entry-block.ts";
import { SegmentedLog } from "./log/log.ts";
import type { StorageOptions } from "./options.ts";
import { checkAgreement, finishInstall, toRestore } from "./recovery.ts";
import type { StateDirectories } from "./snapshots.ts";
import { Installation, OpenSnapshots } from "./snapshots.ts";

export interface LogAndStateOptions {
  readonly files: Files;
  /** The data directory. */
  readonly root: string;
  readonly states: StateDirectories;
  readonly options: StorageOptions;
  /** Identifies this run of the process. Results are returned only for commands it proposed. */
  readonly origin: number;
  /** Returns random numbers in [0, 1), for the log's checksum salts. */
  readonly random: () => number;
  /** Called with a message for each repair that crash recovery makes. */
  readonly onNotice: (text: string) => void;
  /** Called repeatedly while an entry works through a large range. */
  readonly onProgress?: () => void;
}

export class LogAndState {
  readonly log: SegmentedLog;
  readonly snapshots: OpenSnapshots;
  /** The stored idempotency IDs, which the main thread reads. */
  readonly filter: IdempotencyFilter;
  readonly #setup: LogAndStateOptions;
  readonly #member: string;
  readonly #record: MemberRecord;
  readonly #corruption: CorruptionRecord;
  #current: CurrentState;
  #engine: Engine;
  #state: StateMachine;
  #installation: Installation | null = null;
  #countedPrefixes: readonly Uint8Array[] = [];
  #keepHistoryFrom = Number.POSITIVE_INFINITY;
  #load: Load = "heavy";
  #compactedIndex: number;

  private constructor(setup: LogAndStateOptions, engine: Engine, current: CurrentState) {
    this.#setup = setup;
    this.snapshots = new OpenSnapshots(setup.states);
    this.#member = `${setup.root}/${MEMBER_DIRECTORY}`;
    this.#record = readMember(setup.files, this.#member);
    this.#corruption = new CorruptionRecord(setup.files, this.#member);
    this.#current = current;
    this.#engine = engine;
    this.filter = new IdempotencyFilter(new SharedArrayBuffer(setup.options.overlay.filterBytes));
    this.#state = this.#openState(engine);
    this.log = SegmentedLog.open(setup.files, logDirectory(this.#member), {
      ...setup.options,
      clusterId: this.#record.identity.clusterId,
      random: setup.random,
      onNotice: setup.onNotice,
    });
    if (current.pendingSnapshot !== null) {
      setup.onNotice("finished a snapshot install that a crash interrupted");
      this.#current = finishInstall(setup.files, this.#found());
    }
    checkAgreement(this.#found());
    this.#compactedIndex = this.log.baseIndex;
  }

  /**
   * Opens the Raft log and the key-value state on disk. Errors of the storage engine go to the
   * error handler of `setup.states`. All other errors are thrown.
   */
  static open(setup: LogAndStateOptions, done: (core: LogAndState) => void): void {
    const current = readCurrent(setup.files, `${setup.root}/${MEMBER_DIRECTORY}`);
    for (const name of setup.states.list()) {
      if (name === current.state) continue;
      setup.onNotice(`removed ${name}, which a snapshot install left behind`);
      setup.states.remove(name);
    }
    setup.states.open(current.state, (engine) => done(new LogAndState(setup, engine, current)));
  }

  get engine(): Engine {
    return this.#engine;
  }

  /** The current state machine. Each snapshot install replaces it. */
  get state(): StateMachine {
    return this.#state;
  }

  get logShare(): number {
    return this.log.share(this.#setup.options.logBytesMax);
  }

  get excess(): StorageExcess {
    const { logBytesMax, catchUpBytesMax, historyBytesMax } = this.#setup.options;
    return {
      logIndex: this.log.indexBeyond(logBytesMax),
      catchUpIndex: this.log.indexBeyond(catchUpBytesMax),
      historyRevision: this.#state.historyBeyond(historyBytesMax),
      removedRevision: this.#state.removedRevision,
    };
  }

  recovered(): Recovered {
    const restore = toRestore(this.#found());
    const { identity } = this.#record;
    const { divergence } = this.#corruption;
    const lineage = readLineage(this.#setup.files, this.#member);
    return { identity, restore, summary: this.#state.summary, divergence, lineage };
  }

  /** Stores the lineage, unless the disk is full: it takes a leader to free space. */
  saveLineage(record: LineageRecord): void {
    try {
      writeLineage(this.#setup.files, this.#member, record);
    } catch (error) {
      if (!(error instanceof StorageError && error.code === "DISK_FULL")) throw error;
      this.#setup.onNotice(`couldn't store the lineage: ${error.message}`);
    }
  }

  /** Applies the entries up to `index`, which must already have been appended. */
  apply(index: LogIndex): Applied {
    if (index > this.log.lastIndex) {
      throw new Error(`apply up to ${index}, the log ends at ${this.log.lastIndex}`);
    }
    const proposalResults: Applied["proposalResults"][number][] = [];
    const leases: LeaseChange[] = [];
    let divergence: Applied["divergence"] = null;
    for (;;) {
      const next = this.#state.summary.appliedIndex + 1;
      if (next > index) break;
      const entries = entriesIn(this.log.take(next, index, this.#setup.options.applyBytesMax));
      const applied = this.#state.apply(entries, this.#setup.origin, (comparison) => {
        this.#corruption.compared(comparison);
      });
      proposalResults.push(...applied.proposalResults);
      leases.push(...applied.leases);
      divergence ??= applied.divergence;
    }
    return { summary: this.#state.summary, proposalResults, leases, divergence };
  }

  /** Returns the state machine's hash at a log index, for comparison with other replicas. */
  hashAt(index: LogIndex): HashReport | null {
    const hash = this.#state.hashAt(index);
    return hash === null ? null : { hash, isCopy: this.#corruption.isCopy };
  }

  /**
   * Discards log entries up to `index`. A file is deleted once all of its entries are discarded and
   * the state is durable. Discarded entries in the first remaining file reappear after a restart.
   * It stops early after `trimBytesMax`, and returns how far it got.
   */
  compactLog(index: LogIndex): { readonly index: LogIndex; readonly term: Term } {
    const limit = this.log.trimLimit(this.#setup.options.trimBytesMax);
    const target = Math.max(
      this.#compactedIndex,
      Math.min(index, limit, this.#state.summary.appliedIndex),
    );
    const term = this.log.termAt(target) ?? this.log.baseTerm;
    if (this.log.canTrim(target)) {
      this.#state.sync();
      this.log.trim(target);
    }
    this.#compactedIndex = target;
    return { index: toLogIndex(target), term: toTerm(term) };
  }

  openSnapshot(id: number, purpose: SnapshotPurpose): SnapshotExport {
    const snapshot =
      purpose === "backup" ? this.#state.exportBackup() : this.#state.exportSnapshot();
    this.snapshots.add(id, snapshot, this.#engine);
    return snapshot;
  }

  /** Returns a snapshot's next chunk, null at its end, or "aborted" if removed or diverged. */
  nextChunk(id: number): Uint8Array | null | "aborted" {
    return this.#corruption.divergence === null ? this.snapshots.next(id) : "aborted";
  }

  /** Prepares a directory for an incoming snapshot, and aborts an install that is in progress. */
  beginInstall(metadata: SnapshotMetadata, done: () => void): void {
    const begin = (): void => {
      const state = stateName((stateNumber(this.#current.state) ?? 0) + 1);
      this.#setup.states.remove(state);
      this.#setup.states.open(state, (engine) => {
        const { states, options, onNotice } = this.#setup;
        const setup = { states, freeBytesMin: options.freeBytesMin, onNotice };
        this.#installation = new Installation(setup, { engine, state, metadata });
        done();
      });
    };
    this.snapshots.evictReplaced(() => this.abortInstall(begin));
  }

  /**
   * Writes a snapshot chunk.
   * @returns false if the install has failed or was never begun
   */
  writeChunk(chunk: Uint8Array): boolean {
    return this.#installation?.write(chunk) ?? false;
  }

  /**
   * Replaces the state and the log with the snapshot, or returns null if it can't be installed. The
   * old state stays readable until `snapshots.release`, and for open snapshots until the next
   * `beginInstall`.
   */
  install(): StateSummary | null {
    const installation = this.#installation;
    if (installation?.finish() == null) return null;
    const { index, term } = installation.metadata;
    const { files } = this.#setup;
    const current = { state: installation.state, pendingSnapshot: null };
    this.#corruption.copied(index);
    writeCurrent(files, this.#member, { ...current, pendingSnapshot: { index, term } });
    if (this.log.termAt(index) !== term) this.log.reset(index, term);
    writeCurrent(files, this.#member, current);
    this.snapshots.replaced(this.#engine, this.#current.state);
    this.#current = current;
    this.#engine = installation.engine;
    this.#state = this.#openState(installation.engine);
    this.#state.countUsage(this.#countedPrefixes);
    this.#state.retainHistory(this.#keepHistoryFrom);
    if (this.#load === "light") this.#state.sizeFor(this.#load);
    this.#installation = null;
    this.#compactedIndex = Math.max(this.#compactedIndex, index);
    return this.#state.summary;
  }

  abortInstall(done: () => void): void {
    const installation = this.#installation;
    this.#installation = null;
    if (installation === null) done();
    else this.#setup.states.discard(installation.engine, installation.state, done);
  }

  /** Starts counting keys and bytes under these prefixes, even across snapshot installs. */
  countUsage(prefixes: readonly Uint8Array[]): void {
    this.#countedPrefixes = prefixes;
    this.#state.countUsage(prefixes);
  }

  /** Keeps the history from this revision on despite compaction, even across snapshot installs. */
  retainHistory(revision: number): void {
    this.#keepHistoryFrom = revision;
    this.#state.retainHistory(revision);
  }

  /** Sizes the caches, even across snapshot installs. */
  sizeFor(load: Load): void {
    this.#load = load;
    this.#state.sizeFor(load);
  }

  /** Whether any background work is pending. */
  get hasBackgroundWork(): boolean {
    return this.#state.isCompactionPending || this.#state.usage?.isReading === true;
  }

  /** Runs one step of the background work. */
  runBackgroundStep(): void {
    this.removeCompacted();
    this.#state.readUsage();
  }

  /** Runs one step of removing compacted history. */
  removeCompacted(): void {
    if (!this.#state.isCompactionPending) return;
    this.#state.removeCompacted();
    if (this.#state.isCompactionPending) return;
    const { states, options } = this.#setup;
    if (states.freeBytes() < options.freeBytesLow) this.#engine.flush();
  }

  /** Makes the state durable and closes everything. */
  close(done: () => void): void {
    this.abortInstall(() => {
      this.snapshots.closeAll(() => {
        this.#state.sync();
        this.log.close();
        this.#setup.states.close(this.#engine, done);
      });
    });
  }

  #openState(engine: Engine): StateMachine {
    const { filter } = this;
    filter.clear();
    const { options, onProgress } = this.#setup;
    return StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, ...options, filter, onProgress });
  }

  #found(): Parameters<typeof toRestore>[0] {
    return {
      member: this.#member,
      record: this.#record,
      current: this.#current,
      log: this.log,
      state: this.#state,
    };
  }
}
