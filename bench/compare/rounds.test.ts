import assert from "node:assert/strict";
import { test } from "node:test";
import { inRounds, medianRound } from "./rounds.ts";
import type { RunningSystem } from "./running-system.ts";

function byRate(perSecond: number): number {
  return perSecond;
}

function system(name: "kvcluster" | "etcd"): RunningSystem {
  return {
    target: { system: name, endpoints: [], token: "" },
    etcdEndpoints: [],
    pids: () => [],
    leader: () => Promise.resolve(null),
    kill: () => undefined,
    revive: () => undefined,
    readyUrl: () => "",
    stop: () => Promise.resolve(),
  };
}

test("a benchmark reports the round with the median rate", () => {
  assert.equal(medianRound([3, 9, 5], byRate), 5);
  assert.throws(() => medianRound([], byRate), /no round/);
});

test("KVCluster and etcd take turns at running first in a benchmark round", async () => {
  const order: string[] = [];
  const both = await inRounds(
    { kvcluster: system("kvcluster"), etcd: system("etcd") },
    {
      rounds: 3,
      by: byRate,
      measure: ({ target }) => {
        order.push(target.system);
        return Promise.resolve(order.length);
      },
    },
  );
  assert.deepEqual(order, ["kvcluster", "etcd", "etcd", "kvcluster", "kvcluster", "etcd"]);
  assert.deepEqual([both.kvcluster, both.etcd], [4, 3]);
});

test("without etcd, a benchmark runs its rounds on KVCluster alone", async () => {
  let rounds = 0;
  const both = await inRounds(
    { kvcluster: system("kvcluster"), etcd: null },
    { rounds: 2, by: byRate, measure: () => Promise.resolve(++rounds) },
  );
  assert.deepEqual([both.kvcluster, both.etcd, rounds], [1, null, 2]);
});
