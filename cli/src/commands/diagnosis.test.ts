import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus, NodeStatus } from "@kvcluster/protocol";
import { diagnose, type EndpointReport } from "./diagnosis.ts";

function member(id: number, healthy: boolean, matchIndex = 9_000): ClusterStatus["members"][0] {
  return {
    ...{ id, name: `node-${id}`, role: "voter", peerAddress: "h:1", clientAddress: "http://h:1" },
    ...{ incarnation: "0".repeat(32), healthy, matchIndex },
  };
}

interface Given {
  readonly name?: string;
  readonly role?: "leader" | "follower";
  readonly leader?: ClusterStatus["leader"];
  readonly node?: Partial<NodeStatus>;
}

const leader = { id: 1, name: "node-1" };

function reportOf(members: ClusterStatus["members"], given: Given = {}): EndpointReport {
  const { name = "node-1", role = "leader", node = {} } = given;
  const indexes = {
    term: 1,
    appliedIndex: 9_000,
    lastTerm: 1,
    lastIndex: 9,
    commitIndex: 9_000,
    revision: 5,
  };
  const cluster: ClusterStatus = {
    clusterId: "c",
    node: { id: 1, name, role, ...indexes },
    leader: given.leader === undefined ? leader : given.leader,
    members,
  };
  const status: NodeStatus = {
    ...{ name, version: "1.0.0", phase: "serving", uptimeSeconds: 1, clusterId: "c" },
    ...{ incarnation: "i", logBytes: 1, stateBytes: 1, keys: 1, revision: 5, compactRevision: 0 },
    ...{ featureVersion: 1, featureVersionSupported: 1, sealingKey: "k", pendingChanges: [] },
    ...{ config: {}, ...node },
  };
  return { endpoint: "http://h:1", response: { cluster, node: status }, error: "" };
}

/** The first member leads, and all that the leader hears from response. */
function allOf(members: ClusterStatus["members"], given: Given = {}): EndpointReport[] {
  return members
    .filter(({ healthy }) => healthy !== false)
    .map(({ name }, i) =>
      i === 0
        ? reportOf(members, { name, ...given })
        : reportOf(members.map(asFollowersKnow), { name, role: "follower", ...given }),
    );
}

function asFollowersKnow({
  healthy: _healthy,
  matchIndex: _matchIndex,
  ...known
}: ClusterStatus["members"][0]): ClusterStatus["members"][0] {
  return known;
}

const now = Date.parse("2026-01-01T00:00:00Z");

function runbooksOf(reports: readonly EndpointReport[]): unknown[] {
  return diagnose(reports, now).map(({ runbook, severity }) => runbook ?? severity);
}

const healthy = [1, 2, 3].map((id) => member(id, true));

test("a quota that's nearly used up and a policy for nobody are reported", () => {
  const policy = { name: "web", match: { iss: "i" }, grants: [] };
  const used = { keys: 89, bytes: 95 };
  const rules = {
    policies: [policy, { ...policy, name: "lost", warning: "no key is loaded" }],
    keys: [],
    quotas: [{ prefix: "shop/", keys: 100, bytes: 100, used }],
  };
  const findings = diagnose(allOf(healthy), now, rules).map(({ message }) => message);
  assert.deepEqual(findings, [
    'The prefix "shop/" uses 95 of the 100 bytes that its quota allows.',
    "The access policy lost matches nobody: no key is loaded.",
  ]);
});

test("a healthy cluster has no findings", () => {
  assert.deepEqual(runbooksOf(allOf(healthy)), []);
});

test("what is wrong is named with its runbook, the most severe first", () => {
  const silent = [member(1, true), member(2, true), member(3, false)];
  const atRisk = ["KVClusterQuorumAtRisk", "KVClusterMemberUnreachable"];
  assert.deepEqual(runbooksOf(allOf(silent)), atRisk);
  const spare = [1, 2, 3, 4].map((id) => member(id, true));
  assert.deepEqual(runbooksOf(allOf([...spare, member(5, false)])), atRisk.slice(1));
  const slow = [member(1, true), member(2, true, 10), member(3, true)];
  assert.deepEqual(runbooksOf(allOf(slow)), ["KVClusterMemberLagging"]);
  const without = allOf(slow, { role: "follower", leader: null });
  assert.deepEqual(runbooksOf(without), ["KVClusterNoLeader"]);
  const [, ...others] = allOf(healthy);
  const expiring = reportOf(healthy, { node: { certificateNotAfter: "2026-01-03T00:00:00Z" } });
  assert.deepEqual(runbooksOf([expiring, expiring, ...others]), ["KVClusterCertificateExpiring"]);
  assert.deepEqual(runbooksOf(allOf([member(1, true)])), ["advice"]);
  const away = { endpoint: "http://h:2", response: null, error: "ECONNREFUSED" };
  assert.deepEqual(runbooksOf([...allOf(healthy), away]), ["warning"]);
});

test("what couldn't be asked is unknown, and not healthy", () => {
  const [leading, ...others] = allOf(healthy);
  const [finding, ...rest] = diagnose(others, now);
  assert.deepEqual([finding?.severity, rest], ["unknown", []]);
  assert.match(finding?.message ?? "", /^node-1 didn't answer\. Without the leader's response/);
  const away = { endpoint: "http://n1:1", member: "node-1", response: null, error: "ENOTFOUND n1" };
  assert.match(diagnose([...others, away], now)[0]?.message ?? "", /^node-1 .*\(ENOTFOUND n1\)/);
  assert.ok(leading);
  assert.deepEqual(runbooksOf([leading]), ["unknown"]);
  // An election meanwhile: all have responded, and none of them as the leader.
  assert.deepEqual(runbooksOf(allOf(healthy, { role: "follower" })), ["unknown"]);
});

test("where the operator manages the members, nobody is told to remove one", () => {
  const pods = [0, 1, 2].map((id) => {
    const peerAddress = `my-store-${id}.my-store-peers.shop.svc:5100`;
    return { ...member(id + 1, id !== 2), name: `my-store-${id}`, peerAddress };
  });
  const [, finding] = diagnose(allOf(pods), now);
  assert.match(finding?.remedy ?? "", /kubectl describe --namespace=shop kvcluster my-store$/);
  assert.doesNotMatch(finding?.remedy ?? "", /kv members remove/);
});
