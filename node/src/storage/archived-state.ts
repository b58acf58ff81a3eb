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
  type FullBackup,
  includes,
  type LogPiece,
  notRestorable,
  readFull,
  readLog,
  timeOf,
} from "../archive/index.ts";
import {
  type Engine,
  NO_ORIGIN,
  SnapshotImport,
  STATE_MACHINE_DEFAULTS,
  StateMachine,
} from "../mvcc/index.ts";
import type { Entry } from "../raft/index.ts";

export interface ArchivedStateSetup {
  readonly archive: Archive;
  /** Returns an empty engine. An earlier one has been closed, and can be deleted. */
  createEngine(): Promise<Engine>;
  onProgress?(progress: BackupProgress): void;
  /** Is told of a damaged full backup, before an older one is tried. Left out: it's an error. */
  onDamage?(error: DamageError): void;
}

/** Gets the time of each new revision, while the events of those revisions can be read. */
export type RevisionsListener = (timesMs: ReadonlyMap<number, number>) => void;

const BROKEN_LOG = ["ARCHIVE_DAMAGED", "ARCHIVE_FORKED", "ARCHIVE_GAP"];

/** Aborts the entry that would pass the target's revision, before its first change. */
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
}

export class ArchivedState {
  readonly #setup: ArchivedStateSetup;
  #built: Built | null = null;
  #revisionMax = Number.POSITIVE_INFINITY;
  #timesMs: Map<number, number> | null = null;

  constructor(setup: ArchivedStateSetup) {
    this.#setup = setup;
  }

  /** The result of the last `advance`, and the full backup that it began with. */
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
    const chains = chainsOf(catalog);
    const chain = chains.findLast((one) => includes(one, target));
    if (chain === undefined) throw notRestorable(chains, target);
    this.#revisionMax = target.type === "revision" ? target.revision : Number.POSITIVE_INFINITY;
    const fulls = chain.fulls.filter((one) => compareTo(one, target) <= 0);
    const continues = this.#canContinue(catalog, chain);
    if (!continues) await this.#importAny(catalog.directory, fulls);
    try {
      await this.#replayChain({ catalog, chain }, target, listener);
    } catch (error) {
      if (!(error instanceof ArchiveError && BROKEN_LOG.includes(error.code))) throw error;
      const { appliedIndex, revision, settings } = this.built.machine.summary;
      // Only a shard's ranges, or an import, can still change at the same revision.
      const isFinal = settings.sharding === undefined && !settings.import?.isActive;
      if (revision === this.#revisionMax && isFinal) return;
      if (!continues || fulls.every(({ index }) => index <= appliedIndex)) {
        error.message += ` (the replay has reached revision ${revision})`;
        throw error;
      }
      // A newer full backup doesn't need these entries.
      await this.close();
      await this.advance(catalog, target, listener);
    }
  }

  async #replayChain(
    { catalog, chain }: { readonly catalog: Catalog; readonly chain: Chain },
    target: RestoreTarget,
    listener: RevisionsListener | undefined,
  ): Promise<void> {
    const after = this.built.machine.summary.appliedIndex;
    const followsFull = after === this.built.full.index && after < chain.last;
    const wanted = { after, last: chain.last, followsFull };
    for await (const piece of readLog(this.#setup.archive, catalog, wanted)) {
      this.#timesMs = listener ? new Map() : null;
      const isWhole = await this.#replay(piece, target);
      if (this.#timesMs !== null) listener?.(this.#timesMs);
      const { machine } = this.built;
      const done = machine.summary.appliedIndex - after;
      this.#setup.onProgress?.({
        stage: "replaying the log",
        unit: "entries",
        done,
        total: Math.max(done, chain.last - after),
      });
      // Native buffers are freed only between turns of the event loop.
      for (await nextTurn(); machine.isCompactionPending; await nextTurn())
        machine.removeCompacted();
      if (!isWhole) return;
    }
  }

  async close(): Promise<void> {
    const engine = this.#built?.engine;
    this.#built = null;
    await engine?.close();
  }

  #canContinue({ directory }: Catalog, { base }: Chain): boolean {
    if (this.#built?.directory !== directory) return false;
    const { appliedIndex, revision } = this.#built.machine.summary;
    return appliedIndex >= base && revision <= this.#revisionMax;
  }

  async #importAny(directory: string, fulls: readonly FullBackup[]): Promise<void> {
    await this.close();
    for (const full of fulls.toReversed()) {
      const engine = await this.#setup.createEngine();
      try {
        await this.#import(engine, directory, full);
        this.#built = { engine, machine: this.#open(engine), directory, full };
        return;
      } catch (error) {
        await engine.close();
        if (!(error instanceof DamageError && this.#setup.onDamage) || full === fulls[0])
          throw error;
        this.#setup.onDamage(error);
      }
    }
  }

  async #import(engine: Engine, directory: string, full: FullBackup): Promise<void> {
    const state = new SnapshotImport(engine, null);
    let done = 0;
    for await (const chunk of readFull(this.#setup.archive, directory, full)) {
      if (!state.write(chunk)) break;
      done += chunk.length;
      this.#setup.onProgress?.({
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
    return StateMachine.open(engine, {
      ...STATE_MACHINE_DEFAULTS,
      onRevision: (revision, { index, timestampMs }) => {
        if (revision > this.#revisionMax) throw new TargetPassed(index);
        this.#timesMs?.set(revision, timestampMs);
      },
    });
  }

  /** @returns false if the target is before the piece's end */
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

  /** @returns whether the entries fail a hash check, or can't be from the state's own log */
  #apply(entries: readonly Entry[]): boolean {
    const [first] = entries;
    if (first !== undefined && first.term < this.built.machine.summary.appliedTerm) return true;
    try {
      return this.built.machine.apply(entries, NO_ORIGIN).divergence !== null;
    } catch (error) {
      if (!(error instanceof TargetPassed)) throw error;
      // As after a crash: the engine has a prefix of the entries.
      const machine = this.#open(this.built.engine);
      this.#built = { ...this.built, machine };
      const { appliedIndex } = machine.summary;
      return this.#apply(
        entries.filter(({ index }) => index > appliedIndex && index < error.index),
      );
    }
  }
}
