import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterHistory } from "@kvcluster/protocol";
import { makeApi, problemOf, type TestApi } from "../../../testing/api/http/api.ts";

const SENDER = { name: "node-1", remoteAddress: "10.0.0.1" };

/** A node whose cluster has a second member, node-2. */
async function makeMember(): Promise<TestApi> {
  const api = await makeApi();
  const response = await api.send({
    method: "POST",
    url: "/v1/cluster/members",
    headers: { "content-type": "application/json" },
    payload: JSON.stringify({
      name: "node-2",
      incarnation: "2".repeat(32),
      featureVersionSupported: 99,
      peerAddress: "127.0.0.1:5102",
      clientAddress: "http://127.0.0.1:5002",
    }),
  });
  assert.equal(response.statusCode, 201, response.body);
  return api;
}

test("the history, watch and security reports collect data from other members without forwarding the caller's token", async () => {
  await using api = await makeMember();
  await using other = await makeApi();
  const sent: unknown[] = [];
  api.peers.onSend = async (query) => {
    sent.push(JSON.parse(query));
    return (await other.peers.receive(SENDER, query)).replace('"node-1"', '"node-2"');
  };
  for (const path of ["history?every=5000&since=7", "watches?own=false", "security?own=false"]) {
    const { members, silent }: ClusterHistory = (
      await api.send({ url: `/v1/cluster/${path}` })
    ).json();
    assert.deepEqual([members.map(({ name }) => name), silent], [["node-1", "node-2"], []], path);
  }
  await api.send({ url: "/v1/cluster/history?own=true" });
  assert.deepEqual(sent, [
    { name: "history", request: { everyMs: 5000, sinceMs: 7 } },
    { name: "watches", request: null },
    { name: "security", request: null },
  ]);
});

test("an administrator can drain another member through the node that it is connected to", async () => {
  await using api = await makeMember();
  await using other = await makeApi();
  api.peers.onSend = (query) => other.peers.receive(SENDER, query);
  const url = "/v1/cluster/members/node-2/drain?duration=5000";
  const response = await api.send({ method: "POST", url });
  assert.deepEqual(response.json(), { leader: { id: 1, name: "node-1" } });
  assert.deepEqual([api.node.phaseNow, other.node.phaseNow], ["serving", "draining"]);
  await api.send({ method: "POST", url: "/v1/cluster/members/node-1/drain" });
  assert.equal(api.node.phaseNow, "draining");
});

test("a drain request fails with OUTCOME_UNKNOWN if the member to be drained doesn't confirm it", async () => {
  await using api = await makeMember();
  api.peers.onSend = () => Promise.reject(new Error("the peer closed the connection"));
  const response = await api.send({ method: "POST", url: "/v1/cluster/members/node-2/drain" });
  const { code, detail } = problemOf(response);
  assert.equal(code, "OUTCOME_UNKNOWN");
  assert.match(detail ?? "", /node-2 didn't confirm .* closed the connection/);
});

test("a cluster-wide report lists a member as silent if it responds with invalid data or another member's data", async () => {
  await using api = await makeMember();
  const own = (await api.send({ url: "/v1/cluster/history?own=true" })).body;
  for (const [response, why] of [
    [own, "it responded with another member's data"],
    ['{"members":[{"name":"node-2"}],"silent":[]}', "it responded with an invalid document"],
    ["not JSON", "it responded with an invalid document"],
  ] as const) {
    api.peers.onSend = async () => response;
    const history: ClusterHistory = (await api.send({ url: "/v1/cluster/history" })).json();
    assert.deepEqual([history.members.length, history.silent], [1, [{ name: "node-2", why }]]);
  }
});

test("a malformed or unknown query from another member is rejected and has no effect", async () => {
  await using api = await makeApi();
  for (const [query, message] of [
    ["drain", /invalid query/],
    ['{"name":"constructor","request":null}', /unknown query/],
    ['{"name":"drain","request":{"durationMs":"soon"}}', /invalid parameters/],
    ['{"name":"drain","request":{"durationMs":-1}}', /invalid parameters/],
  ] as const) {
    await assert.rejects(api.peers.receive(SENDER, query), message);
  }
  assert.equal(api.node.phaseNow, "serving");
});
