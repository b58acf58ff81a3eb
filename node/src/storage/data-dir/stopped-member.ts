/**
 * Reads the data directory of a stopped member, to salvage its data after the quorum is lost. It
 * never writes there, so the directory may be read-only. RocksDB can't open a database without
 * writing to it, so crash recovery and the replay of the log happen in a copy of the state.
 */
import { resolve } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  corrupt,
  type Engine,
  replay,
  StateMachine,
  StorageError,
  withAdvice,
} from "../../mvcc/index.ts";
import type { Identity } from "../../replica/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../engine/rocksdb.ts";
import { removeUnprovenLog } from "../engine/rocksdb-wal.ts";
import { type OpenFile, readOnlyFiles, realFiles } from "../files.ts";
import { entriesIn } from "../log/entry-block.ts";
import { type ReadOnlyLog, SegmentedLog } from "../log/log.ts";
import { STORAGE_DEFAULTS } from "../options.ts";
import { checkAgreement, checkInstalled } from "../recovery.ts";
import { hasMember } from "./format.ts";
import { type DirectoryLock, lockForReading } from "./lock.ts";
import {
  type CurrentState,
  logDirectory,
  MEMBER_DIRECTORY,
  readCurrent,
  readDivergence,
  readLineage,
  readMember,
} from "./member-files.ts";

const COPY_BYTES = 1024 * 1024;
const REPLAY_BYTES_MAX = 1024 * 1024;
const ADVICE = "salvage another member, or restore a backup";

/** A stopped member's identity and last log entry, for picking the best one to recover from. */
export interface MemberSummary {
  readonly clusterId: string;
  readonly name: string;
  /** Term and index of the last log entry, or of the state if the log is empty. */
  readonly lastTerm: number;
  readonly lastIndex: number;
  /** Size of an incomplete write at the end of the log, which was never acknowledged. */
  readonly tornBytes: number;
}

/** A member's state after its whole log was applied. */
export interface SalvagedState extends MemberSummary {
  /**
   * The number of log entries that the member's state on disk didn't include. The commit index
   * isn't stored, so any of them may or may not have been committed.
   */
  readonly unconfirmedEntries: number;
}

/** Describes the data that a recovery starts from. Member fields are absent if none survived. */
export interface Salvaged extends Partial<SalvagedState> {
  /** Where the data came from. An abandoned shard has "none". */
  readonly source?: "member" | "archive" | "backup" | "none";
  readonly reason?: string;
  /** The new cluster begins at this revision or later. */
  readonly firstRevision?: number;
  /** Forces the new cluster to start read-only, even if the recovered data is writable. */
  readonly isReadOnly?: boolean;
}

/** Rebuilds a stopped member's state in the new directory `target`, and passes it to `use`. */
export interface SalvageSource {
  salvage<T>(target: string, use: (engine: Engine, found: Salvaged) => Promise<T>): Promise<T>;
}

export type DirectoryContents =
  | { readonly state: "blank" }
  | ({ readonly state: "member" } & MemberSummary)
  | { readonly state: "damaged"; readonly reason: string };

/** A stopped member's data directory, locked for reading. */
export class StoppedMember {
  readonly identity: Identity;
  readonly summary: MemberSummary;
  /** Whether the member had stopped because its history lacks committed writes. */
  readonly isRolledBack: boolean;
  readonly #member: string;
  readonly #lock: DirectoryLock;
  readonly #current: CurrentState;
  readonly #log: ReadOnlyLog;
  /** The snapshot that replaces the log, if the member stopped before it had reset the log. */
  readonly #replacingLog: CurrentState["pendingSnapshot"];

  private constructor(root: string, lock: DirectoryLock) {
    const member = `${root}/${MEMBER_DIRECTORY}`;
    this.#member = member;
    this.#lock = lock;
    this.identity = readMember(readOnlyFiles, member).identity;
    const divergence = readDivergence(readOnlyFiles, member);
    if (divergence !== null) {
      throw corrupt(
        member,
        `the state diverged from the other members at entry ${divergence.index}`,
      );
    }
    this.isRolledBack = readLineage(readOnlyFiles, member).rollback !== null;
    this.#current = readCurrent(readOnlyFiles, member);
    const { clusterId, name } = this.identity;
    if (!readOnlyFiles.exists(logDirectory(member))) throw corrupt(member, "the log is missing");
    const options = { ...STORAGE_DEFAULTS, clusterId };
    const { log, tornBytes } = SegmentedLog.openReadOnly(
      readOnlyFiles,
      logDirectory(member),
      options,
    );
    this.#log = log;
    const pending = this.#current.pendingSnapshot;
    this.#replacingLog = pending && log.termAt(pending.index) !== pending.term ? pending : null;
    const lastIndex = this.#replacingLog?.index ?? log.lastIndex;
    const lastTerm = this.#replacingLog?.term ?? log.termAt(lastIndex) ?? 0;
    this.summary = { clusterId, name, lastTerm, lastIndex, tornBytes };
    // A member that has never started has no state, and its log begins with the first entry.
    const needsState = log.baseIndex > 0 || pending !== null;
    if (needsState && !readOnlyFiles.exists(`${this.#state}/CURRENT`)) {
      log.close();
      throw corrupt(this.#state, "the state is missing");
    }
  }

  /**
   * Opens the directory and checks the whole log. No node can start on it until `close` is called.
   * @returns null if the directory is blank
   * @throws StorageError LOCKED if the member is running; CORRUPT, WRONG_IDENTITY,
   *   FOREIGN_DIRECTORY, UNSUPPORTED_FORMAT, NEWER_VERSION, IO
   */
  static open(path: string): StoppedMember | null {
    const root = resolve(path);
    const lock = lockForReading(root);
    try {
      if (hasMember(root)) return new StoppedMember(root, lock);
      lock.release();
      return null;
    } catch (error) {
      lock.release();
      throw withAdvice(error, ADVICE);
    }
  }

  /**
   * Copies the state to `target`, a new directory, and applies the whole log to the copy.
   * @param use is called with the result, and the engine is closed afterwards
   * @throws StorageError NO_DATA, CORRUPT, NEWER_VERSION, DISK_FULL, IO
   */
  async salvage<T>(
    target: string,
    use: (engine: RocksEngine, found: SalvagedState) => Promise<T>,
  ): Promise<T> {
    if (this.summary.lastIndex === 0) {
      const message = `${this.summary.name} has joined its cluster, but has received no data`;
      throw new StorageError("NO_DATA", `${message}; ${ADVICE}`);
    }
    try {
      await copyState(this.#state, target);
      removeUnprovenLog(realFiles, target);
      const engine = await RocksEngine.open(target, ROCKS_DEFAULTS);
      try {
        return await use(engine, await this.#replayLog(engine));
      } finally {
        await engine.close();
      }
    } catch (error) {
      throw withAdvice(error, ADVICE);
    }
  }

  close(): void {
    this.#log.close();
    this.#lock.release();
  }

  get #state(): string {
    return `${this.#member}/${this.#current.state}`;
  }

  async #replayLog(engine: RocksEngine): Promise<SalvagedState> {
    const state = StateMachine.open(engine);
    const found = { member: this.#member, current: this.#current, log: this.#log, state };
    checkInstalled(found);
    if (this.#replacingLog === null) checkAgreement(found);
    const { lastIndex } = this.summary;
    const unconfirmedEntries = lastIndex - state.summary.appliedIndex;
    await replay(engine, ({ appliedIndex }) =>
      appliedIndex < lastIndex
        ? entriesIn(this.#log.read(appliedIndex + 1, lastIndex, REPLAY_BYTES_MAX))
        : null,
    );
    return { ...this.summary, unconfirmedEntries };
  }
}

/**
 * Reports what a data directory contains. It checks the log, but doesn't read the state's files.
 * @throws StorageError if the contents can't be determined: LOCKED, FOREIGN_DIRECTORY,
 * UNSUPPORTED_FORMAT, NEWER_VERSION, or IO (missing permissions, for example)
 */
export function inspectDataDirectory(path: string): DirectoryContents {
  try {
    const member = StoppedMember.open(path);
    if (member === null) return { state: "blank" };
    member.close();
    return { state: "member", ...member.summary };
  } catch (error) {
    if (!(error instanceof StorageError && isDamage(error))) throw error;
    return { state: "damaged", reason: error.message };
  }
}

/** The error codes with which Linux reports bad sectors and a damaged file system. */
const MEDIA_ERRORS: readonly unknown[] = ["EIO", "EBADMSG", "EUCLEAN"];

function isDamage({ code, cause }: StorageError): boolean {
  return (
    code === "CORRUPT" ||
    code === "WRONG_IDENTITY" ||
    (code === "IO" && MEDIA_ERRORS.includes(Reflect.get(Object(cause), "code")))
  );
}

/** Copies a state directory. The copy is durable when this returns. */
async function copyState(source: string, target: string): Promise<void> {
  realFiles.makeDirectory(target);
  const buffer = new Uint8Array(COPY_BYTES);
  for (const name of readOnlyFiles.exists(source) ? readOnlyFiles.list(source) : []) {
    const from = readOnlyFiles.open(`${source}/${name}`);
    try {
      copyFile(from, `${target}/${name}`, buffer);
    } finally {
      from.close();
    }
    await nextTurn();
  }
  realFiles.syncDirectory(target);
}

function copyFile(from: OpenFile, path: string, buffer: Uint8Array): void {
  const to = realFiles.create(path);
  try {
    for (let offset = 0, count = buffer.length; count === buffer.length; offset += count) {
      count = from.read(buffer, offset);
      to.write([buffer.subarray(0, count)], offset);
    }
    to.sync();
  } finally {
    to.close();
  }
}
