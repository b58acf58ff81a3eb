/**
 * Sends the same random calls of the Auth API to a real etcd and to a store, each to a random node,
 * and compares the responses and errors. A user's requests between them show what is enforced.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { bytes, putOf, rangeOf } from "../../../../node/testing/api/grpc/requests.ts";
import { isLong, seed } from "../../../budget.test-kit.ts";
import { Random } from "../../../simulation/random.test-kit.ts";
import { onCluster } from "../../harness/cluster.test-kit.ts";
import type { TestNode } from "../../harness/node.test-kit.ts";
import { ShardedStore } from "../../harness/sharded-store.test-kit.ts";
import { startEtcd } from "../etcd-server.test-kit.ts";
import { GrpcClient, type Methods } from "../grpc-client.test-kit.ts";

const STEPS = isLong ? 10_000 : 300;
const OPTIONS = { timeout: 3_600_000 };
const ROLES = ["one", "one", "two", "two", "é", "root", ""];
/** The keys differ, since etcd can list a range twice if another one has the same key. */
const RANGES = [
  ["a", "c"],
  ["c", "e"],
  ["b", ""],
  ["d", "\0"],
  ["z", "y"],
  ["", "a"],
] as const;

type Step = { [M in keyof Methods]: readonly [M, Methods[M][0]] }[keyof Methods];

function adminStep(random: Random): Step {
  const role = random.pick(ROLES);
  const name = random.pick(["app", "app", "app", "other", "root", ""]);
  // The test's two clients must keep their tokens.
  const spare = name === "app" ? "other" : name;
  const [start, end] = random.pick(RANGES);
  const range = { key: bytes(start), rangeEnd: bytes(end) };
  const perm = random.chance(0.05)
    ? undefined
    : { ...range, permType: random.pick([0, 1, 2] as const) };
  const grant: Step = ["RoleGrantPermission", { name: role, perm }];
  const password = { password: "", hashedPassword: "" };
  return random.pick<Step>([
    ["UserAdd", { name, ...password, options: { noPassword: true } }],
    ["UserChangePassword", { name: "other", ...password }],
    ["UserGet", { name }],
    ["UserList", {}],
    ["UserDelete", { name: spare }],
    ["UserGrantRole", { user: role === "root" ? spare : name, role }],
    ["UserGrantRole", { user: "app", role: random.pick(["one", "two"]) }],
    ["UserRevokeRole", { name, role }],
    ["RoleAdd", { name: role }],
    ["RoleAdd", { name: role }],
    ["RoleGet", { role }],
    ["RoleList", {}],
    ["RoleDelete", { role: random.pick([role, "é", "root"]) }],
    ["RoleRevokePermission", { role, ...range }],
    ["AuthEnable", {}],
    ...[grant, grant, grant, grant],
  ]);
}

function userStep(random: Random): Step {
  const key = random.pick(["a", "b", "c", "d", "f"]);
  const rangeEnd = bytes(random.pick(["", "g", "\0", key < "d" ? "d" : ""]));
  return random.pick<Step>([
    ["Range", rangeOf(key, { rangeEnd, countOnly: true })],
    ["Range", rangeOf(key, { rangeEnd, countOnly: true })],
    ["Put", putOf(key, "x")],
    ["UserGet", { name: random.pick(["app", "other"]) }],
    ["RoleGet", { role: random.pick(ROLES) }],
    ["RoleList", {}],
  ]);
}

function outcomeOf(client: GrpcClient, [method, request]: Step): Promise<string> {
  const simplify = (name: string, value: unknown): unknown => {
    if (name === "header") return value !== undefined;
    return typeof value === "bigint" ? String(value) : value;
  };
  return client.call(method, request).then((one) => JSON.stringify(one, simplify), String);
}

async function compare(t: TestContext, nodes: readonly TestNode[], adminToken: string) {
  using clients = new DisposableStack();
  const connect = (url: string, token = "") =>
    clients.use(new GrpcClient(url, { ...(token && { token }), "grpc-timeout": "60S" }));
  /** Adds the users, and returns their clients for each URL. */
  const prepare = async (urls: readonly string[], token: string) => {
    const setup = connect(urls[0] ?? "", token);
    for (const name of ["root", "app"])
      await setup.call("UserAdd", { name, password: name, hashedPassword: "", options: undefined });
    await assert.rejects(setup.call("AuthEnable", {}), /^Error: 9: .* does not have root role$/);
    await setup.call("UserGrantRole", { user: "root", role: "root" });
    await setup.call("AuthEnable", {});
    const logIn = async (name: string) => {
      const login = await connect(urls.at(-1) ?? "").call("Authenticate", { name, password: name });
      return urls.map((url) => connect(url, login.token));
    };
    return { root: await logIn("root"), app: await logIn("app") };
  };
  const etcd = await prepare([(await startEtcd(t)).url], "");
  const ours = await prepare(
    nodes.map(({ etcdAddress }) => `http://${etcdAddress}`),
    adminToken,
  );
  const random = new Random(seed);
  for (let count = 0; count < STEPS; count += 1) {
    for (const [who, step] of [
      ["root", adminStep(random)],
      ["app", userStep(random)],
    ] as const) {
      const calls = [ours, etcd].map((store) => outcomeOf(random.pick(store[who]), step));
      const [actual, expected] = await Promise.all(calls);
      assert.equal(actual, expected, `seed ${seed}, ${who}: ${inspect(step, { depth: 3 })}`);
    }
  }
}

test(
  `${STEPS} random calls of the Auth API have the same responses and effects as in etcd`,
  OPTIONS,
  onCluster(async (cluster, t) => await compare(t, cluster.nodes, await cluster.adminToken()), {
    servesEtcd: true,
  }),
);

test("so do they on two shards", OPTIONS, async (t) => {
  const store = new ShardedStore(2, { nodes: isLong ? 3 : 1, servesEtcd: true });
  t.after(() => store.destroy());
  await store.check(async () => {
    await store.start();
    await compare(t, store.nodes, await store.shard(0).adminToken());
  });
});
