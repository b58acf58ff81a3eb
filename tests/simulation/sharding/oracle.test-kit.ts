/**
 * The reference history that an unsharded store would have. It records each change when it commits,
 * and ignores which shard owns a key. Every shard's records and every response must agree with it.
 */
import { inspect, isDeepStrictEqual } from "node:util";
import {
  type Command,
  type CommandResult,
  type EventPosition,
  hasKey,
  type Interval,
  type KvRecord,
  keyInterval,
  type Revision,
  type StoredEvent,
  toBound,
  toInterval,
  toRevision,
} from "../../../node/src/kv/index.ts";
import type { ScanRequest, ScanResult } from "../../../node/src/replica/index.ts";
import { ReferenceState, type Version } from "../../../node/testing/mvcc/reference-state.ts";
import { sameRecord } from "../checks/model.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";

export const PROPERTIES = {
  oneOwner: "at most one owner serves a key",
  nothingLost: "no acknowledged write is lost",
  forward: "a key's revision never goes back",
  closed: "a revision that could be read never changes",
  once: "a request takes effect once",
  watch: "a watch sees each change once",
  past: "a read in the past is right",
  ends: "a move can always end",
  unique: "no two shards use one revision",
  linearizable: "requests are linearizable",
  intact: "an intact disk never looks corrupt",
  leaseHolds: "a key lives as long as its lease",
  leaseEnds: "a key ends with its lease",
} as const;

/** The test's key directories. The first and the last are outside the declared prefix `p/`. */
export const DIRECTORIES: readonly string[] = ["d/", "p/a1/", "p/a2/", "p/b1/", "p/b2/", "z/"];
export const KEYS: readonly string[] = DIRECTORIES.flatMap((one) =>
  [0, 1, 2, 3].map((at) => one + at),
);
/** Each value and each idempotency key starts with a unique ID of this length. */
export const ID_BYTES = 16;

type Page = Extract<ScanResult, { readonly type: "page" }>;

interface Change {
  readonly key: string;
  readonly revision: Revision;
  readonly record: KvRecord | undefined;
}

/** Returns the ID of the client request behind a command, or null for other commands. */
export function requestIdOf(command: Command): string | null {
  if (command.type === "idempotent") return toBound(command.mark.id);
  return command.type === "put" ? toBound(command.value.subarray(0, ID_BYTES)) : null;
}

function keysIn(interval: Interval): readonly string[] {
  return KEYS.filter((key) => hasKey(interval, key));
}

function describePage({ rows, groups, more, count }: Page): string {
  const records = rows.map(({ key, record }) => `${toBound(key)}@${record.modRevision}`);
  return `[${[...records, ...groups.map(toBound)]}], more: ${more}, count: ${count}`;
}

export class Oracle {
  /** The highest compaction revision of any shard. */
  compactRevision = 0;
  /** The live leases: their grant is committed, and their end isn't. */
  readonly leases: Set<bigint> = new Set();
  /** Requests whose idempotency record has expired, because a clock has jumped. */
  readonly expired: Set<string> = new Set();
  readonly #state = new ReferenceState();
  readonly #changes: Change[] = [];
  /** For each key, the highest revision it was read at. No later write may go at or below it. */
  readonly #closed = new Map<string, number>();
  readonly #writers = new Map<number, number>();
  /** Each request's result, or null if its client was told that it had no effect. */
  readonly #results = new Map<string, CommandResult | null>();

  versions(key: string): readonly Version[] {
    return this.#state.versions.get(key) ?? [];
  }

  current(key: string): KvRecord | undefined {
    return this.#state.versions.get(key)?.at(-1)?.record;
  }

  /** Returns the revision of a key range's last change. A read that starts now must include it. */
  latest(interval: Interval): number {
    const { versions } = this.#state;
    return Math.max(0, ...keysIn(interval).map((key) => versions.get(key)?.at(-1)?.revision ?? 0));
  }

  close(interval: Interval, revision: number): void {
    for (const key of keysIn(interval)) {
      this.#closed.set(key, Math.max(revision, this.#closed.get(key) ?? 0));
    }
  }

  changed(shard: number, change: Change): void {
    const { key, revision } = change;
    const what = (): string => `shard ${shard} changes ${key} at ${revision}`;
    assertProperty(revision > this.latest(keyInterval(key)), PROPERTIES.forward, what);
    assertProperty(revision > (this.#closed.get(key) ?? 0), PROPERTIES.closed, what);
    assertProperty((this.#writers.get(revision) ?? shard) === shard, PROPERTIES.unique, what);
    this.#writers.set(revision, shard);
    this.#changes.push(change);
    const { versions } = this.#state;
    versions.set(key, [...(versions.get(key) ?? []), change]);
  }

  /** Records a write's result, and checks that it has only one. Null means it had no effect. */
  decided(id: string, result: CommandResult | null): void {
    assertProperty(!this.#results.has(id) || this.expired.has(id), PROPERTIES.once, () => {
      return `${id}: ${inspect(this.#results.get(id))}, and then ${inspect(result)}`;
    });
    this.#results.set(id, result);
  }

  checkResult(id: string, result: CommandResult): void {
    const expected = this.#results.get(id);
    const isRight = isDeepStrictEqual(result, expected) || this.expired.has(id);
    assertProperty(isRight, PROPERTIES.linearizable, () => {
      return `${id} got ${inspect(result)}, not ${inspect(expected)}`;
    });
  }

  /** Checks a get's result. @param floor the oldest revision that the get may have seen */
  checkGet(key: string, floor: number, found: KvRecord | undefined): void {
    const versions = [{ revision: 0, record: undefined }, ...(this.#state.versions.get(key) ?? [])];
    const isRight = versions.some((one) => one.revision >= floor && sameRecord(one.record, found));
    assertProperty(isRight, PROPERTIES.linearizable, () => {
      return `${key} is ${found?.modRevision}, although it changed at ${floor}`;
    });
  }

  checkGetAt(key: string, revision: number, found: KvRecord | undefined): void {
    const expected = this.#state.recordAt(key, toRevision(revision));
    assertProperty(sameRecord(found, expected), PROPERTIES.past, () => {
      return `${key} at ${revision} is ${found?.modRevision}, not ${expected?.modRevision}`;
    });
    this.close(keyInterval(key), revision);
  }

  checkPage(request: ScanRequest, page: Page): void {
    const revision = request.revision ?? page.revision;
    const interval = toInterval(request);
    const expected = this.#state.page(request, revision);
    const isRight =
      describePage(page) === describePage(expected) &&
      page.rows.every(({ record }, at) => sameRecord(record, expected.rows[at]?.record));
    assertProperty(isRight, PROPERTIES.past, () => {
      const pages = [page, expected].map(describePage).join(", not ");
      return `${inspect(interval)} at ${revision}: ${pages}`;
    });
    // Marks the whole range as read only if the page covers all of it and isn't grouped.
    if (!page.more && page.groups.length === 0) this.close(interval, revision);
  }

  /** Asserts that a read at an existing revision failed only because that was compacted. */
  checkFailure(revision: number, code: string): void {
    const isRight = code === "REVISION_COMPACTED" && revision < this.compactRevision;
    assertProperty(isRight, PROPERTIES.past, () => {
      return `${code} at ${revision}, with a compaction at ${this.compactRevision}`;
    });
  }

  /** Checks a watch. @param events all that it received for the revisions in [from, to) */
  checkEvents(
    interval: Interval,
    [from, to]: readonly [number, number],
    events: readonly (EventPosition & StoredEvent)[],
  ): void {
    const expected = this.#changes
      .filter(({ key, revision }) => from <= revision && revision < to && hasKey(interval, key))
      .sort((one, other) => one.revision - other.revision)
      .map(({ key, revision, record }) => `${record ? "put" : "delete"} ${key}@${revision}`);
    const found = events.map(({ type, key, revision }) => `${type} ${toBound(key)}@${revision}`);
    assertProperty(isDeepStrictEqual(found, expected), PROPERTIES.watch, () => {
      return `${inspect(interval)} from ${from} to ${to}: [${found}], not [${expected}]`;
    });
    this.close(interval, to - 1);
  }
}
