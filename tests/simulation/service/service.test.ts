/** Simulates clients of the real service with the first few seeds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { simulateService } from "./simulation.test-kit.ts";

const OPERATIONS = [
  "get",
  "list",
  "select",
  "stale",
  "past",
  "put",
  "put with a lease",
  "put with a TTL",
  "repeated write",
  "delete",
  "range delete",
  "batch",
  "short transaction on a value",
  "short transaction on a modRevision",
  "long transaction on a value",
  "long transaction on a modRevision",
  "read-only transaction",
  "grant",
  "renewal",
  "renewal batch",
  "revoke",
  "lease get",
  "lease list",
  "lock",
  "unlock",
  "watch",
  "user removal",
];
/** What the seeds of each kind of store must reach together, so that they test enough. */
const REACHED = [
  ...OPERATIONS.map((name) => `completed ${name}`),
  ...["DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN", "QUOTA_EXCEEDED", "LIMIT_REACHED"].map(
    (code) => `calls ended by ${code}`,
  ),
  "calls of the removed user",
  "calls whose client left",
  "committed expireLease",
  "events read at once",
  "events read slowly",
  "keys listed by leases",
  "tasks queued in limiters",
  "fault",
  "runs repeated",
];
const STORES = [
  {
    name: "one cluster",
    isSharded: false,
    reaches: ["fault crash", "fault pause", "fault slowLinks"],
  },
  {
    name: "three shards",
    isSharded: true,
    reaches: ["step handover", "step commit", "step endGuest"],
  },
];

const system = await loadSystem(shippedSource);

/** Any change of the code changes what a seed reaches, so a run takes as many as it needs. */
const SEEDS = { min: 3, max: 40 };

for (const { name, isSharded, reaches } of STORES) {
  test(`the service keeps every guarantee on ${name}, with each kind of call and fault`, async () => {
    const reached = new Coverage();
    const missed = () => [...REACHED, ...reaches].filter((what) => reached.sum(what) === 0);
    for (let seed = 1; seed <= SEEDS.min || missed().length > 0; seed += 1) {
      assert.ok(seed <= SEEDS.max, `no seed has reached: ${missed().join(", ")}`);
      const outcome = await simulateService(system, seed, { isSharded });
      assert.ok(outcome.violation === null, describeFailure(outcome));
      reached.add(outcome.coverage);
    }
  });
}
