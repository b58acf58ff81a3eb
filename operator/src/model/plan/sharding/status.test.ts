import assert from "node:assert/strict";
import { test } from "node:test";
import { defaults } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, NOW, observe } from "../../../../testing/model/scene.ts";
import { ShardedWorld } from "../../../../testing/world/sharded-world.ts";
import { DRY_RUN_CLIENTS_MAX } from "../../api/sharding-schema.ts";
import { formatTime } from "../../time.ts";
import type { Plan } from "../action.ts";
import { DRY_RUN_WINDOW_MS } from "../limits.ts";
import { plan } from "../plan.ts";

/** Plans a sharding dry run. @param subjects for each node, the clients that it would reject */
function dryRun(subjects: string[][], before?: Plan, { now = NOW, prefixes = ["a/"] } = {}): Plan {
  const sharding = { shards: 1, prefixes, balance: true, retainSeconds: 10 };
  const observed = observe({ spec: { sharding }, ...(before && { status: before.status }) });
  const { parent, map } = new ShardedWorld(1);
  parent.store.clusterId = CLUSTER_ID;
  const client = { issuer: "i", requests: 1, partitions: "a/1, a/2", lastSeen: formatTime(now) };
  const nodes = observed.nodes.map((node, at) => {
    const dryRun = (subjects[at] ?? []).map((subject) => ({ ...client, subject }));
    return { ...node, shards: { ...map.respond(true), confirmed: true, prefixes, dryRun } };
  });
  return plan({ ...observed, nodes, now }, defaults);
}

function clientsIn({ status }: Plan): readonly string[] | undefined {
  return status.sharding?.dryRun?.clients.map(({ subject }) => subject);
}

test("the status lists each client whose requests sharding would reject once across all nodes, with one warning Event", () => {
  const warns = ({ statusEvents }: Plan): boolean =>
    statusEvents.some(({ reason }) => reason === "CrossPartitionRequests");
  const first = dryRun([["cart"], ["cart"], ["mail"]]);
  assert.deepEqual(clientsIn(first), ["cart", "mail"]);
  const second = dryRun([["mail"]], first, { now: NOW + 30_000 });
  assert.deepEqual(second.status.sharding, first.status.sharding);
  assert.deepEqual([first, second].map(warns), [true, false]);
  const many = Array.from({ length: DRY_RUN_CLIENTS_MAX }, (_, at) => `client-${at}`);
  assert.equal(clientsIn(dryRun([many], first))?.length, DRY_RUN_CLIENTS_MAX);
});

test("the status lists clients whose requests sharding would reject for a week, or until the partition prefixes change", () => {
  const first = dryRun([["cart"]]);
  assert.deepEqual(clientsIn(dryRun([], first, { now: NOW + DRY_RUN_WINDOW_MS - 1 })), ["cart"]);
  assert.deepEqual(clientsIn(dryRun([], first, { now: NOW + DRY_RUN_WINDOW_MS })), []);
  assert.deepEqual(clientsIn(dryRun([], first, { prefixes: ["b/"] })), []);
});
