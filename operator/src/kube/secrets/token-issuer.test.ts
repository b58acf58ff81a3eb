import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { ManualClock, ScriptedApiServer } from "../../../testing/kube/scripted-api-server.ts";
import { TokenIssuer } from "./token-issuer.ts";

const ISSUER = "https://kubernetes.default.svc";
const alive = new AbortController().signal;

interface Bench {
  readonly server: ScriptedApiServer;
  readonly clock: ManualClock;
  readonly issuer: TokenIssuer;
  readonly changes: () => number;
  readonly failures: string[];
}

async function start(t: TestContext): Promise<Bench> {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  let changes = 0;
  const failures: string[] = [];
  const issuer = new TokenIssuer({
    ...{ connection: server.connect(clock), clock },
    onChange: () => changes++,
    onFailure: ({ code }) => failures.push(code),
  });
  return { server, clock, issuer, changes: () => changes, failures };
}

async function reading(
  { server, issuer }: Bench,
  keys: readonly object[],
  name = ISSUER,
): Promise<void> {
  const done = issuer.refresh(alive);
  const discovery = await server.next();
  assert.equal(discovery.path, "/.well-known/openid-configuration");
  discovery.reply(200, { issuer: name, jwks_uri: "https://elsewhere/jwks" });
  const jwks = await server.next();
  assert.equal(jwks.path, "/openid/v1/jwks");
  jwks.reply(200, { keys });
  await done;
}

function kids({ issuer }: Bench): unknown {
  const { view } = issuer;
  if (view.type === "unknown") return view.why;
  return Object(JSON.parse(view.jwks)).keys.map((key: { kid: string }) => key.kid);
}

test("the token issuer and its keys are read from the API server itself", async (t) => {
  const bench = await start(t);
  assert.equal(bench.issuer.view.type, "unknown");
  await reading(bench, [{ kty: "RSA", kid: "a" }]);
  assert.deepEqual(bench.issuer.view, {
    type: "known",
    issuers: [ISSUER],
    jwks: '{"keys":[{"kid":"a","kty":"RSA"}]}',
    isPartial: true,
  });
  assert.equal(bench.changes(), 1);
});

test("the same signing keys in a different order don't count as a change", async (t) => {
  const bench = await start(t);
  await reading(bench, [{ kty: "RSA", kid: "a" }, { kid: "b" }]);
  await reading(bench, [{ kid: "b" }, { kid: "a", kty: "RSA" }]);
  assert.equal(bench.changes(), 1);
});

test("a failed read keeps the last known issuer and keys", async (t) => {
  const bench = await start(t);
  await reading(bench, [{ kid: "a" }]);
  const done = bench.issuer.refresh(alive);
  (await bench.server.next()).reject(403, "Forbidden");
  await done;
  assert.deepEqual([kids(bench), bench.failures], [["a"], ["forbidden"]]);
});

test("a failure before the first successful read reports its cause", async (t) => {
  const bench = await start(t);
  const done = bench.issuer.refresh(alive);
  (await bench.server.next()).reject(403, "Forbidden");
  await done;
  assert.match(String(kids(bench)), /openid-configuration returned 403 Forbidden/);
});

test("a new signing key is added at once, and an old one is removed after two reads without it", async (t) => {
  const bench = await start(t);
  await reading(bench, [{ kid: "a" }]);
  await reading(bench, [{ kid: "b" }]);
  assert.deepEqual(kids(bench), ["a", "b"]);
  await reading(bench, [{ kid: "b" }]);
  assert.deepEqual(kids(bench), ["b"]);
});

test("if API servers alternate between two token issuers, both are kept instead of switching on every read", async (t) => {
  const bench = await start(t);
  const issuers = (): unknown => Object(bench.issuer.view).issuers;
  const keys = [{ kid: "a" }];
  for (let observe = 0; observe < 6; observe++) {
    await reading(bench, keys, observe % 2 === 0 ? "https://old" : "https://new");
  }
  assert.deepEqual([issuers(), bench.changes()], [["https://new", "https://old"], 2]);
  bench.clock.advance(86_400_000 - 1);
  await reading(bench, keys, "https://new");
  assert.deepEqual(issuers(), ["https://new", "https://old"]);
  bench.clock.advance(1);
  await reading(bench, keys, "https://new");
  assert.deepEqual(issuers(), ["https://new"], "the migration ended a day ago");
});

test("a response without keys never removes the keys that nodes trust", async (t) => {
  const bench = await start(t);
  await reading(bench, [{ kid: "a" }]);
  await reading(bench, []);
  await reading(bench, []);
  assert.deepEqual([kids(bench), bench.failures], [["a"], ["malformed", "malformed"]]);
});

test("signing keys are reread every five minutes, and sooner until the first read succeeds", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const connection = server.connect(clock);
  const issuer = new TokenIssuer({ connection, clock, onChange: () => undefined });
  const stop = new AbortController();
  const ended = issuer.run(stop.signal);
  (await server.next()).reject(403, "Forbidden");
  await clock.fire(15_000);
  (await server.next()).reply(200, { issuer: ISSUER });
  (await server.next()).reply(200, { keys: [{ kid: "a" }] });
  await clock.timer(300_000);
  stop.abort();
  await ended;
  assert.deepEqual(clock.waiting, []);
});
