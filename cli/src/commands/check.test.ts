import assert from "node:assert/strict";
import { test } from "node:test";
import type { Finding } from "@kvcluster/client/health";
import type { ClusterStatus, MemberHistory, NodeStatus } from "@kvcluster/protocol";
import { diagnose, type EndpointReport, type Observations } from "./check.ts";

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

/** Returns a report from each member that the leader can reach. The first member leads. */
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

type Details = Partial<Omit<Observations, "reports">>;

function findingsOf(reports: readonly EndpointReport[], details: Details = {}): readonly Finding[] {
  const none = { members: [], silent: [] };
  const rules = { policies: [], keys: [], quotas: [] };
  return diagnose({ reports, history: none, security: none, rules, ...details });
}

function runbooksOf(reports: readonly EndpointReport[], details: Details = {}): unknown[] {
  return findingsOf(reports, details).map(({ runbook, severity }) => runbook ?? severity);
}

const healthy = [1, 2, 3].map((id) => member(id, true));

test("a quota that's nearly used up and a policy that matches no token are reported", () => {
  const policy = { name: "web", match: { iss: "i" }, grants: [] };
  const used = { keys: 89, bytes: 95 };
  const rules = {
    policies: [policy, { ...policy, name: "lost", warning: "no key is loaded" }],
    keys: [],
    quotas: [{ prefix: "shop/", keys: 100, bytes: 100, used }],
  };
  const findings = findingsOf(allOf(healthy), { rules }).map(({ message }) => message);
  assert.deepEqual(findings, [
    'The prefix "shop/" uses 95 of the 100 bytes that its quota allows',
    "The access policy lost matches no token: no key is loaded",
  ]);
});

test("a healthy cluster has no findings", () => {
  assert.deepEqual(runbooksOf(allOf(healthy)), []);
});

test("kv check lists each problem with its runbook, the most severe first", () => {
  const silent = [member(1, true), member(2, true), member(3, false)];
  const atRisk = ["KVClusterQuorumAtRisk", "KVClusterMemberUnreachable"];
  assert.deepEqual(runbooksOf(allOf(silent)), atRisk);
  const spare = [1, 2, 3, 4].map((id) => member(id, true));
  assert.deepEqual(runbooksOf(allOf([...spare, member(5, false)])), atRisk.slice(1));
  const slow = [member(1, true), member(2, true, 10), member(3, true)];
  assert.deepEqual(runbooksOf(allOf(slow)), ["KVClusterMemberLagging"]);
  const without = allOf(healthy.map(asFollowersKnow), { role: "follower", leader: null });
  assert.deepEqual(runbooksOf(without), ["KVClusterNoLeader"]);
  assert.deepEqual(runbooksOf(allOf([member(1, true)])), ["advice"]);
  const away = { endpoint: "http://h:2", response: null, error: "ECONNREFUSED" };
  assert.deepEqual(runbooksOf([...allOf(healthy), away]), ["warning"]);
});

test("members that couldn't be queried count as unknown, not as healthy", () => {
  const [leading, ...others] = allOf(healthy);
  const [finding, ...rest] = findingsOf(others);
  assert.deepEqual([finding?.severity, rest], ["unknown", []]);
  assert.match(finding?.impact ?? "", /^node-1 didn't respond\. Only the leader/);
  const away = { endpoint: "http://n1:1", member: "node-1", response: null, error: "ENOTFOUND n1" };
  assert.match(findingsOf([...others, away])[0]?.impact ?? "", /^node-1 .*\(ENOTFOUND n1\)/);
  assert.ok(leading);
  assert.deepEqual(runbooksOf([leading]), ["unknown"]);
  // During an election, all members respond but none of them is the leader.
  assert.deepEqual(runbooksOf(allOf(healthy, { role: "follower" })), ["unknown"]);
});

test("kv check suggests inspecting the pod, not removing the member, if the Kubernetes operator manages the cluster", () => {
  const pods = [0, 1, 2].map((id) => {
    const peerAddress = `my-store-${id}.my-store-peers.shop.svc:5100`;
    return { ...member(id + 1, id !== 2), name: `my-store-${id}`, peerAddress };
  });
  const [, finding] = findingsOf(allOf(pods));
  assert.equal(finding?.command, "kubectl describe pod my-store-2 --namespace=shop");
  assert.doesNotMatch(finding?.remedy ?? "", /kv members remove/);
});

function historyOf(name: string, changes: Partial<MemberHistory>, syncMs = [1]): MemberHistory {
  const stats = {
    ...{ reads: [], writes: [], transactions: [], writeMedianMs: [], writeP99Ms: [] },
    ...{ memoryBytes: [], diskBytes: [], syncP99Ms: syncMs },
  };
  return {
    ...{ name, version: "1.0.0", phase: "serving", keys: 1, appliedIndex: 9_000, volume: null },
    stateBytes: 0,
    ...{ series: { everyMs: 5_000, at: [], stats }, leaders: [], ...changes },
  };
}

test("every problem of a member is reported, from its metrics", () => {
  const found = (changes: Partial<MemberHistory>, syncMs?: number[]): unknown[] => {
    const members = [historyOf("node-1", {}), historyOf("node-2", changes, syncMs)];
    return runbooksOf(allOf(healthy), { history: { members, silent: [] } });
  };
  assert.deepEqual(found({ volume: { freeBytes: 11, sizeBytes: 100 } }, [1, 900, 1]), []);
  assert.deepEqual(
    found({ volume: { freeBytes: 9, sizeBytes: 100 }, appliedIndex: 10 }, [900, 900, 1]),
    ["KVClusterDiskAlmostFull", "KVClusterSlowDisk", "KVClusterMemberLagging"],
  );
  assert.deepEqual(found({ phase: "corrupt" }), ["KVClusterMemberCorrupt"]);
});

test("kv check reports an expiring certificate, and reports a member that sent no security details as unknown", () => {
  const validity = { notBefore: "2025-01-01T00:00:00Z", notAfter: "2026-01-03T00:00:00Z" };
  const expiring = {
    ...{ name: "node-1", time: "2026-01-01T00:00:00Z", audit: null, clients: [] },
    certificates: [{ port: "client", renewals: 0, isStale: false, ...validity } as const],
    values: { keys: 1, sealingKey: "k", pendingChanges: [] },
  };
  const security = { members: [expiring], silent: [{ name: "node-2", why: "timeout" }] };
  const found = runbooksOf(allOf(healthy), { security });
  assert.deepEqual(found, ["KVClusterCertificateExpiring", "unknown"]);
});

test("a feature version upgrade that waits for members is reported with their names", () => {
  const pendingChanges = [{ change: "featureVersion", to: "2", awaited: ["node-3"] }] as const;
  const [finding, ...rest] = findingsOf(allOf(healthy, { node: { pendingChanges } }));
  assert.deepEqual([finding?.impact, rest], ["It isn't supported by node-3.", []]);
});

test("a member whose log contradicts the others' is reported, even before it has stopped", () => {
  const first = { term: 2, id: 7, firstIndex: 2, startedAtMs: 1 };
  const reverted = { term: 3, id: 8, firstIndex: 5, startedAtMs: 2 };
  const reports = allOf(healthy).map(({ response, ...report }, at) => {
    const { cluster, node } = response ?? assert.fail();
    const epochs = at === 2 ? [first, reverted] : [first];
    const lineage = { index: 9, term: epochs.length + 1, epochs };
    return {
      ...report,
      response: { node, cluster: { ...cluster, node: { ...cluster.node, lineage } } },
    };
  });
  assert.deepEqual(
    findingsOf(reports).map(({ message }) => message),
    ["node-3 was rolled back"],
  );
});
