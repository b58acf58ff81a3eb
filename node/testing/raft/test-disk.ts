/**
 * The disk and the state machine of one member in a test: what is written but not yet durable is
 * lost by `crash`. Writes complete in the order in which they were issued.
 */
import type {
  Entry,
  HardState,
  LogWrite,
  Member,
  Message,
  RaftRestore,
  SnapshotMetadata,
} from "../../src/raft/index.ts";
import { decodeConfiguration, toLogIndex, toNodeId, toTerm } from "../../src/raft/index.ts";

/** A pending disk write, and the messages that may be sent once it's durable. */
export interface IssuedWrite {
  readonly write: LogWrite | null;
  readonly messages: readonly Message[];
}

/** A snapshot with its bytes: the commands applied up to its index. */
export interface TestSnapshot {
  readonly metadata: SnapshotMetadata;
  readonly commands: readonly string[];
}

/** A member's initial log: the members at index `compacted`, then a command per listed term. */
export interface StartLog {
  readonly members: readonly Member[];
  readonly compacted: number;
  readonly entryTerms: readonly number[];
  readonly term?: number;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class TestDisk {
  hardState: HardState;
  compacted: { readonly index: number; readonly term: number };
  /** Durable entries after `compacted`, contiguous. */
  entries: Entry[] = [];
  /** Writes that were issued and are not durable. */
  issued: IssuedWrite[] = [];
  /** What the state machine has applied. */
  applied: TestSnapshot;
  /** The applied state that survives any crash. The log before it has been compacted. */
  #synced: TestSnapshot;

  private constructor(hardState: HardState, applied: TestSnapshot, entries: readonly Entry[]) {
    this.hardState = hardState;
    this.compacted = applied.metadata;
    this.entries = [...entries];
    this.applied = applied;
    this.#synced = applied;
  }

  static with({ members, compacted, entryTerms, term }: StartLog): TestDisk {
    const compactedTerm = toTerm(compacted === 0 ? 0 : 1);
    const index = toLogIndex(compacted);
    const configuration = { members };
    const metadata = { index, term: compactedTerm, configuration, configurationIndex: index };
    const entries = entryTerms.map(
      (entryTerm, at): Entry => ({
        index: toLogIndex(compacted + at + 1),
        term: toTerm(entryTerm),
        type: "command",
        data: encoder.encode(`${compacted + at + 1}/${entryTerm}`),
      }),
    );
    const currentTerm = toTerm(term ?? entryTerms.at(-1) ?? compactedTerm);
    return new TestDisk({ currentTerm, votedFor: null }, { metadata, commands: [] }, entries);
  }

  /** Returns a copy of this disk. */
  copy(): TestDisk {
    const copy = new TestDisk(this.hardState, this.applied, this.entries);
    copy.compacted = this.compacted;
    copy.issued = [...this.issued];
    copy.#synced = this.#synced;
    return copy;
  }

  get lastIndex(): number {
    return this.entries.at(-1)?.index ?? this.compacted.index;
  }

  /** Completes the oldest pending write of the simulated disk, which makes it durable. */
  complete(): IssuedWrite | undefined {
    const issued = this.issued.shift();
    if (issued?.write?.hardState) this.hardState = issued.write.hardState;
    for (const entry of issued?.write?.entries ?? []) {
      if (entry.index <= this.compacted.index) continue;
      this.entries.length = Math.min(this.entries.length, this.#positionOf(entry.index));
      this.entries.push(entry);
    }
    return issued;
  }

  /** Loses every write that is not durable. */
  crash(): void {
    this.issued = [];
  }

  /** Loses what was applied since the log was compacted, as a power cut may. */
  loseUnsyncedState(): void {
    this.applied = this.#synced;
  }

  /** Applies one entry, which must be the next and durable. */
  apply(index: number): Entry {
    const entry = this.entries[this.#positionOf(index)];
    const { metadata, commands } = this.applied;
    if (entry === undefined || index !== metadata.index + 1) {
      throw new Error(`apply ${index} after ${metadata.index}, log up to ${this.lastIndex}`);
    }
    const change =
      entry.type === "configuration"
        ? { configuration: decodeConfiguration(entry.data), configurationIndex: entry.index }
        : {};
    this.applied = {
      metadata: { ...metadata, ...change, index: entry.index, term: entry.term },
      commands: entry.type === "command" ? [...commands, decoder.decode(entry.data)] : commands,
    };
    return entry;
  }

  install(snapshot: TestSnapshot): void {
    const { index, term } = snapshot.metadata;
    const holds = this.#termAt(index) === term;
    this.entries = holds ? this.entries.filter((entry) => entry.index > index) : [];
    this.compacted = { index, term };
    this.applied = snapshot;
    this.#synced = snapshot;
  }

  /** Drops the log up to `index`. */
  compact(index: number): void {
    this.compacted = { index, term: this.#termAt(index) };
    this.#synced = this.applied;
    this.entries = this.entries.filter((entry) => entry.index > index);
  }

  /** Returns entries starting at `from`, including pending ones, as reads queue behind writes. */
  read(from: number, to: number, bytesMax: number): readonly Entry[] {
    const image = new Map(this.entries.map((entry) => [entry.index as number, entry]));
    for (const { write } of this.issued) {
      for (const entry of write?.entries ?? []) image.set(entry.index, entry);
    }
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = from; index <= to; index += 1) {
      const entry = image.get(index);
      if (entry === undefined) break;
      bytes += entry.data.length;
      if (bytes > bytesMax && found.length > 0) break;
      found.push(entry);
    }
    return found;
  }

  /** Returns the Raft state that a restart would load from this disk. */
  restore(id: number): RaftRestore {
    const { configuration, configurationIndex, index } = this.applied.metadata;
    const terms = this.entries.map((entry) => entry.term as number);
    return {
      id: toNodeId(id),
      hardState: this.hardState,
      compactedIndex: toLogIndex(this.compacted.index),
      compactedTerm: toTerm(this.compacted.term),
      termRuns: this.entries.filter((entry, at) => at === 0 || terms[at - 1] !== entry.term),
      lastIndex: toLogIndex(this.lastIndex),
      appliedIndex: index,
      configuration,
      configurationIndex,
      configurationEntries: this.entries.filter(
        (entry) => entry.type === "configuration" && entry.index > index,
      ),
    };
  }

  #termAt(index: number): number {
    if (index === this.compacted.index) return this.compacted.term;
    return this.entries[this.#positionOf(index)]?.term ?? 0;
  }

  #positionOf(index: number): number {
    return index - this.compacted.index - 1;
  }
}
