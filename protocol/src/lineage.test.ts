import assert from "node:assert/strict";
import { test } from "node:test";
import { seed } from "../../tests/budget.test-kit.ts";
import { seededRandom } from "../../tests/seeded-random.test-kit.ts";
import type { Epoch, Lineage } from "./cluster.ts";
import { containsLineage, findFork } from "./lineage.ts";

const random = seededRandom(seed);
const below = (limit: number): number => Math.floor(random() * limit);
let elections = 0;

/** A log, as the epoch of each entry. */
type Log = readonly Epoch[];

/** Continues a log as after a restart: with an election, and then random entries and elections. */
function continued(start: Log): Log {
  const log = [...start];
  for (let leaders = 1 + below(3); leaders > 0; leaders -= 1) {
    elections += 1;
    const term = (log.at(-1)?.term ?? 0) + 1 + below(2);
    const epoch = { term, id: elections, firstIndex: log.length + 1, startedAtMs: elections };
    log.push(...Array<Epoch>(1 + below(4)).fill(epoch));
  }
  return log;
}

function prefixOf(log: Log): Log {
  return log.slice(0, below(log.length + 1));
}

function lineageOf(log: Log, forgottenEpochs = 0): Lineage {
  const epochs = [...new Set(log)].slice(forgottenEpochs);
  return { index: log.length, term: log.at(-1)?.term ?? 0, epochs };
}

function startsWith(whole: Log, part: Log): boolean {
  return part.every((epoch, at) => whole[at] === epoch);
}

function* pairs(): Iterable<{ readonly original: Log; readonly reverted: Log }> {
  for (let count = 0; count < 5000; count += 1) {
    const original = continued(continued([]));
    yield { original: prefixOf(original), reverted: prefixOf(continued(prefixOf(original))) };
  }
}

test("two logs fork exactly if neither starts with the other, and both blame the reverted one", () => {
  for (const { original, reverted } of pairs()) {
    const [one, other] = [lineageOf(original), lineageOf(reverted)];
    const isForked = !startsWith(original, reverted) && !startsWith(reverted, original);
    const index = original.findIndex((epoch, at) => reverted[at] !== epoch) + 1;
    assert.deepEqual(findFork(one, other), isForked ? { index, rolledBack: "second" } : null);
    assert.deepEqual(findFork(other, one), isForked ? { index, rolledBack: "first" } : null);
    assert.equal(containsLineage(one, other), startsWith(original, reverted));
  }
});

test("lineages without their oldest epochs prove nothing false, and agree on whom they blame", () => {
  for (const { original, reverted } of pairs()) {
    const [one, other] = [lineageOf(original, below(4)), lineageOf(reverted, below(4))];
    if (containsLineage(one, other)) assert.ok(startsWith(original, reverted));
    const fork = findFork(one, other);
    if (fork === null) continue;
    assert.ok(!startsWith(original, reverted) && !startsWith(reverted, original));
    if (one.epochs.length * other.epochs.length === 0) assert.equal(fork.rolledBack, "unknown");
    else assert.notEqual(findFork(other, one)?.rolledBack, fork.rolledBack);
  }
});

test("a reverted log that lacks the record of its older epochs is still the one to blame", () => {
  const snapshot = continued([]);
  const original = [...snapshot, ...snapshot.slice(-1)];
  const reverted = lineageOf(continued(snapshot), new Set(snapshot).size);
  const fork = { index: original.length, rolledBack: "second" };
  assert.deepEqual(findFork(lineageOf(original), reverted), fork);
});

test("a log that was reverted to before the original's oldest known epoch is the one to blame", () => {
  const snapshot = continued([]);
  const forgotten = continued(snapshot);
  const original = lineageOf(continued(forgotten), new Set(forgotten).size);
  const reverted = { ...lineageOf(continued(snapshot).slice(0, snapshot.length + 1)), index: 99 };
  const fork = { index: snapshot.length + 1, rolledBack: "second" };
  assert.deepEqual(findFork(original, reverted), fork);
});
