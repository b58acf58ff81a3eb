import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import { test } from "node:test";
import type { ShardsResponse } from "@kvcluster/protocol";
import { createCa, issueCertificate, validForDays } from "../../../certificates/src/index.ts";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { rangeOf, shardsOf } from "../../../client/testing/shards.ts";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { fakeKubectl, type Response, responsesFor } from "../../testing/kubectl.ts";
import { exitCodes } from "../exit-codes.ts";
import type { Shard } from "./kvcluster.ts";
import { describeRecovery, type MemberReport } from "./recover.ts";
import { storeRollOf } from "./restart.ts";

type State = "Serving" | "Starting" | "QuorumLost" | "Rejoining";

const GET = "get kvclusters.kvcluster.io";
const NO_PODS = { "port-forward": { err: "error: pod is not running" } };

/** Fakes a sharded store with one member in each shard. */
function sharded(
  states: readonly State[],
  port: number | string = 1,
  spec = {},
): Record<string, Response> {
  const shards = states.map((state, number) => ({
    name: number === 0 ? "store" : `store-s${number}`,
    state: state === "Starting" ? state : "Active",
    available: state === "Serving",
  }));
  const annotations = { "kvcluster.io/given-spec": '{"env":[{"name":"A","value":"hidden"}]}' };
  const items = shards.map(({ name, available }, number) => ({
    metadata: { name, namespace: "shop", annotations },
    spec: number === 0 ? spec : { shardOf: { name: "store", number } },
    status: {
      clusterId: String(number).repeat(32),
      members: [{ name: `${name}-0` }],
      readyReplicas: Number(available),
      conditions: [{ type: "Available", reason: states[number] }],
      ...(number === 0 ? { sharding: { shards } } : {}),
    },
  }));
  return {
    [`${GET} --ignore-not-found`]: { out: { items } },
    ...Object.fromEntries(items.map((out) => [`${GET} ${out.metadata.name} `, { out }])),
    ...responsesFor(port),
  };
}

function forwarded(calls: readonly string[]): readonly string[] {
  return [...new Set(calls.flatMap((call) => /pod\/(\S+)/.exec(call)?.[1] ?? []))].sort();
}

test("kubectl kv connects to a shard that is available, using the whole store's admin Secret and CA", async (t) => {
  const issuer = await createCa("store", validForDays(1));
  const pair = await issueCertificate(issuer, ["*.store-s1-peers.shop.svc"], validForDays(1));
  const server = createServer(pair, (_, response) => response.end(JSON.stringify(shardsOf({}))));
  const port = await listenOn(server);
  t.after(() => server.close());
  const { plugin, calls } = fakeKubectl({
    ...sharded(["QuorumLost", "Serving", "Starting"], port, { tls: { mode: "Operator" } }),
    "get configmap store-ca": { out: { data: { "ca.crt": issuer.cert } } },
    "create token app --audience=shop/store": { out: "token" },
  });
  for (const words of [["store"], ["store-s2"], ["cancel", "store-s1", "--service-account=app"]]) {
    const { code, err } = await plugin(["shards", ...words]);
    assert.equal(code, 0, err);
  }
  assert.deepEqual(forwarded(calls()), ["store-s1-0"]);
  assert.ok(calls().some((call) => call.endsWith("--audience=shop/store")));
});

test("kubectl kv status queries every shard of the store, or only the named one", async () => {
  for (const [name, pods] of [
    ["store", ["store-0", "store-s1-0", "store-s2-0"]],
    ["store-s1", ["store-s1-0"]],
  ] as const) {
    const states = ["Serving", "QuorumLost", "Serving", "Starting"] as const;
    const { plugin, calls } = fakeKubectl({ ...sharded(states), ...NO_PODS });
    await plugin(["status", name]);
    assert.deepEqual(forwarded(calls()), pods);
  }
});

test("given a shard's name, kubectl kv members lists that shard's members, but kubectl kv delete covers the whole store", async () => {
  const node = await startBackend("store-s1-0");
  const { plugin } = fakeKubectl(sharded(["Serving", "Serving"], new URL(node.url).port));
  await plugin(["members", "store-s1"]);
  assert.equal(node.received.at(-1), "GET /v1/cluster?shard=1");
  await plugin(["members", "list", "store-s1", "--shard", "0"]);
  assert.equal(node.received.at(-1), "GET /v1/cluster?shard=0");
  const { err } = await plugin(["delete", "store-s1", "--all"], { isTerminal: true, stdin: "n\n" });
  assert.match(err, /every key of the KVCluster shop\/store\?/);
});

function statefulSet(annotations: object): object {
  const spec = { replicas: 3, template: { metadata: { annotations } } };
  return { spec, status: { updatedReplicas: 3, readyReplicas: 3 } };
}

test("kubectl kv restart doesn't finish until the pods of every shard have restarted", async () => {
  const sets = (at: string): readonly object[] => [
    statefulSet({ "kubectl.kubernetes.io/restartedAt": "now" }),
    statefulSet({ "kvcluster.io/parent-restarted-at": at }),
  ];
  assert.deepEqual(storeRollOf(sets("old")), { pods: 6, restarted: 3, ready: 6, isDone: false });
  const { plugin } = fakeKubectl({
    ...sharded(["Serving", "Serving", "Starting"]),
    "get statefulset store --output=jsonpath": { out: "KVCluster" },
    "rollout restart statefulset/store": { out: "restarted" },
    "get statefulsets --ignore-not-found store store-s1 --": { out: { items: sets("now") } },
  });
  const { out, err } = await plugin(["restart", "store"]);
  assert.equal(out, "restarted 6 pods\n", err);
});

test("kubectl kv recover succeeds once the recovered shard serves, or names the other shard that keeps it from serving", async () => {
  const out = {
    metadata: { name: "recovery" },
    spec: { cluster: "store-s1" },
    status: { phase: "Succeeded", clusterId: "1".repeat(32) },
  };
  for (const [states, expected, message] of [
    [["Serving", "Serving"], 0, /This shard's nodes stop.*whole store is compacted/s],
    [["Serving", "Rejoining"], exitCodes.error, /shard 1 to rejoin.*describe kvcluster store /s],
    [["QuorumLost", "Rejoining"], exitCodes.error, /is recovered.*kubectl kv recover store /s],
  ] as const) {
    const { plugin } = fakeKubectl({
      ...sharded(states),
      ...NO_PODS,
      "get kvrestores.kvcluster.io recovery": { out },
      "get kvrestores": { out: { items: [] } },
      "create --filename": { out },
    });
    const { code, err } = await plugin(["recover", "store-s1", "--yes", "--wait=1s"]);
    assert.equal(code, expected, err);
    assert.match(err, message);
  }
});

test("kubectl kv recover --abandon names the lost ranges, needs a confirmation, and rejects shard 0", async (t) => {
  const status = shardsOf({ ranges: [rangeOf("", "m", 0), rangeOf("t", null, 0)] }, 1);
  const server = createHttpServer((_, response) => response.end(JSON.stringify(status)));
  const port = await listenOn(server);
  t.after(() => server.close());
  const { plugin, calls } = fakeKubectl({
    ...sharded(["Serving", "QuorumLost"], port),
    "get kvrestores": { out: { items: [] } },
  });
  const words = ["recover", "store-s1", "--abandon"];
  assert.match((await plugin(words)).err, /are lost:\n {2}"m" to "t"\n.*confirm with --yes/s);
  assert.match((await plugin([...words, "--dry-run"])).out, /abandon: true/);
  assert.match((await plugin(["recover", "store", "--abandon"])).err, /other than shard 0/);
  assert.ok(!calls().some((call) => call.includes("create --filename")));
});

test("kubectl kv recover --abandon works while a second shard is lost, whose recovery waits for the first", async (t) => {
  const all = shardsOf({ ranges: [rangeOf("", "m", 0), rangeOf("t", null, 2)] }, 1);
  const shards = [...all.shards, { ...all.shards[1], number: 2 }];
  const server = createHttpServer((_, response) =>
    response.end(JSON.stringify({ ...all, shards })),
  );
  const port = await listenOn(server);
  t.after(() => server.close());
  const { plugin } = fakeKubectl({
    ...sharded(["Serving", "QuorumLost", "QuorumLost"], port),
    "get kvrestores": { out: { items: [] } },
  });
  const { out, err } = await plugin(["recover", "store-s1", "--abandon", "--dry-run"]);
  assert.match(out, /abandon: true/, err);
  assert.match(err, /"m" to .*\nShard 2 is down too/);
});

test("kubectl kv recover offers a shard without a survivor the archive, and abandons it only on request", () => {
  const blank = [{ name: "store-s1-0", isVoter: true, state: "lost" } as MemberReport];
  const otherShards = [{ shard: 0, name: "store" } as Shard];
  const describe = (more: object) => describeRecovery(blank, [], { otherShards, ...more }).join();
  assert.throws(() => describe({}), /use --abandon/);
  assert.match(describe({ abandons: true }), /replaced with an empty one/);
  assert.match(describe({ abandons: true, archive: "read" }), /rebuilt from the archive/);
});

test("kubectl kv recover on a healthy shard fails, and suggests recovering the shard that has lost its quorum", () => {
  const healthy = [{ isVoter: true, state: "intact" } as MemberReport];
  const broken = [{ shard: 2, name: "store-s2", availability: "QuorumLost" } as Shard];
  assert.throws(
    () => describeRecovery(healthy, [], { otherShards: broken }),
    /kubectl kv recover store-s2 /,
  );
});

/** Returns what a dry run prints for a shard whose one member has this role and these shards. */
async function recoverWith(shard: number, role: string, shards: ShardsResponse | null) {
  const name = shard === 0 ? "store" : `store-s${shard}`;
  const indexes = { term: 2, appliedIndex: 7, lastTerm: 2, lastIndex: 7, commitIndex: 7 };
  const node = { id: 1, name: `${name}-0`, role, revision: 5, ...indexes };
  const clusterAndStatus = {
    ...{ clusterId: String(shard).repeat(32), node, leader: null, members: [] },
    ...{ name: node.name, version: "1.0.0", phase: "serving", uptimeSeconds: 1, config: {} },
    ...{ incarnation: "i", logBytes: 1, stateBytes: 1, keys: 1, revision: 5, compactRevision: 0 },
    ...{ featureVersion: 1, featureVersionSupported: 1, sealingKey: "k", pendingChanges: [] },
  };
  await using server = createHttpServer(({ url }, response) => {
    const body = url === "/v1/shards" ? shards : clusterAndStatus;
    response.writeHead(body === null ? 403 : 200, { connection: "close" });
    response.end(JSON.stringify(body));
  });
  const { plugin } = fakeKubectl({
    ...sharded(["Serving", "Serving"], await listenOn(server)),
    "get kvrestores": { out: { items: [] } },
  });
  return await plugin(["recover", name, "--dry-run"]);
}

for (const shard of [0, 1]) {
  test(`kubectl kv recover accepts shard ${shard} with a quorum only if its leader reports a rollback`, async () => {
    assert.match((await recoverWith(shard, "leader", shardsOf())).err, /which is a quorum/);
    const down = shardsOf({ confirmed: shard > 0 }, shard);
    const shards = down.shards.map((one) => (one.available ? one : { ...one, rolledBack: true }));
    const { out, err } = await recoverWith(shard, "leader", { ...down, shards });
    assert.match(out, /kind: KVRestore/, err);
    assert.match(err, /store.*-0 .* rolled back\n.*it's missing stay lost/s);
  });
}

for (const [what, role, shards, why] of [
  ["the query fails", "leader", null, /store-s1-0 didn't report the shards: .*403/],
  ["no leader responds", "follower", shardsOf(), /no leader responds/],
  ["shard 0 is down", "leader", shardsOf({ confirmed: false }, 0), /can't reach shard 0/],
  ["the shard is unavailable", "leader", shardsOf({}, 1), /reports the shard as unavailable/],
  ["the shard knows of no store", "leader", shardsOf({ shards: [] }), /isn't in the shard map/],
] as const) {
  test(`kubectl kv recover doesn't rule out a rollback if ${what}`, async () => {
    const { code, err } = await recoverWith(1, role, shards);
    assert.equal(code, exitCodes.error);
    assert.match(err, /unknown whether the shard was rolled back/);
    assert.match(err, why);
    assert.doesNotMatch(err, /intact|by itself/);
  });
}

test("a support bundle covers all shards, but omits the copies of their specs that could reveal redacted values", async () => {
  const { plugin, calls } = fakeKubectl({
    ...sharded(["Serving", "Serving", "Starting"]),
    ...NO_PODS,
    logs: { out: "ready" },
    get: { out: { items: [] } },
  });
  const file = join(makeDirectory(), "bundle.tar.gz");
  const { code, err } = await plugin(["support-bundle", "store-s1", file]);
  assert.equal(code, 0, err);
  const names = execFileSync("tar", ["-tzf", file]).toString();
  for (const name of ["kvcluster.yaml", "shards/store-s2.yaml", "store-0.log", "store-s2-0.log"]) {
    assert.ok(names.includes(`/${name}\n`), name);
  }
  assert.doesNotMatch(execFileSync("tar", ["-xzOf", file]).toString(), /hidden/);
  assert.ok(calls().some((call) => /statefulsets .* in \(store,store-s1,store-s2\)/.test(call)));
});
