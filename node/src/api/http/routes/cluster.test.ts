import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addMemberResponseSchema,
  clusterStatusSchema,
  type JsonSchema,
  memberListSchema,
  nodeIdentitySchema,
  nodeStatusSchema,
  readinessSchema,
  stateHashSchema,
} from "@kvcluster/protocol";
import Value from "typebox/value";
import { makeApi, problemOf } from "../../../../testing/api/http/api.ts";
import { blankIncarnation, clusterId } from "../../../../testing/service/memory-node.ts";

function assertMatches(schema: JsonSchema<unknown>, value: unknown): void {
  assert.deepEqual([...Value.Errors(schema, value)], []);
}

const learner = {
  incarnation: blankIncarnation,
  featureVersionSupported: 1,
  name: "node-2",
  peerAddress: "127.0.0.1:5102",
  clientAddress: "http://127.0.0.1:5002",
};

test("the cluster status shows the node, the leader, and the members as the leader sees them", async () => {
  await using api = await makeApi();
  const response = await api.send({ url: "/v1/cluster" });
  const body = response.json();
  assertMatches(clusterStatusSchema, body);
  assert.equal(body.clusterId, clusterId);
  assert.deepEqual(body.leader, { id: 1, name: "node-1" });
  assert.equal(body.node.role, "leader");
  assert.deepEqual(body.members, [
    {
      id: 1,
      incarnation: "1".repeat(32),
      name: "node-1",
      role: "voter",
      peerAddress: "127.0.0.1:5101",
      clientAddress: "http://127.0.0.1:5001",
      matchIndex: 2,
      healthy: true,
    },
  ]);
});

test("a member is admitted, promoted, moved, demoted and removed, by id or by name", async () => {
  await using api = await makeApi();
  const send = (method: "POST" | "PATCH" | "DELETE", path: string, payload?: object) =>
    api.send({ method, url: `/v1/cluster/members${path}`, ...(payload && { payload }) });
  const added = await send("POST", "", learner);
  assert.equal(added.statusCode, 201);
  const body = added.json();
  assertMatches(addMemberResponseSchema, body);
  assert.equal(body.nodeId, body.index);
  assert.deepEqual(
    body.members.map(({ name }: { name: string }) => name),
    ["node-1", "node-2"],
  );
  assert.equal((await send("POST", `/${body.nodeId}/promote`)).statusCode, 200);
  assert.equal((await send("POST", "/node-2/demote")).statusCode, 200);
  const moved = await send("PATCH", "/node-2", { peerAddress: "10.0.0.2:5100" });
  assert.equal(moved.statusCode, 200);
  const members = (await api.send({ url: "/v1/cluster/members" })).json();
  assertMatches(memberListSchema, members);
  assert.equal(members.members[1].peerAddress, "10.0.0.2:5100");
  assert.equal(members.members[1].clientAddress, learner.clientAddress);
  assert.equal((await send("DELETE", "/node-2")).statusCode, 200);
  assert.equal(problemOf(await send("DELETE", "/node-2")).code, "MEMBER_NOT_FOUND");
  assert.equal(problemOf(await send("POST", "/99/promote")).code, "MEMBER_NOT_FOUND");
});

test("a membership change is rejected as ambiguous if it names a member by text that is another member's ID", async () => {
  await using api = await makeApi();
  const url = "/v1/cluster/members";
  const payload = { ...learner, name: "1" };
  assert.equal((await api.send({ method: "POST", url, payload })).statusCode, 201);
  const problem = problemOf(await api.send({ method: "DELETE", url: `${url}/1` }));
  assert.equal(problem.code, "CHANGE_REJECTED");
  assert.match(problem.detail ?? "", /^"1" could be node-1 with the id 1 or 1 with the id \d+$/);
  assert.equal((await api.send({ url })).json().members.length, 2);
});

test("the response to adding a member can be sent as the body of that node's join request", async () => {
  await using leader = await makeApi();
  await using blank = await makeApi();
  blank.node.makeBlank();
  const url = "/v1/cluster/members";
  const { index, ...join } = (await leader.send({ method: "POST", url, payload: learner })).json();
  const request = { method: "POST", url: "/v1/cluster/join", payload: join } as const;
  const members = join.members.map((member: object) => ({
    ...member,
    incarnation: "0".repeat(32),
  }));
  const stale = await blank.send({ ...request, payload: { ...join, members } });
  assert.equal(problemOf(stale).code, "STALE_ADMISSION");
  const joined = await blank.send(request);
  assert.equal(joined.statusCode, 200, joined.body);
  assertMatches(nodeIdentitySchema, joined.json());
  assert.equal(joined.json().nodeId, index);
  assert.equal(problemOf(await blank.send(request)).code, "ALREADY_BOOTSTRAPPED");
});

test("a node that is too old for the cluster's data is not admitted", async () => {
  await using api = await makeApi();
  const payload = { ...learner, featureVersionSupported: 0 };
  const rejected = await api.send({ method: "POST", url: "/v1/cluster/members", payload });
  assert.equal(problemOf(rejected).code, "CHANGE_REJECTED");
  assert.match(rejected.body, /node-2 supports feature version 0, the cluster uses 1/);
  const { members } = (await api.send({ url: "/v1/cluster/members" })).json();
  assert.equal(members.length, 1);
});

test("a blank node serves no data, bootstraps once, then serves", async () => {
  await using api = await makeApi();
  api.node.makeBlank();
  assert.equal(problemOf(await api.send({ url: "/v1/kv/a" })).code, "NOT_BOOTSTRAPPED");
  assert.equal(problemOf(await api.send({ url: "/v1/cluster" })).code, "NOT_BOOTSTRAPPED");
  assert.equal((await api.send({ url: "/v1/status" })).json().phase, "blank");
  const bootstrap = { method: "POST", url: "/v1/cluster/bootstrap" } as const;
  assert.equal((await api.send(bootstrap)).statusCode, 200);
  assert.equal(problemOf(await api.send(bootstrap)).code, "ALREADY_BOOTSTRAPPED");
  assert.equal((await api.send({ url: "/v1/kv/a" })).statusCode, 404);
});

test("invalid member addresses and names are rejected", async () => {
  await using api = await makeApi();
  const wrong = [
    { ...learner, name: "Node 2" },
    { ...learner, peerAddress: "127.0.0.1" },
    { ...learner, peerAddress: "127.0.0.1:0" },
    { ...learner, peerAddress: "127.0.0.1:70000" },
    { ...learner, peerAddress: "http://127.0.0.1:1" },
    { ...learner, clientAddress: "127.0.0.1:5002" },
    { ...learner, clientAddress: "http://user:pass@host" },
    { ...learner, clientAddress: "http://host/path" },
    { ...learner, clientAddress: "http://host\\path" },
    { name: "node-2" },
  ];
  for (const payload of wrong) {
    const response = await api.send({ method: "POST", url: "/v1/cluster/members", payload });
    assert.equal(problemOf(response).code, "INVALID_BODY", JSON.stringify(payload));
  }
  const patch = { method: "PATCH", url: "/v1/cluster/members/1", payload: {} } as const;
  assert.equal(problemOf(await api.send(patch)).code, "INVALID_BODY");
});

test("leadership is transferred to a member by ID or name, or to the best one by default", async () => {
  await using api = await makeApi();
  const transfer = (payload?: object) =>
    api.send({ method: "POST", url: "/v1/cluster/leader", ...(payload && { payload }) });
  const leader = { leader: { id: 1, name: "node-1" } };
  assert.deepEqual((await transfer()).json(), leader);
  assert.deepEqual((await transfer({ target: 1 })).json(), leader);
  assert.deepEqual((await transfer({ target: "node-1" })).json(), leader);
  assert.equal(problemOf(await transfer({ target: "node-9" })).code, "MEMBER_NOT_FOUND");
  assert.equal(problemOf(await transfer({ target: true })).code, "INVALID_BODY");
});

test("a drained node fails readiness and still serves", async () => {
  await using api = await makeApi();
  const ready = await api.send({ url: "/readyz" });
  assert.equal(ready.statusCode, 200);
  assertMatches(readinessSchema, ready.json());
  assert.deepEqual(ready.json(), {
    ready: true,
    node: "node-1",
    role: "leader",
    phase: "serving",
    leader: { name: "node-1", clientAddress: "http://127.0.0.1:5001" },
    reasons: [],
  });
  const drained = await api.send({ method: "POST", url: "/v1/cluster/drain" });
  assert.equal(drained.statusCode, 200);
  const after = await api.send({ url: "/readyz" });
  assert.equal(after.statusCode, 503);
  assertMatches(readinessSchema, after.json());
  assert.deepEqual(after.json().reasons, ["this node is draining"]);
  const put = await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  assert.equal(put.statusCode, 201);
});

test("health probes need no token, and liveness doesn't depend on the replica", async () => {
  await using api = await makeApi();
  const probe = (url: string) => api.server.app.inject({ url });
  api.node.phaseNow = "starting";
  assert.equal((await probe("/livez")).statusCode, 200);
  assert.equal((await probe("/startupz")).statusCode, 503);
  assert.equal((await probe("/readyz")).statusCode, 503);
  api.node.phaseNow = "corrupt";
  assert.equal((await probe("/livez")).statusCode, 200);
  assert.equal((await probe("/startupz")).statusCode, 200);
  api.node.phaseNow = "serving";
  api.node.memory.ready = false;
  const unready = await probe("/readyz");
  assert.equal(unready.statusCode, 503);
  assert.deepEqual(unready.json().reasons, ["no linearizable read has succeeded yet"]);
});

test("without a token, the client port serves nothing but plain probes", async () => {
  await using api = await makeApi();
  const statusOf = async (url: string): Promise<number> =>
    (await api.server.app.inject({ url })).statusCode;
  for (const url of ["/metrics", "/openapi.json"]) assert.equal(await statusOf(url), 404, url);
  for (const url of ["/livez", "/startupz", "/readyz"]) {
    assert.equal(await statusOf(url), 200, url);
    assert.equal(await statusOf(`${url}?verbose`), 400, url);
  }
});

test("status shows the effective configuration and no secret", async () => {
  await using api = await makeApi();
  const response = await api.send({ url: "/v1/status" });
  assertMatches(nodeStatusSchema, response.json());
  assert.equal(response.json().config["limits.keyBytesMax"], 4096);
  const hash = await api.send({ url: "/v1/maintenance/hash" });
  assertMatches(stateHashSchema, hash.json());
});

test("a read-write token is rejected by every administrative route", async () => {
  await using api = await makeApi();
  const headers = { authorization: api.bearer([{ prefix: "", verbs: ["read", "write"] }]) };
  for (const url of ["/v1/cluster", "/v1/status", "/v1/maintenance/hash"]) {
    assert.equal((await api.send({ url, headers })).statusCode, 403, url);
  }
});
