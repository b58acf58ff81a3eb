import assert from "node:assert/strict";
import { test } from "node:test";
import { makeApi, type TestApi } from "../../../testing/api/http/api.ts";
import { ISSUER, makeDirectory } from "../../../testing/auth/auth.ts";
import { type MethodRules, NO_METHOD } from "./admission.ts";

const lock: MethodRules = { ...NO_METHOD, access: "token", isOpenEnded: true };
const SMALLEST_BUDGET = "--limits.memoryBudgetBytes=4194304";

function open(api: TestApi, authorization: string | undefined, remoteAddress = "10.0.0.1") {
  const state = { isEvicted: false };
  const call = api.setup.service.admission.open(authorization === undefined ? NO_METHOD : lock, {
    ...{
      name: "test",
      authorization,
      certificate: null,
      identified: () => undefined,
      timeoutMs: () => 5000,
    },
    peer: { remoteAddress },
    rejectCertificate: (error) => error,
    evict: () => {
      state.isEvicted = true;
    },
  });
  assert.equal(call.rejection, null);
  return { call, state };
}

test("a call's memory stays reserved after its client disconnects, until the call's handler returns", async () => {
  await using api = await makeApi();
  const { call } = open(api, api.bearer());
  const { streams } = api.setup.service.memory;
  call.holdStream(1000);
  call.close();
  assert.equal(streams.bytes, 1000);
  void call.finish(null);
  assert.equal(streams.bytes, 0);
});

test("when memory is short, the node aborts an unprivileged call from the IP address that has the most of them", async () => {
  await using api = await makeApi(SMALLEST_BUDGET);
  const login = open(api, undefined, "10.0.0.2");
  const flood = Array.from({ length: 100 }, (_, at) => open(api, api.bearer([], `pod-${at}`)));
  for (const { call } of [login, ...flood]) assert.ok(call.holdStream(8192));
  const evicted = [login, flood[0], flood.at(-1)].map((one) => one?.state.isEvicted);
  assert.deepEqual(evicted, [false, true, false]);
});

test("when memory is short, large anonymous requests are aborted before an older, small one from the same address", async () => {
  await using api = await makeApi(SMALLEST_BUDGET);
  const login = open(api, undefined);
  login.call.holdRequest(100);
  const flood = Array.from({ length: 100 }, () => open(api, undefined));
  for (const { call } of flood) call.holdRequest(16_000);
  assert.deepEqual([login.state.isEvicted, flood[0]?.state.isEvicted], [false, true]);
});

test("requests on calls that are already open wait once their client exceeds its bytes per second", async () => {
  using directory = makeDirectory();
  const limits = { bytesPerSecond: 1000 };
  const policies = [{ name: "all", match: { iss: ISSUER }, limits, grants: [] }];
  const path = directory.write("policies", JSON.stringify({ policies }));
  await using api = await makeApi(`--auth.policiesFile=${path}`);
  const calls = [1, 2, 3].map(() => open(api, api.bearer()).call);
  const waits = calls.map((call) => call.nextRequest(10_000) !== undefined);
  assert.deepEqual(waits, [false, true, true]);
  for (const call of calls) call.close();
});
