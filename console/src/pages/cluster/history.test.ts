import assert from "node:assert/strict";
import { test } from "node:test";
import { findClusterProblems } from "@kvcluster/client/health";
import type { LeaderChange, MemberHistory, MetricSeries } from "@kvcluster/protocol";
import { addResponse, alignLines, foldLines, tenuresOf } from "./history.ts";
import { canDrain, canLead, type MemberRow, memberRows, summarize } from "./summary.ts";

const none = { writes: [], transactions: [], writeMedianMs: [], writeP99Ms: [], memoryBytes: [] };

function series(at: readonly number[], reads: readonly (number | null)[]): MetricSeries {
  return {
    everyMs: 5_000,
    at,
    stats: { ...none, reads, syncP99Ms: reads, diskBytes: [] },
  };
}

function member(name: string, given: Partial<MemberHistory> = {}): MemberHistory {
  return {
    name,
    version: "1.0.0",
    phase: "serving",
    keys: 1,
    appliedIndex: 10,
    stateBytes: 0,
    volume: null,
    series: series([], []),
    leaders: [],
    ...given,
  };
}

test("a new response extends the metric history, and the oldest samples are dropped", () => {
  const first = { members: [member("b", { series: series([5_000, 10_000], [1, 2]) })], silent: [] };
  const known = addResponse(new Map(), first, 0);
  const next = {
    members: [member("a"), member("b", { series: series([15_000], [3]) })],
    silent: [],
  };
  const joined = addResponse(known, next, 5_000);
  assert.deepEqual([...joined.keys()], ["a", "b"]);
  assert.deepEqual(joined.get("b")?.series.at, [10_000, 15_000]);
  assert.deepEqual(joined.get("b")?.series.stats.reads, [2, 3]);
  const again = {
    members: [member("b", { series: series([10_000, 15_000], [2, 3]) })],
    silent: [],
  };
  const { at, stats } = addResponse(joined, again, 5_000).get("b")?.series ?? series([], []);
  assert.deepEqual(
    [at, stats.reads],
    [
      [10_000, 15_000],
      [2, 3],
    ],
    "each span counts once",
  );
});

test("metrics of members are added up even if their samples have different timestamps", () => {
  const lines = alignLines([series([5_100, 10_100], [1, 2]), series([7_000], [10])], "reads");
  assert.deepEqual(
    foldLines(lines, (a, b) => a + b),
    { at: [5, 10], lines: [[11, 2]] },
  );
});

test("a leadership period begins when the first member sees the leader, and ends when no leader is known", () => {
  const change = (at: number, term: number, leader: string | null): LeaderChange => ({
    at,
    term,
    leader,
  });
  const a = member("a", { leaders: [change(3, 1, "a"), change(20, 2, "b")] });
  const b = member("b", { leaders: [change(2, 1, "a"), change(15, 2, null), change(18, 2, "b")] });
  assert.deepEqual(tenuresOf([a, b], 30), [
    { term: 1, leader: "a", fromMs: 2, toMs: 15 },
    { term: 2, leader: "b", fromMs: 18, toMs: 30 },
  ]);
});

const members = ["a", "b", "c"].map((name, i) => ({
  id: i + 1,
  incarnation: "",
  name,
  role: "voter" as const,
  peerAddress: "",
  clientAddress: "",
}));
const node = { id: 1, name: "a", role: "leader", term: 1, appliedIndex: 10, revision: 9 } as const;
const status = {
  clusterId: "",
  node: { ...node, commitIndex: 10, lastTerm: 1, lastIndex: 10 },
  leader: { id: 1, name: "a" },
  members,
};

function summaryWithout(
  away: readonly string[],
  leader: typeof status.leader | null = status.leader,
  why = "rejected",
) {
  const silent = away.map((name) => ({ name, why }));
  const history = { members: members.map(({ name }) => member(name)), silent };
  const observed = { status: { ...status, leader }, history };
  const moment = { nowMs: 60_000, respondedMs: 60_000, error: null };
  const tenures = [{ term: 1, leader: "a", fromMs: 0, toMs: 60_000 }];
  const summary = summarize(observed.status, memberRows(observed), { tenures, moment });
  return { problems: findClusterProblems(observed), ...summary };
}

test("the cluster page's headline states the health, and each problem states its impact", () => {
  assert.equal(summaryWithout([]).sentence, "Healthy. 3 of 3 members, a has led for 1 min");
  const one = summaryWithout(["c"]);
  assert.equal(one.sentence, "Reads and writes work, but c is unreachable");
  assert.match(one.problems[1]?.impact ?? "", /one more failure stops all writes/);
  const lost = summaryWithout(["b", "c"], null);
  assert.equal(lost.tone, "bad");
  assert.match(lost.sentence, /^No leader, so no writes: the quorum is lost/);
  assert.match(summaryWithout([], null).sentence, /an election is in progress/);
  const erring = summaryWithout(["b", "c"], status.leader, "it responded with status 429");
  assert.deepEqual([erring.tone, erring.problems], ["ok", []], "they did respond");
});

function rowsIn(...phases: readonly string[]): readonly MemberRow[] {
  const histories = members.map(({ name }, i) => member(name, { phase: phases[i] ?? "" }));
  return memberRows({ status, history: { members: histories, silent: [] } });
}

test("a member can be drained only while another member can serve requests", () => {
  const drainable = (...phases: readonly string[]): readonly string[] => {
    const rows = rowsIn(...phases);
    return rows.filter((row) => canDrain(row, rows)).map(({ name }) => name);
  };
  assert.deepEqual(drainable("serving", "serving", "serving"), ["a", "b", "c"]);
  assert.deepEqual(drainable("draining", "serving", "serving"), ["b", "c"]);
  assert.deepEqual(drainable("draining", "draining", "serving"), []);
});

test("leadership can be transferred only to a member that serves requests", () => {
  const able = (...phases: readonly string[]) => rowsIn(...phases).map(canLead);
  assert.deepEqual(able("serving", "serving", "draining"), [false, true, true]);
  assert.deepEqual(able("serving", "corrupt", "starting"), [false, false, false]);
});
