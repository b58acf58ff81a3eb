/** What other members are asked, and what they learn of who wants to know. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import type { ClusterHistory } from "@kvcluster/protocol";
import { makeApi, problemOf, type TestApi } from "../../../../testing/api/http/api.ts";
import { responseBytesMax } from "../ask-member.ts";

/** Adds a member whose clients' address leads to `listener`. */
async function addMember(t: TestContext, api: TestApi, listener: RequestListener): Promise<void> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const response = await api.send({
    method: "POST",
    url: "/v1/cluster/members",
    headers: { "content-type": "application/json" },
    payload: JSON.stringify({
      name: "node-2",
      incarnation: "2".repeat(32),
      featureVersionSupported: 99,
      peerAddress: "127.0.0.1:5102",
      clientAddress: `http://127.0.0.1:${port}`,
    }),
  });
  assert.equal(response.statusCode, 201, response.body);
}

/** A busy machine can take longer than members may. */
async function askHistory(api: TestApi): Promise<ClusterHistory> {
  for (;;) {
    const response = await api.send({ url: "/v1/cluster/history" });
    const history: ClusterHistory = response.json();
    if (!history.silent.some(({ why }) => why.includes("timeout"))) return history;
  }
}

test("the address of a member gets no token that is of use elsewhere", async (t) => {
  await using api = await makeApi();
  const tokens: string[] = [];
  await addMember(t, api, (request, response) => {
    tokens.push(request.headers.authorization ?? "");
    response.writeHead(500).end();
  });
  const { members, silent } = await askHistory(api);
  assert.deepEqual([members.length, silent.map(({ name }) => name)], [1, ["node-2"]]);
  const [authorization = assert.fail("node-2 wasn't asked")] = tokens;
  for (const url of ["/v1/cluster/history?own=true", "/v1/access", "/v1/status", "/v1/kv/a"]) {
    const response = await api.send({ url, headers: { authorization } });
    assert.equal(problemOf(response).code, "TOKEN_INVALID", url);
  }
});

test("another member is asked to drain, with a token for nothing else", async (t) => {
  await using api = await makeApi();
  const asked: (string | undefined)[] = [];
  await addMember(t, api, ({ method, url, headers }, response) => {
    asked.push(method, url, headers.authorization);
    response.end('{"leader":{"id":1,"name":"node-1"}}');
  });
  const url = "/v1/cluster/members/node-2/drain?duration=5000";
  const response = await api.send({ method: "POST", url });
  assert.deepEqual(response.json(), { leader: { id: 1, name: "node-1" } });
  assert.deepEqual(asked.slice(0, 2), ["POST", "/v1/cluster/drain?duration=5000"]);
  assert.equal(api.node.phaseNow, "serving");
  const authorization = asked[2] ?? assert.fail();
  const again = await api.send({ url: "/v1/cluster/history", headers: { authorization } });
  assert.equal(problemOf(again).code, "TOKEN_INVALID");
  await api.send({ method: "POST", url: "/v1/cluster/members/node-1/drain" });
  assert.equal(api.node.phaseNow, "draining");
});

test("a member that doesn't confirm its drain may or may not drain", async (t) => {
  await using api = await makeApi();
  await addMember(t, api, (_request, response) => response.writeHead(503).end());
  const response = await api.send({ method: "POST", url: "/v1/cluster/members/node-2/drain" });
  const { code, detail } = problemOf(response);
  assert.equal(code, "OUTCOME_UNKNOWN");
  assert.match(detail ?? "", /node-2 didn't confirm .* status 503/);
});

test("what a member responds is its own history or nothing", async (t) => {
  await using api = await makeApi();
  const own: ClusterHistory = (await api.send({ url: "/v1/cluster/history?own=true" })).json();
  const [history = assert.fail()] = own.members;
  const responseOf = (...names: string[]): string =>
    JSON.stringify({ silent: [], members: names.map((name) => ({ ...history, name })) });
  const cases = [
    [responseOf("node-2"), ["node-1", "node-2"], []],
    [responseOf("node-3", "node-2"), ["node-1", "node-2"], []],
    [responseOf("node-1"), ["node-1"], [/answers for another member/]],
    ['{"members":[{"name":"node-2"}]}', ["node-1"], [/something else/]],
    ["secret", ["node-1"], [/^its response isn't JSON$/]],
    [" ".repeat(responseBytesMax + 1), ["node-1"], [/more than/]],
  ] as const;
  let body = "";
  await addMember(t, api, (_request, response) => response.end(body));
  for (const [text, names, reasons] of cases) {
    body = text;
    const { members, silent } = await askHistory(api);
    assert.deepEqual(
      members.map(({ name }) => name),
      names,
    );
    assert.equal(silent.length, reasons.length);
    for (const [at, reason] of reasons.entries()) assert.match(silent[at]?.why ?? "", reason);
  }
});

test("a member that none of its addresses leads to is silent for a reason", async (t) => {
  await using api = await makeApi();
  await addMember(t, api, () => undefined);
  const cause = Object.assign(new AggregateError([]), { code: "ECONNREFUSED" });
  const reject = () => Promise.reject(new TypeError("fetch failed", { cause }));
  t.mock.method(globalThis, "fetch", reject);
  const { silent } = await askHistory(api);
  assert.deepEqual(silent, [{ name: "node-2", why: "ECONNREFUSED" }]);
});
