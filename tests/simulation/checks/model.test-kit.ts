/** A reference model of the store, built from the committed log, with each revision's command. */
import {
  type Command,
  type CommandResult,
  type KvRecord,
  toRevision,
} from "../../../node/src/kv/index.ts";
import type { Entry } from "../../../node/src/raft/index.ts";
import {
  inRange,
  keyText,
  ReferenceState,
  type Version,
} from "../../../node/testing/mvcc/reference-state.ts";
import { unseal } from "../archiver/keys.test-kit.ts";

export { keyText };

export class Model {
  readonly #state = new ReferenceState();
  readonly #commands: (Command | undefined)[] = [];

  constructor() {
    this.#state.revision = toRevision(1);
  }

  get revision(): number {
    return this.#state.revision;
  }
  get compactRevision(): number {
    return this.#state.compactRevision;
  }
  get settings(): { readonly demotedAt?: number } {
    const { demotedAt } = this.#state;
    return demotedAt === null ? {} : { demotedAt };
  }
  /** The number of keys that currently exist. */
  get keys(): number {
    return this.#state.keys.size;
  }

  /** Records that the entry at `index` changed the membership. */
  configured(index: number): void {
    this.#state.configurationIndex = index;
  }

  /** The command that made `revision`. */
  commandAt(revision: number): Command | undefined {
    return this.#commands[revision];
  }

  /** The puts and deletes of the latest revision, in order. */
  get latestChanges(): readonly {
    readonly key: Uint8Array;
    readonly record: KvRecord | undefined;
  }[] {
    const { events } = this.#state;
    const first = events.findLastIndex(({ revision }) => revision < this.revision) + 1;
    return events
      .slice(first)
      .map(({ key }) => ({ key, record: this.at(keyText(key), this.revision) }));
  }

  /** Every key that was ever written. */
  keysEver(): readonly string[] {
    return [...this.#state.versions.keys()];
  }

  /** Every change of a key, oldest first. */
  versions(key: string): readonly Version[] {
    return this.#state.versions.get(key) ?? [];
  }

  at(key: string, revision: number): KvRecord | undefined {
    return this.#state.recordAt(key, toRevision(revision));
  }

  /** Keys of the range with their records at `revision`, in order. */
  range(range: Parameters<typeof inRange>[1], revision: number): [string, KvRecord][] {
    return inRange(this.#state.versions.keys(), range).flatMap((key): [string, KvRecord][] => {
      const record = this.at(key, revision);
      return record === undefined ? [] : [[key, record]];
    });
  }

  /**
   * Executes the command of an entry.
   * @param timestampMs The leader's wall clock, by which idempotency records expire.
   * @returns the result that its proposer must get
   */
  apply(
    command: Command,
    entry: Pick<Entry, "index" | "term">,
    timestampMs: number,
  ): CommandResult {
    const before = this.revision;
    const result = this.#state.apply(command, entry, timestampMs);
    if (this.revision !== before) this.#commands[this.revision] = command;
    return result;
  }
}

/**
 * Compares records, ignoring the encryption key.
 * @param valuesToo false for keys-only scans
 */
export function sameRecord(
  a: KvRecord | undefined,
  b: KvRecord | undefined,
  valuesToo = true,
): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (
    a.modRevision === b.modRevision &&
    a.createRevision === b.createRevision &&
    a.version === b.version &&
    a.lease === b.lease &&
    (!valuesToo || Buffer.compare(unseal(a.value).plain, unseal(b.value).plain) === 0)
  );
}
