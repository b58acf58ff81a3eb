import assert from "node:assert/strict";
import { test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import { systemClock } from "../clock.ts";
import { KubeConnection } from "./connection.ts";
import { loadKubeConfig } from "./credentials.ts";
import { isKubeError, type KubeError } from "./kube-error.ts";

const get = { method: "GET", path: "/api/v1/things" } as const;
const post = { method: "POST", path: "/api/v1/things", body: { a: 1 } } as const;

async function failure(promise: Promise<unknown>): Promise<KubeError> {
  const error = await promise.then(
    () => assert.fail("it succeeded"),
    (reason: unknown) => reason,
  );
  assert.ok(isKubeError(error), String(error));
  return error as KubeError;
}

test("a request is sent with its unmodified body, the operator's token and the right content type", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const response = server.connect(new ManualClock()).request({
    method: "PATCH",
    path: "/apis/apps/v1/namespaces/shop/statefulsets/store",
    query: { fieldManager: "me", force: "true" },
    contentType: "application/apply-patch+yaml",
    body: { kind: "StatefulSet", unknownToAnyModel: { deep: [{ x: null }] } },
  });
  const request = await server.next();
  assert.equal(request.headers["authorization"], "Bearer test-token");
  assert.equal(request.headers["content-type"], "application/apply-patch+yaml");
  assert.equal(request.url.search, "?fieldManager=me&force=true");
  assert.deepEqual(request.json(), {
    kind: "StatefulSet",
    unknownToAnyModel: { deep: [{ x: null }] },
  });
  request.reply(200, { also: "whole" });
  assert.deepEqual(await response, { also: "whole" });
});

test("requests on a connection that is bound to a signal are canceled when the signal aborts", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const whole = server.connect(new ManualClock());
  const lease = new AbortController();
  const within = whole.within(lease.signal);
  const write = failure(within.request(post));
  const sent = await server.next();
  const other = whole.request(get);
  const read = await server.next();
  const later = failure(within.request({ ...get, signal: new AbortController().signal }));
  const third = await server.next();
  lease.abort();
  assert.equal((await write).code, "aborted");
  assert.equal((await later).code, "aborted");
  await sent.closed();
  await third.closed();
  assert.equal((await failure(within.request(post))).code, "aborted");
  assert.equal((await failure(within.stream(get))).code, "aborted");
  read.reply(200, { goes: "on" });
  assert.deepEqual(await other, { goes: "on" });
  assert.equal(server.count, 3);
});

test("each error response of the API server maps to a stable code", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  const cases = [
    [404, "NotFound", "notFound"],
    [409, "Conflict", "conflict"],
    [409, "AlreadyExists", "alreadyExists"],
    [410, "Expired", "gone"],
    [403, "Forbidden", "forbidden"],
    [422, "Invalid", "invalid"],
    [400, "BadRequest", "invalid"],
    [503, "ServiceUnavailable", "unavailable"],
    [504, "Timeout", "timeout"],
    [418, "", "invalid"],
  ] as const;
  for (const [status, reason, code] of cases) {
    const failed = failure(connection.request({ ...post, retriesMax: 0 }));
    (await server.next()).reject(status, reason);
    const error = await failed;
    assert.deepEqual([error.code, error.status], [code, status]);
    assert.match(
      error.message,
      new RegExp(`^POST /api/v1/things returned ${status} ${reason}: said`),
    );
  }
});

test("an apply with an unknown field is reported as invalid, although the server returns 500", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const failed = failure(server.connect(new ManualClock()).request({ ...post, retriesMax: 0 }));
  const why = ".spec.ingress[0].from[0].podSelectr: field not declared in schema";
  const message = `failed to create typed patch object (shop/store; v1, Kind=X): ${why}`;
  (await server.next()).reply(500, { kind: "Status", status: "Failure", message, code: 500 });
  const error = await failed;
  assert.equal(error.code, "invalid");
  assert.ok(error.message.endsWith(why));
});

test("an error omits the server's message if the request body was secret", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const request = { ...post, isConcealed: true };
  const failed = failure(server.connect(new ManualClock()).request(request));
  (await server.next()).reply(422, { kind: "Status", reason: "Invalid", message: "hunter2" });
  assert.doesNotMatch((await failed).message, /hunter2/);
});

test("a read is retried after a 5xx with growing delays, at most three times", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const failed = failure(server.connect(clock).request(get));
  for (const delay of [250, 500, 1000]) {
    (await server.next()).reject(503, "ServiceUnavailable");
    await clock.fire(delay);
  }
  (await server.next()).reject(503, "ServiceUnavailable");
  assert.equal((await failed).code, "unavailable");
  assert.equal(server.count, 4);
  assert.deepEqual(clock.waiting, []);
});

test("a write isn't retried after a 5xx or a reset, because it may have taken effect", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  const rejected = failure(connection.request(post));
  (await server.next()).reject(500, "InternalError");
  assert.equal((await rejected).code, "unavailable");
  const broken = failure(connection.request(post));
  (await server.next()).reset();
  assert.equal((await broken).code, "unavailable");
  assert.equal(server.count, 2);
});

test("after a 429, even a write is retried once the Retry-After delay has passed", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const response = server.connect(clock).request(post);
  (await server.next()).reject(429, "TooManyRequests", { "retry-after": "7" });
  await clock.fire(7000);
  (await server.next()).reply(201, { done: true });
  assert.deepEqual(await response, { done: true });
});

test("a Retry-After delay that is too long is left to the caller", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const failed = failure(server.connect(new ManualClock()).request(get));
  (await server.next()).reject(429, "TooManyRequests", { "retry-after": "600" });
  const error = await failed;
  assert.deepEqual([error.code, error.retryAfterMs], ["tooManyRequests", 600_000]);
});

test("a request that hangs times out, both before and during its response", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const connection = server.connect(clock);
  const silent = failure(connection.request({ ...post, timeoutMs: 5000 }));
  const first = await server.next();
  clock.advance(5000);
  assert.equal((await silent).code, "timeout");
  await first.closed();
  const slow = failure(connection.request({ ...post, timeoutMs: 5000 }));
  const second = await server.next();
  second.open();
  second.write('{"half":');
  clock.advance(5000);
  assert.equal((await slow).code, "timeout");
  await second.closed();
  assert.deepEqual(clock.waiting, []);
});

test("aborting cancels both a running request and one that is waiting for a retry", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const connection = server.connect(clock);
  const stop = new AbortController();
  const hanging = failure(connection.request({ ...get, signal: stop.signal }));
  const delayed = failure(connection.request({ ...get, signal: stop.signal }));
  const first = await server.next();
  (await server.next()).reject(503, "ServiceUnavailable");
  await clock.timer(250);
  stop.abort();
  assert.equal((await hanging).code, "aborted");
  assert.equal((await delayed).code, "aborted");
  await first.closed();
  assert.equal(server.count, 2);
});

test("after a 401, a request is retried once with reloaded credentials", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const config = new KubeConfig();
  const user = { name: "tester", token: "old" };
  config.loadFromClusterAndUser({ name: "c", server: server.url, skipTLSVerify: true }, user);
  const clock = new ManualClock();
  const connection = new KubeConnection({ config, clock, random: () => 0.5 });
  const response = connection.request(post);
  const rejected = await server.next();
  assert.equal(rejected.headers["authorization"], "Bearer old");
  config.users = [{ ...user, token: "new" }];
  rejected.reject(401, "Unauthorized");
  await clock.fire(0);
  const second = await server.next();
  assert.equal(second.headers["authorization"], "Bearer new");
  second.reject(401, "Unauthorized");
  assert.equal((await failure(response)).code, "unauthorized");
  assert.equal(server.count, 2);
});

test("sequential requests reuse connections", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  const stop = new AbortController();
  const opening = connection.stream({ ...get, signal: stop.signal });
  (await server.next()).open();
  await opening;
  for (let i = 0; i < 10; i++) {
    const response = connection.request(get);
    (await server.next()).reply(200, {});
    await response;
  }
  // A request may start before the previous one has released its connection.
  assert.ok(server.connections <= 3, `${server.connections} connections`);
  stop.abort();
});

test("credentials are reloaded after a minute, because tokens are rotated", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const config = new KubeConfig();
  const user = { name: "tester", token: "old" };
  config.loadFromClusterAndUser({ name: "c", server: server.url, skipTLSVerify: true }, user);
  const clock = new ManualClock();
  const connection = new KubeConnection({ config, clock, random: () => 0.5 });
  const proofOf = async (): Promise<string | undefined> => {
    const response = connection.request(get);
    const request = await server.next();
    request.reply(200, {});
    await response;
    return request.headers["authorization"];
  };
  assert.equal(await proofOf(), "Bearer old");
  config.users = [{ ...user, token: "new" }];
  assert.equal(await proofOf(), "Bearer old");
  clock.advance(60_001);
  assert.equal(await proofOf(), "Bearer new");
});

test("a response that isn't JSON is reported as malformed", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const failed = failure(server.connect(new ManualClock()).request(post));
  (await server.next()).reply(200, "<html>");
  assert.equal((await failed).code, "malformed");
});

test("a refused connection is reported as unavailable, with its cause", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(systemClock);
  await server.stop();
  const error = await failure(connection.request(post));
  assert.equal(error.code, "unavailable");
  assert.match(error.message, /ECONNREFUSED/);
});

test("loading the configuration fails without KUBECONFIG outside a pod, and tries no default file", () => {
  assert.throws(
    () => loadKubeConfig({ HOME: "/root" }),
    /neither KUBECONFIG nor a service account/,
  );
  assert.throws(() => loadKubeConfig({ KUBECONFIG: "/nonexistent" }), /cannot read KUBECONFIG/);
});
