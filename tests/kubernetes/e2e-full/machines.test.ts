/** Tests a store whose machines are partitioned or permanently lost, including a majority. */
import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { inflict, undo, undoAll } from "../harness/lab.test-kit.ts";
import { evenOverZones } from "../harness/placement.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { assertShortLoss, underLoad } from "../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";

const REPLACE_SECONDS = 60;
let store: Store;
const stage = setStage("machines", {
  prepare: async (it) => {
    store = it.store("kv");
    // A disconnected leader is noticed only by this timeout, randomized up to twice as long. That
    // must fit into the deadline of a write (3 s), or a writer loses more than the one in flight.
    await store.create({ raft: { electionTimeoutMs: 1_500 }, podTemplate: evenOverZones("kv") });
  },
});
beforeEach(async () => {
  await undoAll();
  await store.settles(300_000);
  await store.isSpread();
});

async function anotherLeads(old: string): Promise<void> {
  await becomes(
    `another than ${old} leads`,
    async () => {
      const now = await store.leader();
      return now.pod !== old || new NotYet(`${now.pod} leads`);
    },
    { withinMs: 60_000 },
  );
}

function isDegraded(): Promise<true> {
  return becomes(
    "the operator sees that a member is away",
    async () => {
      const condition = await store.condition("Degraded");
      return condition?.status === "True" || new NotYet(JSON.stringify(condition));
    },
    { withinMs: 120_000 },
  );
}

test("the store survives a network partition of the leader's machine", {
  timeout: 480_000,
}, async (t) => {
  const leader = await store.leader();
  const { members } = await store.status();
  let [seconds, reported] = [0, 0];
  const outcome = await underLoad(stage(), store, {
    awayFrom: [leader.node],
    act: async (load) => {
      await inflict("cut", leader.node);
      await anotherLeads(leader.pod);
      await load.progresses();
      reported = (await timed(() => isDegraded())).seconds;
      await undo(leader.node);
      seconds = (await timed(() => store.settles(240_000))).seconds;
    },
  });
  const times = { "reported after s": reported, "time to ready after its return s": seconds };
  stage().measure(t, { ...outcome.stats, ...times });
  assertShortLoss(outcome);
  const ids = (await store.status()).members?.map(({ nodeId }) => nodeId);
  assert.deepEqual(
    ids,
    members?.map(({ nodeId }) => nodeId),
    "no member was replaced",
  );
});

test("the member on a machine that never returns is replaced", { timeout: 600_000 }, async (t) => {
  await store.change({ repair: { replaceAfterSeconds: REPLACE_SECONDS } });
  const leader = await store.leader();
  const { members = [] } = await store.status();
  const lost = members.find(({ name }) => name === leader.pod)?.nodeId ?? assert.fail();
  let seconds = 0;
  const { stats } = await underLoad(stage(), store, {
    awayFrom: [leader.node],
    act: async () => {
      await inflict("kill", leader.node);
      seconds = (
        await timed(() =>
          becomes(
            `${leader.pod} is a new member elsewhere`,
            async () => {
              const { members: now = [] } = await store.status();
              const reported = now.map(({ name, nodeId, role }) => `${name} ${nodeId} ${role}`);
              const ids = now.map(({ nodeId }) => nodeId);
              const areVoters = now.length === 3 && now.every(({ role }) => role !== "learner");
              return (areVoters && !ids.includes(lost)) || new NotYet(reported.join(", "));
            },
            { withinMs: 300_000, everyMs: 1_000 },
          ),
        )
      ).seconds;
      await store.settles();
    },
  });
  stage().measure(t, { ...stats, "replaced after s": seconds });
  assert.ok(seconds >= REPLACE_SECONDS, "not before its time");
  const pod = await store.pod(leader.pod);
  assert.notEqual(pod.spec.nodeName, leader.node);
  assert.equal((await store.status()).replacements?.length, 1);
  await undo(leader.node);
  await store.settles();
});

test("losing two of three machines is reported, changes no member, and heals when they return", {
  timeout: 600_000,
}, async (t) => {
  await store.change({ repair: { replaceAfterSeconds: 30 } });
  await store.settles();
  const { members, clusterId } = await store.status();
  const operatorNodes = new Set((await stage().operator.pods()).map(({ spec }) => spec.nodeName));
  const nodes = (await store.pods()).map(({ spec }) => spec.nodeName ?? assert.fail());
  const spared = nodes.find((node) => operatorNodes.has(node)) ?? nodes[0];
  const victims = nodes.filter((node) => node !== spared);
  const shell = await stage().startShell(store, "asks", { nodeName: spared ?? assert.fail() });
  const wrote = await shell.curl("-X PUT -d kept", "/v1/kv/load/kept");
  assert.ok([200, 201].includes(wrote.status), wrote.body);
  for (const node of victims) await inflict("kill", node);
  const startedMs = performance.now();
  const { value: condition, seconds } = await timed(() => store.becomesAvailable("False", 180_000));
  assert.equal(condition.reason, "QuorumLost", condition.message);
  const events = (await store.events()).filter(({ reason }) => reason === "QuorumLost");
  assert.match(events[0]?.note ?? "", /\d/);
  // Wait past the operator's delay for replacing a member, to show that it replaces none.
  await becomes(
    "the brake of a replacement has run out",
    async () => performance.now() > startedMs + 60_000 || new NotYet("waiting"),
    { withinMs: 90_000 },
  );
  assert.deepEqual(ids(await store.status()), ids({ members }), "membership was touched");
  assert.equal((await store.claims()).length, 3);
  for (const node of victims) await undo(node);
  const { seconds: back } = await timed(() => store.settles(300_000));
  stage().measure(t, { "reported after s": seconds, "time to ready after their return s": back });
  assert.equal((await store.status()).clusterId, clusterId);
  const kept = await shell.curl("", "/v1/kv/load/kept");
  assert.deepEqual([kept.status, kept.body], [200, "kept"]);
});

function ids({ members = [] }: { members?: readonly { nodeId: number }[] | undefined }): number[] {
  return members.map(({ nodeId }) => nodeId).sort((a, b) => a - b);
}
