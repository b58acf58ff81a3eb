import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  type Exchange,
  ManualClock,
  ScriptedApiServer,
} from "../../testing/kube/scripted-api-server.ts";
import { SCHEMA_VERSION, SCHEMA_VERSION_ANNOTATION } from "../model/index.ts";
import { type CrdError, checkCrd } from "./crd-check.ts";

async function check(
  t: TestContext,
  respond: (request: Exchange) => void,
  ...later: readonly ((request: Exchange) => void)[]
): Promise<CrdError | null> {
  const server = await ScriptedApiServer.start(t);
  const checked = checkCrd(server.connect(new ManualClock()));
  const request = await server.next();
  assert.match(request.path, /customresourcedefinitions\/kvclusters\.kvcluster\.io$/);
  respond(request);
  for (const next of later) next(await server.next());
  return await checked;
}

function withVersion(version: string) {
  return (request: Exchange): void =>
    request.reply(200, { metadata: { annotations: { [SCHEMA_VERSION_ANNOTATION]: version } } });
}

test("a CRD with the operator's schema version or a newer one is accepted", async (t) => {
  for (const reply of [withVersion(`${SCHEMA_VERSION}`), withVersion(`${SCHEMA_VERSION + 1}`)]) {
    assert.equal(await check(t, reply, reply, reply), null);
  }
});

test("the CRDs of KVRestore and KVUser are required, too", async (t) => {
  const absent = (request: Exchange): void => request.reject(404, "NotFound");
  const current = withVersion(`${SCHEMA_VERSION}`);
  assert.match((await check(t, current, current, absent))?.message ?? "", /apply crds\/kvusers/);
  const problem = await check(t, current, absent);
  assert.match(problem?.message ?? "", /apply crds\/kvrestores\.kvcluster\.io\.yaml/);
});

test("an invalid, unversioned or missing CRD is reported with a code and a fix", async (t) => {
  const invalid = await check(t, withVersion("0"));
  const foreign = await check(t, (request) => request.reply(200, { metadata: {} }));
  const absent = await check(t, (request) => request.reject(404, "NotFound"));
  assert.equal(foreign?.code, "CRD_UNVERSIONED");
  assert.equal(absent?.code, "CRD_ABSENT");
  assert.equal(invalid?.code, "CRD_UNVERSIONED");
  for (const error of [invalid, foreign, absent]) assert.match(error.message, /crds\.create=true/);
});

test("a forbidden read of the CRD is an error, not a missing CRD", async (t) => {
  const reject = (request: Exchange): void => request.reject(403, "Forbidden");
  await assert.rejects(check(t, reject), { code: "forbidden" });
});
