import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import { defaultPickerSettings, Picker } from "./picker.ts";

const A = "http://a:1";
const B = "http://b:1";
const C = "http://c:1";

interface Bench {
  readonly picker: Picker;
  readonly clock: { now: number };
}

function createPicker(urls: readonly string[] = [A, B, C], seed = 1): Bench {
  const clock = { now: 1_000 };
  const random = seededRandom(seed);
  const picker = new Picker(urls, defaultPickerSettings, { nowMs: () => clock.now, random });
  return { picker, clock };
}

function countPicks(bench: Bench, count: number, preferLeader = false): Map<string, number> {
  const counts = new Map<string, number>();
  for (let i = 0; i < count; i += 1) {
    const picked = bench.picker.pick({ preferLeader });
    picked.settle({ type: "abandoned" });
    counts.set(picked.url, (counts.get(picked.url) ?? 0) + 1);
  }
  return counts;
}

test("equal endpoints are chosen about equally often", () => {
  const counts = countPicks(createPicker(), 3_000);
  for (const url of [A, B, C]) {
    const share = counts.get(url) ?? 0;
    assert.ok(share > 800 && share < 1_200, `${url} ${share}`);
  }
});

test("a loaded endpoint never wins against an idle one of the same latency", () => {
  const bench = createPicker([A, B]);
  const held = bench.picker.pick({ preferLeader: false });
  const other = held.url === A ? B : A;
  assert.deepEqual([...countPicks(bench, 100)], [[other, 100]]);
  held.settle({ type: "abandoned" });
});

test("requests in flight spread over all endpoints", () => {
  const { picker } = createPicker();
  const held = Array.from({ length: 90 }, () => picker.pick({ preferLeader: false }));
  for (const view of picker.view()) assert.ok(view.inFlight >= 25, JSON.stringify(view));
  for (const picked of held) picked.settle({ type: "abandoned" });
  assert.ok(picker.view().every((view) => view.inFlight === 0));
});

test("an endpoint whose pending requests get no response receives no more", () => {
  const bench = createPicker([A, B]);
  for (const url of [A, B]) {
    bench.picker
      .pick({ preferLeader: false, avoid: new Set([url]) })
      .settle({ type: "responded", latencyMs: 1 });
  }
  const stuck = bench.picker.pick({ preferLeader: false, avoid: new Set([B]) });
  const busy = Array.from({ length: 3 }, () => {
    return bench.picker.pick({ preferLeader: false, avoid: new Set([A]) });
  });
  assert.equal(bench.picker.pick({ preferLeader: false }).url, A, "shorter queue");
  bench.clock.now += 100;
  busy.pop()?.settle({ type: "responded", latencyMs: 2 });
  assert.deepEqual([...countPicks(bench, 20)], [[B, 20]], "the one that makes progress");
  stuck.settle({ type: "abandoned" });
});

test("a slow response moves traffic away at once, and its effect decays over time", () => {
  const bench = createPicker([A, B]);
  bench.picker.pick({ preferLeader: false, avoid: new Set([B]) }).settle({
    type: "responded",
    latencyMs: 100,
  });
  assert.deepEqual([...countPicks(bench, 50)], [[B, 50]]);
  bench.clock.now += 60_000;
  assert.ok((countPicks(bench, 50).get(A) ?? 0) > 0);
});

test("a write goes to the leader unless the leader is far more loaded than another node", () => {
  const bench = createPicker();
  bench.picker.setLeaders([B]);
  assert.deepEqual([...countPicks(bench, 50, true)], [[B, 50]]);
  const held = Array.from({ length: 200 }, () => bench.picker.pick({ preferLeader: true }));
  const atLeader = held.filter((picked) => picked.url === B).length;
  assert.ok(atLeader > 100, `${atLeader} of 200 at the leader`);
  assert.ok(atLeader < 195, "a long queue at the leader lets the others help");
});

test("reads don't prefer the leader", () => {
  const bench = createPicker();
  bench.picker.setLeaders([B]);
  assert.equal(countPicks(bench, 300).size, 3);
});

test("an unhealthy or already tried leader is not preferred", () => {
  const bench = createPicker();
  bench.picker.setLeaders([B]);
  const avoided = bench.picker.pick({ preferLeader: true, avoid: new Set([B]) });
  assert.notEqual(avoided.url, B);
  bench.picker.report(B, "unready", "no quorum");
  assert.equal(countPicks(bench, 50, true).get(B), undefined);
});

test("a leader that isn't among the endpoints is ignored", () => {
  const bench = createPicker();
  bench.picker.setLeaders(["http://elsewhere:1"]);
  assert.equal(bench.picker.leaderUrl, null);
});

test("a failed endpoint is ejected for longer each time, and returns by itself", () => {
  const bench = createPicker([A, B]);
  const fail = (): void => {
    bench.picker
      .pick({ preferLeader: false, avoid: new Set([B]) })
      .settle({ type: "failed", reason: "rejected" });
  };
  fail();
  assert.equal(countPicks(bench, 50).get(A), undefined);
  bench.clock.now += defaultPickerSettings.ejectionBaseMs;
  assert.ok((countPicks(bench, 50).get(A) ?? 0) > 0);
  fail();
  bench.clock.now += defaultPickerSettings.ejectionBaseMs;
  assert.equal(countPicks(bench, 50).get(A), undefined, "the second ejection is longer");
  for (let i = 0; i < 100; i += 1) fail();
  bench.clock.now += defaultPickerSettings.ejectionMaxMs;
  assert.ok((countPicks(bench, 50).get(A) ?? 0) > 0, "no ejection is longer than the maximum");
});

test("unready endpoints are used only if none is ready, but before unreachable ones", () => {
  const bench = createPicker();
  bench.picker.report(A, "unready", "starting");
  bench.picker.report(B, "unreachable", "rejected");
  assert.deepEqual([...countPicks(bench, 20)], [[C, 20]]);
  bench.picker.report(C, "unreachable", "rejected");
  assert.deepEqual([...countPicks(bench, 20)], [[A, 20]]);
  bench.picker.report(A, "unreachable", "rejected");
  assert.equal(bench.picker.bestHealth(), "unreachable");
  assert.equal(bench.picker.pick({ preferLeader: false }).health, "unreachable");
});

test("a successful health check ends an endpoint's ejection", () => {
  const bench = createPicker([A, B]);
  bench.picker
    .pick({ preferLeader: false, avoid: new Set([B]) })
    .settle({ type: "failed", reason: "reset" });
  assert.equal(bench.picker.countOthers(new Set()), 1);
  bench.picker.report(A, "ready", "");
  assert.equal(bench.picker.countOthers(new Set()), 2);
});

test("when every endpoint was tried, the next attempt may repeat one", () => {
  const { picker } = createPicker([A, B]);
  assert.equal(picker.countOthers(new Set([A, B])), 0);
  assert.ok([A, B].includes(picker.pick({ preferLeader: false, avoid: new Set([A, B]) }).url));
});

test("reporting a picked endpoint's outcome twice is a programming error", () => {
  const picked = createPicker().picker.pick({ preferLeader: false });
  picked.settle({ type: "abandoned" });
  assert.throws(() => picked.settle({ type: "abandoned" }), /settled twice/);
});

test("an endpoint list that is empty, too long or has duplicates is rejected", () => {
  assert.throws(() => createPicker([]), /at least one/);
  assert.throws(() => createPicker([A, A]), /twice/);
  const many = Array.from({ length: 65 }, (_, i) => `http://n${i}:1`);
  assert.throws(() => createPicker(many), /65 endpoints, at most 64/);
});
