import assert from "node:assert/strict";
import { test } from "node:test";
import { testMember } from "../../testing/raft/test-cluster.ts";
import { at, inTerm } from "../../testing/raft/test-entries.ts";
import { statusWith } from "../../testing/replica/replica.ts";
import { toNodeId } from "../raft/index.ts";
import { describeUnpreferred, LeaderPlacement } from "./leader-placement.ts";

/** Node 1 leads a busy store. Node 3 is in the most preferred zone, and node 2 in the next. */
function start() {
  const placement = new LeaderPlacement();
  const member = (id: number, zone: string) => ({
    ...testMember(id),
    ...{ zone, preferredZones: ["c", "b"], isFit: true, recentActive: true, lag: 50 },
  });
  const members = [member(1, "a"), member(2, "b"), member(3, "c")] as const;
  let now = 0;
  const choose = () => {
    now += 1;
    const commitIndex = at(1000 + 100 * now);
    const progress = members.slice(1).map((one) => {
      const matchIndex = at(commitIndex - one.lag);
      return { ...one, matchIndex, nextIndex: matchIndex, state: "replicate" } as const;
    });
    const status = {
      id: toNodeId(1),
      term: inTerm(1),
      commitIndex,
      progress,
      configuration: { members },
    };
    return placement.choose({ nowMs: 1000 * now, status, placementOf: (id) => members[id - 1] });
  };
  const run = (seconds: number): string => {
    for (let second = 0; second < seconds; second += 1) {
      const target = choose();
      if (target !== null) return `node ${target} after ${second} s`;
    }
    return "stays";
  };
  return { members, run };
}

test("a leader hands over to the most preferred zone, and waits longer each time", () => {
  const { run } = start();
  assert.deepEqual(
    [run(999), run(999), run(999)],
    [30, 59, 119].map((seconds) => `node 3 after ${seconds} s`),
  );
});

test("a leader stays if no zone is more preferred than its own", () => {
  const { members, run } = start();
  members[0].zone = "c";
  assert.equal(run(999), "stays");
});

test("a member that is unfit, silent, behind, a learner or of other preferences isn't chosen", () => {
  const changes = [
    { isFit: false },
    { recentActive: false },
    { lag: 500 },
    { role: "learner" },
    { preferredZones: ["c"] },
  ];
  for (const change of changes) {
    const { members, run } = start();
    Object.assign(members[2], change);
    assert.match(run(999), /^node 2/);
  }
});

test("a leader stays while a rolling update restarts the other members", () => {
  const { members, run } = start();
  for (const member of [members[2], members[1]]) {
    assert.equal(run(20), "stays");
    member.isFit = false;
    assert.equal(run(200), "stays");
    member.isFit = true;
  }
  assert.equal(run(999), "node 3 after 30 s");
});

test("another member that keeps failing only delays the transfer", () => {
  const { members, run } = start();
  const outcomes = Array.from({ length: 31 }, (_, at) => {
    members[1].isFit = at % 2 === 0;
    return run(10);
  });
  assert.deepEqual(outcomes.slice(-2), ["stays", "node 3 after 0 s"]);
});

test("a list of zones without any member is reported", () => {
  const { members } = start();
  const status = { ...statusWith(), id: toNodeId(1), configuration: { members } };
  const describe = () =>
    describeUnpreferred({ nowMs: 0, status, placementOf: (id) => members[id - 1] });
  assert.equal(describe(), "");
  members[0].preferredZones = ["x"];
  assert.equal(describe(), "no member is in a preferred zone (x); their zones are: a, b, c");
});
