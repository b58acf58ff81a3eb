// Compares the storage, with its overlay, to a state machine that applies each entry directly.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong } from "../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import {
  type Draw,
  drawChange,
  drawFrom,
  drawKey,
  drawLease,
} from "../../testing/kv/random-command.ts";
import { MemoryEngine } from "../../testing/mvcc/memory-engine.ts";
import {
  assertSame,
  commandEntry,
  drawScan,
  groupingOf,
  noopEntry,
  put,
} from "../../testing/mvcc/state.ts";
import { SIMULATED_STORAGE, type SimulatedDisk } from "../../testing/storage/simulated-disk.ts";
import {
  append,
  apply,
  bytesOf,
  hashAfter,
  newDisk,
  ORIGIN,
  openOn,
  putEntries,
  putEntry,
  type TestStorage,
} from "../../testing/storage/storage.ts";
import { type Command, type EventPosition, toRevision } from "../kv/index.ts";
import { EngineReader, StateMachine, USAGE_STATS } from "../mvcc/index.ts";
import { type Entry, toLogIndex } from "../raft/index.ts";
import type { Applied, StateReader } from "../replica/index.ts";

const COUNTED_PREFIXES = [Uint8Array.of(0x61), Uint8Array.of(0)];
const HOUR_US = 3600e6;

function appendLater(test: TestStorage, entries: readonly Entry[]): void {
  const hardState = { currentTerm: (entries.at(-1) as Entry).term, votedFor: null };
  test.storage.append({ hardState, entries }, () => {});
}

/** Applies entries, and runs the simulated threads only until their results are there. */
function applyNow(test: TestStorage, index: number): Applied {
  const results: Applied[] = [];
  test.storage.apply(toLogIndex(index), (applied) => results.push(applied));
  while (results[0] === undefined) assert.ok(test.runtime.step(), "the apply never finishes");
  return results[0];
}

/** Returns all events from a position on, or why they can't be read. */
function eventsFrom(reader: StateReader, start: EventPosition, bytesMax: number): unknown {
  const found = [];
  for (let from = start; ; ) {
    const page = reader.events(from, bytesMax);
    if (page.type !== "events") return page.type;
    for (const { type, key, revision, sub, previousRevision } of page.events) {
      found.push({ type, key, revision, sub, previousRevision });
    }
    if (page.next.revision === from.revision && page.next.sub === from.sub) return found;
    from = page.next;
  }
}

/** One seeded run, in which the test plays a leader whose entries are all committed. */
class Run {
  readonly counts = { inOverlay: 0, handedOver: 0, replayedAfterCuts: 0 };
  readonly #draw: Draw;
  readonly #disk: SimulatedDisk;
  readonly #log: Entry[] = [putEntry(1)];
  readonly #engine = new MemoryEngine();
  readonly #state = StateMachine.open(this.#engine);
  readonly #expected = new EngineReader(this.#engine);
  #test: TestStorage;

  constructor(seed: number) {
    this.#draw = drawFrom(seededRandom(seed));
    this.#disk = newDisk(seed);
    this.#state.countUsage(COUNTED_PREFIXES);
    this.#state.apply(this.#log, ORIGIN);
    this.#test = this.#open();
  }

  async play(entries: number): Promise<void> {
    const draw = this.#draw;
    while (this.#log.length < entries) {
      this.#write();
      for (let steps = draw(3) * draw(4); steps > 0; steps -= 1) this.#test.runtime.step();
      this.#read();
      if (draw(2) === 0) await this.#scan();
      if (draw(25) === 0) this.#cutPower();
    }
  }

  /** Opens the storage with disks that are sometimes slow, and brings it up to date. */
  #open(): TestStorage {
    const delayUs = (): number => (this.#draw(10) === 0 ? 50_000 : this.#draw(1000));
    const test = openOn(this.#disk, { workUs: delayUs, syncUs: delayUs });
    const { restore, summary } = test.recovered;
    assert.equal(restore.lastIndex, this.#log.length, "the log lacks an entry that was applied");
    assert.ok(summary.appliedIndex <= restore.lastIndex, "the state is ahead of the log");
    this.counts.replayedAfterCuts += restore.lastIndex - summary.appliedIndex;
    test.meter.countUsage(COUNTED_PREFIXES);
    assertSame(apply(test, this.#log.length)?.summary, this.#state.summary, "after a start");
    return test;
  }

  #cutPower(): void {
    this.#test.kill();
    this.#disk.crash();
    this.#test = this.#open();
  }

  #drawCommand(): Command {
    const draw = this.#draw;
    const { revision } = this.#state.summary;
    if (draw(100) === 0) {
      return { type: "compact", revision: toRevision(Math.max(0, revision - draw(9))) };
    }
    const command = drawChange(draw, revision);
    if (command.type === "grantLease" && draw(4) > 0) return { ...command, leasesMax: 1000 };
    if (command.type !== "idempotent" || draw(4) === 0) return command;
    // Repeat the last idempotency key now and then, while only the overlay knows it.
    const number = seededRandom(Math.floor(this.#log.length / 3));
    const id = Uint8Array.from({ length: 16 }, () => 256 * number());
    return { ...command, mark: { ...command.mark, id } };
  }

  #write(): void {
    const draw = this.#draw;
    const first = this.#log.length + 1;
    const entries = Array.from({ length: draw(3) === 0 ? 1 + draw(4) : 1 }, (_, at) =>
      draw(200) === 0
        ? noopEntry(first + at)
        : commandEntry(first + at, this.#drawCommand(), draw(4) === 0 ? 1 : ORIGIN),
    );
    const last = this.#log.push(...entries);
    appendLater(this.#test, entries);
    const { changes, ...applied } = applyNow(this.#test, last);
    const { summary, proposalResults, leases, divergence } = this.#state.apply(entries, ORIGIN);
    assertSame(applied, { summary, proposalResults, leases, divergence }, `entry ${last}`);
    this.counts[changes === undefined ? "handedOver" : "inOverlay"] += 1;
    if (changes === undefined) return;
    const from = { revision: toRevision(changes.after + 1), sub: 0 };
    const events = changes.list.map(({ type, key, revision, sub, previousRevision }) => {
      return { type, key, revision, sub, previousRevision };
    });
    assertSame(events, eventsFrom(this.#expected, from, 1000), "the changes for watches");
    for (const change of changes.list) {
      const previous = changes.source.previousOf(change);
      const before = this.#expected.getAt(change.key, toRevision(change.revision - 1));
      const isFirst = change.previousRevision < change.revision && before.type !== "failed";
      if (previous === null || !isFirst) continue;
      assertSame(previous, before.type === "found" ? before.record : undefined, "a previous value");
    }
  }

  #drawRevision() {
    return toRevision(Math.max(0, this.#state.summary.revision + 1 - this.#draw(12)));
  }

  #read(): void {
    const draw = this.#draw;
    const [keys, key, lease] = [[drawKey(draw), drawKey(draw)], drawKey(draw), drawLease(draw)];
    const [revision, max] = [this.#drawRevision(), 1 + draw(4)];
    const from = { revision: toRevision(Math.max(1, revision)), sub: draw(4) === 0 ? 1 : 0 };
    const leasedFrom = draw(2) === 0 ? new Uint8Array(0) : key;
    const readAll = (reader: StateReader) => ({
      current: reader.getMany(keys),
      latest: reader.getAt(key, null),
      past: reader.getAt(key, revision),
      events: eventsFrom(reader, from, 20 * max),
      lease: reader.lease(lease),
      leases: reader.leases(lease, max),
      leasedKeys: reader.leasedKeys(lease, leasedFrom, max),
      position: reader.position(),
    });
    const where = `reads after entry ${this.#log.length}`;
    assertSame(readAll(this.#test.storage.reader), readAll(this.#expected), where);
    while (this.#state.usage?.isReading) this.#state.readUsage();
    const stats = this.#state.usage?.stats ?? [];
    const usage = COUNTED_PREFIXES.map((_, at) => ({
      keys: stats[at * USAGE_STATS],
      bytes: stats[at * USAGE_STATS + 1],
    }));
    assertSame(this.#test.meter.usage, usage, `usage after entry ${this.#log.length}`);
  }

  /** Scans a range, while the writer thread goes on and more entries may be applied. */
  async #scan(): Promise<void> {
    const draw = this.#draw;
    const before = this.#state.summary;
    const revision = draw(2) === 0 ? null : this.#drawRevision();
    const isSizeLimited = draw(2) === 0;
    const drawn = { ...drawScan(draw, before.revision), revision };
    const plain = isSizeLimited ? drawn : { ...drawn, bytesMax: 2 ** 20 };
    const request = draw(5) === 0 ? groupingOf(plain, draw(100)) : plain;
    let isDone = false;
    const scanning = this.#test.storage.reader.scan(request).finally(() => {
      isDone = true;
    });
    for (; !isDone; await Promise.resolve()) {
      if (draw(40) === 0) this.#write();
      else this.#test.runtime.step();
    }
    const page = await scanning;
    const { compactRevision } = this.#state.summary;
    if (compactRevision !== before.compactRevision) return;
    if (page.type === "failed") {
      const isFuture = page.code === "REVISION_IN_FUTURE";
      assert.ok(
        revision !== null && (isFuture ? revision > before.revision : revision < compactRevision),
      );
      return;
    }
    assert.ok(revision === null ? page.revision >= before.revision : page.revision === revision);
    // A size limit may end a page early, because it also counts values that have been replaced.
    const items = Math.max(1, page.rows.length + page.groups.length);
    const limit = isSizeLimited && page.more ? Math.min(items, request.limit) : request.limit;
    const expected = await this.#expected.scan({ ...request, limit, revision: page.revision });
    assertSame(page, expected, `a scan after entry ${this.#log.length}`);
  }
}

describe("the overlay of entries that the writer thread hasn't applied yet", () => {
  it("results and reads match a state machine without it, with slow disks and power cuts", async () => {
    const totals = new Map<string, number>();
    for (let seed = 1; seed <= (isLong ? 200 : 4); seed += 1) {
      const run = new Run(seed);
      await run.play(700).catch((cause: unknown) => {
        throw new Error(`seed ${seed}`, { cause });
      });
      for (const [name, count] of Object.entries(run.counts)) {
        totals.set(name, count + (totals.get(name) ?? 0));
      }
    }
    for (const [name, count] of totals) assert.ok(count >= 5, `only ${count} times: ${name}`);
  });

  it("a power cut at any point between a response and its flush leaves a state that the log explains", () => {
    const history = [putEntry(1), ...putEntries(2, 9)];
    const outcomes = new Set<string>();
    for (let steps = 0, isOver = false; !isOver; steps += 1) {
      for (let seed = 1; seed <= 8; seed += 1) {
        const disk = newDisk(100 * steps + seed);
        const test = openOn(disk, { syncUs: () => 100 });
        append(test, history.slice(1, 3));
        apply(test, 3);
        for (const entry of history.slice(3)) {
          appendLater(test, [entry]);
          assert.ok(applyNow(test, entry.index).changes !== undefined);
        }
        for (let step = 0; step < steps; step += 1) isOver = !test.runtime.step();
        test.kill();
        disk.crash();
        const { restore, summary } = openOn(disk).recovered;
        assert.ok(restore.lastIndex === 9 && summary.appliedIndex <= 9);
        assert.equal(summary.hash, hashAfter(history, summary.appliedIndex));
        outcomes.add(summary.appliedIndex === 9 ? "flushed" : "not flushed");
      }
    }
    assert.equal(outcomes.size, 2, [...outcomes].join("; "));
  });

  it("entries from before a restart are applied ahead of those that were appended after it", () => {
    const history = [putEntry(1), ...putEntries(2, 5)];
    const disk = newDisk(1);
    const before = openOn(disk);
    append(before, history.slice(1, 4));
    before.kill();
    disk.crash();
    const test = openOn(disk);
    apply(test, 2);
    append(test, history.slice(4));
    assert.equal(applyNow(test, 5).summary.hash, hashAfter(history, 5));
  });
});

describe("the overlay on a disk that hangs", () => {
  it("an entry isn't applied before the local log has it, even if it's committed", () => {
    const test = openOn(newDisk(1), { syncUs: () => HOUR_US });
    append(test, [putEntry(2)]);
    apply(test, 2);
    const startMs = test.runtime.monotonicMs();
    appendLater(test, [putEntry(3)]);
    applyNow(test, 3);
    assert.ok(test.runtime.monotonicMs() - startMs >= HOUR_US / 1000);
  });

  it("writes and reads continue while the writer thread hangs, until the overlay's memory is full", () => {
    let isHung = false;
    // Only the writer thread can start a log segment, so this test's entries must fit in one.
    const options = { ...SIMULATED_STORAGE, segmentBytes: 2 ** 20 };
    const test = openOn(newDisk(1), { workUs: () => (isHung ? HOUR_US : 100) }, options);
    append(test, [putEntry(2)]);
    apply(test, 2);
    isHung = true;
    const value = "v".repeat(1000);
    let index = 2;
    while (test.runtime.monotonicMs() < HOUR_US / 1000) {
      index += 1;
      const entry = { ...commandEntry(index, put("key", value + index)), term: putEntry(2).term };
      appendLater(test, [entry]);
      applyNow(test, index);
      assertSame(test.storage.reader.getMany([bytesOf("key")])[0]?.value, bytesOf(value + index));
    }
    const share = (index * value.length) / SIMULATED_STORAGE.overlay.bytesMax;
    assert.ok(share > 0.5 && share < 1, `${index} writes were applied`);
  });
});
