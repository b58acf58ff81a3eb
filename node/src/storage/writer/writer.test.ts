// Tests which storage requests run during a sync, and which must wait for it.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  append,
  apply,
  hashAfter,
  newDisk,
  openOn,
  putEntries,
  putEntry,
  type TestStorage,
} from "../../../testing/storage/storage.ts";
import { type Entry, toLogIndex, toTerm } from "../../raft/index.ts";

/** Sends all requests at once, and records the order of the responses. */
function orderOf(
  test: TestStorage,
  requests: readonly ({ readonly append: readonly Entry[] } | { readonly apply: number })[],
): readonly string[] {
  const order: string[] = [];
  for (const request of requests) {
    if ("append" in request) {
      const entries = request.append;
      const hardState = { currentTerm: toTerm(2), votedFor: null };
      test.storage.append({ hardState, entries }, () =>
        order.push(`durable ${entries.at(-1)?.index}`),
      );
    } else {
      test.storage.apply(toLogIndex(request.apply), ({ summary }) => {
        order.push(`applied ${summary.appliedIndex}`);
      });
    }
  }
  test.runtime.run();
  return order;
}

function started(): { readonly test: TestStorage; readonly history: readonly Entry[] } {
  const test = openOn(newDisk(1));
  const history = [putEntry(1), ...putEntries(2, 9)];
  append(test, history.slice(1), 2);
  apply(test, 3);
  return { test, history };
}

describe("the order in which the storage writer appends and applies log entries", () => {
  it("durable entries are applied while the next group commit is being synced", () => {
    const { test } = started();
    const order = orderOf(test, [
      { append: putEntries(10, 12, { term: 2 }) },
      { apply: 6 },
      { append: putEntries(13, 14, { term: 2 }) },
      { apply: 9 },
    ]);
    assert.deepEqual(order, ["applied 6", "applied 9", "durable 12", "durable 14"]);
  });

  it("the writer thread applies no entry before it's durable on this node", () => {
    const { test } = started();
    const order = orderOf(test, [
      { append: putEntries(10, 12, { term: 2 }) },
      { apply: 6 },
      { apply: 11 },
      { append: putEntries(13, 14, { term: 2 }) },
      { apply: 14 },
    ]);
    // The last two requests are applied as one batch, so both report its last index.
    assert.deepEqual(order, ["applied 6", "durable 12", "durable 14", "applied 14", "applied 14"]);
  });

  it("a log entry that a queued append is about to overwrite is never applied", () => {
    const { test, history } = started();
    const fresh = putEntries(8, 9, { term: 2, valueBytes: 5 });
    const order = orderOf(test, [{ append: fresh }, { apply: 7 }, { apply: 9 }]);
    assert.deepEqual(order, ["applied 7", "durable 9", "applied 9"]);
    const expected = hashAfter([...history.slice(0, 7), ...fresh], 9);
    assert.equal(apply(test, 9)?.summary.hash, expected);
  });

  it("an append that overwrites entries that are still queued for writing is recovered correctly after a crash", () => {
    const disk = newDisk(2);
    const test = openOn(disk);
    const fresh = putEntries(3, 4, { term: 2 });
    orderOf(test, [
      { append: putEntries(2, 6) },
      { append: fresh },
      { append: putEntries(5, 5, { term: 2 }) },
      { apply: 5 },
    ]);
    test.kill();
    disk.crash();
    const again = openOn(disk);
    assert.equal(again.recovered.restore.lastIndex, 5);
    const history = [putEntry(1), putEntry(2), ...fresh, putEntry(5, { term: 2 })];
    assert.equal(apply(again, 5)?.summary.hash, hashAfter(history, 5));
  });
});
