import assert from "node:assert/strict";
import { test } from "node:test";
import { inRounds, medianRound } from "./rounds.ts";
import type { Measured } from "./run-load.ts";
import type { RunningSystem } from "./running-system.ts";

function measured(perSecond: number): Measured {
  return {
    ...{ perSecond, seconds: 1, p50: 1, p99: 1, max: 1, errors: 0, firstError: "" },
    ...{ generatorCpuSeconds: 0, memberCpuMicros: 0, residentBytes: 0 },
  };
}

function byRate({ perSecond }: Measured): number {
  return perSecond;
}

function system(name: "kvcluster" | "etcd"): RunningSystem {
  return {
    target: { system: name, endpoints: ["a", "b", "c"], token: "" },
    etcdEndpoints: [],
    pids: () => [],
    leader: () => Promise.resolve(null),
    kill: () => undefined,
    revive: () => undefined,
    readyUrl: () => "",
    stop: () => Promise.resolve(),
  };
}

test("the median round is the middle one by what is asked for", () => {
  assert.equal(medianRound([measured(3), measured(9), measured(5)], byRate).perSecond, 5);
  assert.throws(() => medianRound([], byRate), /no round/);
});

test("rounds alternate, and neither system always comes first", async () => {
  const order: string[] = [];
  const both = await inRounds(
    { kvcluster: system("kvcluster"), etcd: system("etcd") },
    {
      rounds: 3,
      by: byRate,
      measure: ({ target }) => {
        order.push(target.system);
        return Promise.resolve(measured(order.length));
      },
    },
  );
  assert.deepEqual(order, ["kvcluster", "etcd", "etcd", "kvcluster", "kvcluster", "etcd"]);
  assert.deepEqual([both.kvcluster.perSecond, both.etcd?.perSecond], [4, 3]);
});

test("each round begins at another member, for both alike", async () => {
  const firsts: string[] = [];
  await inRounds(
    { kvcluster: system("kvcluster"), etcd: system("etcd") },
    {
      rounds: 4,
      by: byRate,
      measure: ({ target }) => {
        firsts.push(target.endpoints.join(""));
        return Promise.resolve(measured(1));
      },
    },
  );
  assert.deepEqual(firsts, ["abc", "abc", "bca", "bca", "cab", "cab", "abc", "abc"]);
});

test("without etcd all rounds are ours", async () => {
  let rounds = 0;
  const both = await inRounds(
    { kvcluster: system("kvcluster"), etcd: null },
    { rounds: 2, by: byRate, measure: () => Promise.resolve(measured(++rounds)) },
  );
  assert.deepEqual([both.kvcluster.perSecond, both.etcd, rounds], [1, null, 2]);
});
