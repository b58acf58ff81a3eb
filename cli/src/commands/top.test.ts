import assert from "node:assert/strict";
import { test } from "node:test";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";

test("kv top shows the members, and the write rate between two refreshes", async () => {
  const node = await startBackend("a");
  let revision = 0;
  const member = { incarnation: "0".repeat(32), role: "voter", peerAddress: "h:1" };
  const cluster = () => ({
    clusterId: "c".repeat(32),
    node: {
      id: 1,
      name: "n1",
      role: "leader",
      term: 4,
      appliedIndex: 9,
      lastTerm: 1,
      lastIndex: 9,
      commitIndex: 9,
      revision,
    },
    leader: { id: 1, name: "n1" },
    members: [
      { ...member, id: 1, name: "n1", clientAddress: "http://h:1", healthy: true, matchIndex: 9 },
      { ...member, id: 2, name: "n2", clientAddress: "http://h:2", healthy: false, matchIndex: 2 },
    ],
  });
  const status = {
    ...{ name: "n1", version: "0.1.0", phase: "serving", uptimeSeconds: 1, clusterId: "c" },
    ...{ incarnation: "0".repeat(32), logBytes: 1, stateBytes: 1, keys: 7, revision: 1 },
    ...{ compactRevision: 0, featureVersion: 1, featureVersionSupported: 1, sealingKey: "k" },
    ...{ pendingChanges: [], config: {} },
  };
  node.behaviour = (request, response) => {
    revision += 1_000;
    response.end(JSON.stringify(request.url === "/v1/cluster" ? cluster() : status));
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000" };
  const { out, err } = await kv(["top", "--interval", "1s", "--count", "2"], { env });
  assert.match(out, /n1 {4}leader {2}yes {6}0\nn2 {4}voter {3}NO {7}7\n/, err);
  assert.match(out, /writes\/s +-.*writes\/s +[1-9]/s);
});
