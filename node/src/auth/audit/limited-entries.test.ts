import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { clientOf, type Entry, rejected, requestsIn } from "../../../testing/auth/audit-log.ts";
import {
  CLIENT_RATE,
  COUNT_TICK_MS,
  COUNT_TICKS_MAX,
  LimitedEntries,
  NAMED_COUNTS_MAX,
  TOTAL_RATE,
} from "./limited-entries.ts";

function makeLimited(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const state = { hasRoom: true, bytes: 0, entries: [] as Entry[] };
  const limited = new LimitedEntries({
    nowMs: () => 5,
    hasRoom: () => state.hasRoom,
    write: (line) => {
      state.bytes += Buffer.byteLength(line);
      state.entries.push(JSON.parse(line));
    },
  });
  return { limited, state };
}

test("a flooding client's rejected requests are audited as a periodic count, and other clients' still get entries", (t) => {
  const { limited, state } = makeLimited(t);
  let described = 0;
  const about = (): object => {
    described += 1;
    return { keys: Array.from({ length: 16 }, () => "\u0001".repeat(4096)) };
  };
  for (let i = 0; i < 1000; i += 1) limited.add(clientOf("flooder"), { ...rejected, about });
  assert.equal(described, state.entries.length);
  assert.equal(state.entries[0]?.["more"], 15);
  assert.ok(state.bytes < CLIENT_RATE.burstBytes + 2048, `${state.bytes}`);
  limited.add(clientOf("flooder"), { ...rejected, outcome: "LIMIT_REACHED" });
  limited.add(clientOf("quiet"), rejected);
  assert.deepEqual(state.entries.at(-1)?.["keys"], ["a"]);
  t.mock.timers.tick(COUNT_TICK_MS);
  const groups = Object.groupBy(state.entries, ({ subject, outcome }) => `${subject} ${outcome}`);
  assert.deepEqual(
    Object.entries(groups).map(([group, entries = []]) => [group, requestsIn(entries)]),
    [
      ["flooder FORBIDDEN", 1000],
      ["quiet FORBIDDEN", 1],
      ["flooder LIMIT_REACHED", 1],
    ],
  );
});

test("the audit log counts all rejected requests in bounded space, even from very many clients with long names", (t) => {
  const { limited, state } = makeLimited(t);
  const flood = (clients: number): void => {
    for (let i = 0; i < clients; i += 1) limited.add(clientOf(`${"s".repeat(1000)}${i}`), rejected);
  };
  flood(NAMED_COUNTS_MAX + 1000);
  assert.ok(state.bytes < TOTAL_RATE.burstBytes + 1024);
  const detailed = state.entries.length;
  t.mock.timers.tick(COUNT_TICK_MS);
  assert.equal(requestsIn(state.entries), NAMED_COUNTS_MAX + 1000);
  const subjects = new Set(state.entries.slice(detailed).map(({ subject }) => subject));
  assert.equal(subjects.size, NAMED_COUNTS_MAX + 1);
  assert.ok(state.bytes < 600 * state.entries.length);
  // Many summary lines were just written, so the next one must come only after the longest wait.
  const written = state.entries.length;
  flood(1);
  for (let tick = 0; tick < COUNT_TICKS_MAX; tick += 1) {
    assert.equal(state.entries.length, written);
    t.mock.timers.tick(COUNT_TICK_MS);
  }
  assert.equal(state.entries.length, written + 1);
});

test("while the audit log's queue is full, rejected requests are counted, and the counts are logged later", (t) => {
  const { limited, state } = makeLimited(t);
  state.hasRoom = false;
  for (let i = 0; i < 2 * NAMED_COUNTS_MAX; i += 1) {
    limited.add({ identity: null, address: `${i}` }, { ...rejected, action: `${i}` });
  }
  t.mock.timers.tick(COUNT_TICK_MS);
  assert.equal(state.entries.length, 0);
  state.hasRoom = true;
  t.mock.timers.tick(COUNT_TICK_MS);
  assert.equal(requestsIn(state.entries), 2 * NAMED_COUNTS_MAX);
  assert.ok(state.entries.length < 1.2 * NAMED_COUNTS_MAX);
});
