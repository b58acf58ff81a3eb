import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientLimits } from "@kvcluster/protocol";
import { useLoopClock } from "../../../../tests/loop-clock.test-kit.ts";
import { makeApi, type TestApi, until } from "../../../testing/api/http/api.ts";
import { ISSUER, makeDirectory } from "../../../testing/auth/auth.ts";
import { FairQueue } from "../../service/admission/fair-queue.ts";

interface Limited extends AsyncDisposable {
  readonly api: TestApi;
  readonly ask: (path: string, options?: RequestInit) => Promise<Response>;
}

/** An API with a policy that limits the subject of all test tokens. */
async function makeLimited(limits: ClientLimits): Promise<Limited> {
  useLoopClock();
  const directory = makeDirectory();
  const policies = [{ name: "p", match: { iss: ISSUER, sub: "test" }, limits, grants: [] }];
  const path = directory.write("policies.json", JSON.stringify({ policies }));
  const api = await makeApi(`--auth.policiesFile=${path}`);
  const address = await api.server.listen("127.0.0.1:0");
  const headers = { authorization: api.bearer() };
  return {
    api,
    ask: (path, options) => fetch(`http://${address}${path}`, { headers, ...options }),
    [Symbol.asyncDispose]: async () => {
      await api[Symbol.asyncDispose]();
      directory[Symbol.dispose]();
    },
  };
}

test("a client over its rate gets 429 with Retry-After on every route", async () => {
  await using on = await makeLimited({ requestsPerSecond: 1 });
  const status = async (path: string): Promise<number> => (await on.ask(path)).status;
  assert.equal(await status("/v1/access"), 200);
  for (const path of ["/v1/kv/a", "/v1/kv?prefix=a", "/v1/watch?prefix=a", "/v1/status"]) {
    const response = await on.ask(path);
    assert.equal(response.status, 429, path);
    assert.equal(response.headers.get("retry-after"), "1");
    const { code, retryable, detail } = await response.json();
    assert.deepEqual([code, retryable], ["LIMIT_REACHED", true]);
    assert.equal(detail, "test may use 1 requests per second on each node");
  }
  assert.equal(await status("/livez"), 200);
});

test("forbidden requests count against the rate limit, too", async () => {
  await using on = await makeLimited({ requestsPerSecond: 1 });
  const headers = { authorization: on.api.bearer([{ prefix: "a/", verbs: ["read"] }]) };
  const put = { method: "PUT", body: "v", headers };
  assert.equal((await on.ask("/v1/kv/a", put)).status, 403);
  assert.equal((await on.ask("/v1/kv/a", put)).status, 429);
});

test("both written and read values count against the byte rate limit", async () => {
  await using on = await makeLimited({ bytesPerSecond: 1000 });
  assert.equal((await on.ask("/v1/kv/a", { method: "PUT", body: "v".repeat(900) })).status, 201);
  assert.equal((await on.ask("/v1/kv/a")).status, 200);
  assert.equal((await on.ask("/v1/kv/a")).status, 429);
});

test("an open watch counts against the watch limit, not as a request in flight", async () => {
  await using on = await makeLimited({ requestsInFlight: 1, watches: 1 });
  const leaving = new AbortController();
  const watch = await on.ask("/v1/watch?prefix=a", { signal: leaving.signal });
  assert.equal(watch.status, 200);
  assert.equal((await on.ask("/v1/kv/a")).status, 404);
  assert.equal((await on.ask("/v1/watch?prefix=a")).status, 429);
  leaving.abort();
  await until(() => on.api.setup.service.watches.count === 0);
  const next = await on.ask("/v1/watch?prefix=a");
  assert.equal(next.status, 200);
  await next.body?.cancel();
});

test("/v1/access reports the client's limits", async () => {
  const limits = { requestsPerSecond: 100, watches: 7 };
  await using on = await makeLimited(limits);
  assert.deepEqual((await (await on.ask("/v1/access")).json()).limits, limits);
});

test("a request that waits for its turn fails at its deadline", async (t) => {
  await using on = await makeLimited({ requestsInFlight: 1 });
  t.mock.method(FairQueue.prototype, "startRequest", () => new Promise(() => undefined));
  const chunked = { method: "PUT", body: new Blob(["v"]).stream(), duplex: "half" };
  for (const options of [{}, chunked]) {
    const response = await on.ask("/v1/kv/a?timeout=20", options);
    assert.equal((await response.json()).code, "DEADLINE_EXCEEDED");
  }
});
