/**
 * The reference history that an unsharded store would have. It records each change when it commits,
 * and ignores which shard owns a key. Every shard's records and every response must agree with it.
 * Together, the checks amount to strict serializability in the order of the revisions.
 */
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import {
  type Command,
  type CommandResult,
  type EventPosition,
  hasKey,
  type Interval,
  type KvRecord,
  keyInterval,
  type Part,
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
import { type Change, SerialHistory } from "./serial-history.test-kit.ts";

export const PROPERTIES = {
  oneOwner: "at most one owner serves a key",
  nothingLost: "no acknowledged write is lost",
  forward: "a key's revision never goes back",
  closed: "a revision that could be read never changes",
  once: "a request takes effect once",
  watch: "a watch sees each change once",
  past: "a read in the past is right",
  progress: "progress",
  ends: "a move can always end",
  order: "a write's revision is unique, and above all before its start",
  header: "a response's revision covers all writes before its start",
  unlocks: "every prepared part and every decision ends",
  linearizable: "requests are linearizable",
  intact: "an intact disk never looks corrupt",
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

/** A command with ranges may have no value, so its `bytesMax` is this number plus its ID. */
export const BYTES_MAX_BASE: number = 2 ** 24;

interface Event extends Change {
  readonly revision: Revision;
  readonly sub: number;
}

export function toId(number: number): string {
  return `${number}`.padStart(ID_BYTES, "0");
}

/** Returns the ID of the client request behind a command, or null for other commands. */
export function requestIdOf(command: Command): string | null {
  if (command.type === "idempotent") return toBound(command.mark.id);
  if ("bytesMax" in command) return toId(command.bytesMax - BYTES_MAX_BASE);
  const operations = command.type === "batch" ? command.operations : [command];
  for (const one of operations)
    if (one.type === "put") return toBound(one.value.subarray(0, ID_BYTES));
  return null;
}

/** Returns the ID of the request that a part belongs to, or null if only another part tells it. */
function requestIdOfPart({ bytesMax, writes }: Part): string | null {
  const put = writes.map(({ write }) => write).find((write) => write.type === "put");
  if (put !== undefined) return toBound(put.value.subarray(0, ID_BYTES));
  return bytesMax < 2 * BYTES_MAX_BASE ? toId(bytesMax - BYTES_MAX_BASE) : null;
}

function changesKeys(result: CommandResult): boolean {
  if (result.type === "deleted") return result.count > 0;
  if (result.type === "batch") return result.puts + result.deletes > 0;
  return result.type === "transaction" ? result.changes > 0 : result.type === "put";
}

function keysIn(interval: Interval): readonly string[] {
  return KEYS.filter((key) => hasKey(interval, key));
}

function describePage({ rows, groups, more, count }: Page): string {
  const records = rows.map(({ key, record }) => `${toBound(key)}@${record.modRevision}`);
  return `[${[...records, ...groups.map(toBound)]}], more: ${more}, count: ${count}`;
}

export class Oracle {
  /** The highest revision that any shard has committed. No response so far had a higher one. */
  revision = 1;
  /** The request behind each attempt to write to several shards. */
  readonly #attempts: Map<number, string> = new Map();
  /** The highest compaction revision of any shard. */
  compactRevision = 0;
  /** The live leases: their grant is committed, and their end isn't. */
  readonly leases: Set<bigint> = new Set();
  /** Requests whose idempotency record has expired, because a clock has jumped. */
  readonly expired: Set<string> = new Set();
  readonly #state = new ReferenceState();
  readonly #changes: Event[] = [];
  readonly #history = new SerialHistory();
  /** Each write, and the store's revision when it was first sent. */
  readonly #requests = new Map<string, { readonly command: Command; readonly floor: number }>();
  /** The lease that has ended at each such revision, oldest first. */
  readonly #leaseEnds = new Map<Revision, bigint>();
  /** The deletions that `handOver` has recorded, and that their shard has yet to apply. */
  readonly #anticipated = new Set<string>();
  /** For each key, the highest revision it was read at. No later write may go at or below it. */
  readonly #closed = new Map<string, number>();
  readonly #usedRevisions = new Set<number>();
  /** Each request's result, or null if its client was told that it had no effect. */
  readonly #results = new Map<string, CommandResult | null>();

  versions(key: string): readonly Version[] {
    return this.#state.versions.get(key) ?? [];
  }

  current(key: string): KvRecord | undefined {
    return this.#state.versions.get(key)?.at(-1)?.record;
  }

  /** Returns the revision of a key range's last change. */
  latest(interval: Interval): number {
    const { versions } = this.#state;
    return Math.max(0, ...keysIn(interval).map((key) => versions.get(key)?.at(-1)?.revision ?? 0));
  }

  close(interval: Interval, revision: number): void {
    for (const key of keysIn(interval)) {
      this.#closed.set(key, Math.max(revision, this.#closed.get(key) ?? 0));
    }
  }

  changed(shard: number, change: Event): void {
    const { key, revision } = change;
    if (this.#anticipated.delete(`${key}@${revision}`)) return;
    const what = (): string => `shard ${shard} changes ${key} at ${revision}`;
    assertProperty(revision > this.latest(keyInterval(key)), PROPERTIES.forward, what);
    assertProperty(revision > (this.#closed.get(key) ?? 0), PROPERTIES.closed, what);
    this.#changes.push(change);
    const { versions } = this.#state;
    versions.set(key, [...(versions.get(key) ?? []), change]);
  }

  /**
   * Called when a shard adopts a range. The source may lag behind, so this records the deletions
   * that it must still make for the leases that ended while the range was frozen.
   */
  handOver(source: number, range: Interval, until: number): void {
    for (const key of keysIn(range)) {
      const { lease, modRevision = until } = this.current(key) ?? {};
      const [revision] =
        [...this.#leaseEnds].find(([at, one]) => one === lease && modRevision < at) ?? [];
      if (revision === undefined || revision > until) continue;
      this.changed(source, { key, revision, sub: 0, record: undefined });
      this.#anticipated.add(`${key}@${revision}`);
    }
  }

  granted(lease: bigint, revision: Revision): void {
    const command = { type: "grantLease", lease, ttlMs: 0, owner: "", leasesMax: 2 ** 20 } as const;
    this.leases.add(lease);
    this.#history.writes.push({ command, revision, takesRevision: false, result: null });
  }

  ended(lease: bigint, revision: Revision, takesRevision: boolean): void {
    const command = { type: "revokeLease", lease } as const;
    this.leases.delete(lease);
    if (takesRevision) this.#leaseEnds.set(revision, lease);
    this.#history.writes.push({ command, revision, takesRevision, result: null });
  }

  /** Records a write before its first attempt. */
  started(id: string, command: Command): void {
    this.#requests.set(id, { command, floor: this.revision });
  }

  /** Returns the ID of the request that a command would decide, or null. */
  requestDecidedBy(command: Command): string | null {
    if (command.type !== "shard" || !("part" in command.step)) return requestIdOf(command);
    const attempts = this.#attempts;
    const { type, id, part } = command.step;
    const requestId = attempts.get(id) ?? requestIdOfPart(part);
    if (requestId !== null) attempts.set(id, requestId);
    return type === "commit" ? requestId : null;
  }

  isDecided(id: string): boolean {
    return this.#results.has(id);
  }

  /** Records a write's result, and checks that it has only one. Null means it had no effect. */
  decided(id: string, result: CommandResult | null): void {
    assertProperty(!this.#results.has(id) || this.expired.has(id), PROPERTIES.once, () => {
      return `${id}: ${inspect(this.#results.get(id))}, and then ${inspect(result)}`;
    });
    this.#results.set(id, result);
    if (result === null) return;
    const { command, floor } = this.#requests.get(id) ?? assert.fail(`no client has sent ${id}`);
    const { revision } = result;
    if (changesKeys(result)) {
      const isNew = revision > floor && !this.#usedRevisions.has(revision);
      assertProperty(isNew, PROPERTIES.order, () => `${id} began at ${floor}, and got ${revision}`);
      this.#usedRevisions.add(revision);
      this.#history.writes.push({ command, revision, takesRevision: true, result });
    } else if (result.type === "failed" && result.code !== "CONDITION_FAILED") {
      // Such an error tells the client no revision.
      this.#history.observations.push({ command, result, from: floor, to: this.revision });
    } else {
      this.checkHeader(floor, revision);
      this.#history.observations.push({ command, result, from: revision, to: revision });
    }
  }

  checkResult(id: string, result: CommandResult): void {
    const expected = this.#results.get(id);
    const isRight = isDeepStrictEqual(result, expected) || this.expired.has(id);
    assertProperty(isRight, PROPERTIES.linearizable, () => {
      return `${id} got ${inspect(result)}, not ${inspect(expected)}`;
    });
  }

  /**
   * Checks a response's revision.
   * @param floor the store's revision when the request began
   */
  checkHeader(floor: number, revision: number): void {
    assertProperty(floor <= revision && revision <= this.revision, PROPERTIES.header, () => {
      return `a request between ${floor} and ${this.revision} got ${revision}`;
    });
  }

  /** Checks all writes. Call it once every shard has applied its decisions. */
  checkHistory(): void {
    this.#history.check(this.#inOrder(this.#changes));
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

  /**
   * Checks a watch.
   * @param events all that it received for the revisions in [from, to)
   */
  checkEvents(
    interval: Interval,
    [from, to]: readonly [number, number],
    events: readonly (EventPosition & StoredEvent)[],
  ): void {
    const changes = this.#changes.filter(
      ({ key, revision }) => from <= revision && revision < to && hasKey(interval, key),
    );
    const expected = this.#inOrder(changes).map(
      ({ key, revision, record }) => `${record ? "put" : "delete"} ${key}@${revision}`,
    );
    const found = events.map(({ type, key, revision }) => `${type} ${toBound(key)}@${revision}`);
    assertProperty(isDeepStrictEqual(found, expected), PROPERTIES.watch, () => {
      return `${inspect(interval)} from ${from} to ${to}: [${found}], not [${expected}]`;
    });
    this.close(interval, to - 1);
  }

  #inOrder(changes: readonly Event[]): readonly Event[] {
    return changes.toSorted((one, other) => {
      if (one.revision !== other.revision) return one.revision - other.revision;
      if (!this.#leaseEnds.has(one.revision)) return one.sub - other.sub;
      return one.key < other.key ? -1 : 1;
    });
  }
}
