/** Tests adding and removing members, and members that lose their disks, under load. */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import type { ClusterMember, MemberInfo } from "@kvcluster/protocol";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

/** Removes a member. It checks before each attempt, since a response may have been lost. */
async function removeMember(cluster: TestCluster, node: TestNode): Promise<void> {
  const client = cluster.client(cluster.others(node));
  await eventually(`${node.name} is no member`, async () => {
    const members = await client.members();
    if (members.every(({ name }) => name !== node.name)) return true;
    await client.admin.removeMember(node.name);
    return false;
  });
}

/** Checks that a removed node reports its removal and serves nothing. */
async function knowsThatItIsRemoved(cluster: TestCluster, node: TestNode): Promise<void> {
  await eventually(`${node.name} knows`, async () => {
    const { phase, ready } = await cluster.at(node).readiness();
    return phase === "removed" && !ready;
  });
  await assert.rejects(cluster.at(node).set("removed/put", "x"), { code: "REMOVED" });
  await assert.rejects(cluster.at(node).get("removed/put"), { code: "REMOVED" });
}

/** Converts a member to the form that a join request lists, without its replication progress. */
function toJoinMember({ matchIndex, healthy, ...member }: ClusterMember): MemberInfo {
  return member;
}

async function drop(cluster: TestCluster, node: TestNode): Promise<void> {
  await node.kill();
  cluster.nodes.splice(cluster.nodes.indexOf(node), 1);
}

test(
  "a cluster grows from 3 to 5 members and back under load, and its leader is among the removed",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster);
    await load.progresses();
    for (const name of ["node-4", "node-5"]) {
      const node = await cluster.addProcess(name);
      const id = await cluster.admit(node);
      await cluster.isComplete();
      t.diagnostic(`${name} joined as member ${id}`);
      await load.progresses();
    }
    const follower = cluster.others(await cluster.leader())[0] ?? assert.fail("no follower");
    await removeMember(cluster, follower);
    await knowsThatItIsRemoved(cluster, follower);
    await load.progresses();
    await drop(cluster, follower);

    const leader = await cluster.leader();
    await removeMember(cluster, leader);
    await cluster.leader(cluster.others(leader));
    await load.progresses();
    await knowsThatItIsRemoved(cluster, leader);
    await drop(cluster, leader);
    const { members } = await cluster.client().cluster();
    assert.equal(members.length, 3);
    t.diagnostic(await verify(cluster, load));
  }),
);

if (isLong) {
  test(
    "a node that lost its data directory is blank and inactive, and rejoins with a new ID",
    DEADLINE,
    onShared(async (cluster, t) => {
      const load = await startLoad(cluster);
      await load.progresses();
      const [lost] = cluster.others(await cluster.leader());
      assert.ok(lost !== undefined);
      const others = cluster.others(lost);
      const before = await cluster.client(others).members();
      const oldId = before.find(({ name }) => name === lost.name)?.id ?? assert.fail("no member");
      await lost.kill();
      rmSync(lost.dataDir, { recursive: true });
      lost.start();
      assert.equal((await cluster.responses(lost)).phase, "blank");
      await assert.rejects(cluster.at(lost).get("load/0/p0"), { code: "NOT_BOOTSTRAPPED" });
      await assert.rejects(cluster.at(lost).set("blank/put", "x"), { code: "NOT_BOOTSTRAPPED" });
      const { node } = await cluster.at(await cluster.leader(others)).cluster();
      await load.progresses(200);
      const later = await cluster.at(await cluster.leader(others)).cluster();
      assert.equal(later.node.term, node.term, "a blank node disturbs nobody");
      assert.equal((await cluster.at(lost).readiness()).phase, "blank", "it waits for join");

      await removeMember(cluster, lost);
      const newId = await cluster.admit(lost);
      assert.ok(newId > oldId, `id ${newId} after ${oldId}`);
      await cluster.isComplete();
      await load.progresses();
      t.diagnostic(`member ${oldId} came back as ${newId}`);
      t.diagnostic(await verify(cluster, load));
    }),
  );
}

test(
  "a repeated join request can't revive a member whose disk was lost",
  DEADLINE,
  onShared(async (cluster) => {
    const lost = cluster.others(await cluster.leader())[0] ?? assert.fail("no follower");
    const { clusterId, node, members } = await cluster.at(lost).cluster();
    const request = { clusterId, nodeId: node.id, members: members.map(toJoinMember) };
    await lost.kill();
    rmSync(lost.dataDir, { recursive: true });
    lost.start();
    await cluster.responses(lost);
    await assert.rejects(cluster.at(lost).admin.join(request), { code: "STALE_ADMISSION" });
    assert.equal((await cluster.at(lost).readiness()).phase, "blank");
  }),
);
