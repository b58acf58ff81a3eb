/** Requests that wait for a slow or dead shard hold nothing that the same client's others need. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { base64 } from "../../../node/testing/api/grpc/gateway.ts";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";
import { Requester } from "./every-operation.test-kit.ts";
import { WatchCall } from "./watch-call.test-kit.ts";

/** Each call from the node under test to shard 2 takes this long. */
const SLOW_MS = 2000;
/** A request that queues behind several of those takes longer than this. */
const PROMPT_MS = 1.5 * SLOW_MS;
const PROBE_EVERY_MS = 50;

const network = new FaultNetwork();
const settings = { timeouts: { requestDefaultMs: 30_000 } };
const store = new ShardedStore(3, { nodes: 1, servesEtcd: true, network, settings });

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("b/", 1);
    await store.move("c/", 2);
  }),
);
after(async () => {
  await store.destroy();
  network.close();
});

const node = () => store.shard(1).node("s1-node-1");
const tokenOf = (subject: string, prefixes: readonly string[] = [""]): string =>
  store.shard(0).token(
    subject,
    prefixes.map((prefix) => ({ prefix, verbs: ["read", "write"] })),
  );
const clientOf = (subject: string, prefixes?: readonly string[]) =>
  new Requester(node(), tokenOf(subject, prefixes));
const grpcOf = (token: string) => new GrpcClient(`http://${node().etcdAddress}`, { token });
const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

/** Slows shard 2 down, and checks that `probe` stays prompt for as long as `slow` runs. */
async function staysPrompt(probe: () => Promise<unknown>, slow: () => Promise<unknown>) {
  const delayed = { type: "delayed", delayMs: SLOW_MS / 2 } as const;
  network.set("s1-node-1", "s2-node-1", delayed);
  network.set("s2-node-1", "s1-node-1", delayed);
  let isRunning = true;
  const probing = async (): Promise<void> => {
    for (; isRunning; await pause(PROBE_EVERY_MS)) {
      const startedMs = performance.now();
      await probe();
      const tookMs = performance.now() - startedMs;
      assert.ok(tookMs < PROMPT_MS, `it took ${Math.round(tookMs)} ms`);
    }
  };
  const stop = (): void => {
    isRunning = false;
  };
  try {
    await Promise.all([probing(), slow().finally(stop)]);
  } finally {
    network.heal();
    await eventually("shard 2 serves", () => store.via(1).put("c/k", "v"));
  }
}

scenario("range deletes on a slow shard don't delay those on the others", async () => {
  const client = clientOf("writer");
  await staysPrompt(
    () => client.http("DELETE /v1/kv?prefix=a/tree/"),
    () => Promise.allSettled(times(16, () => client.http("DELETE /v1/kv?prefix=c/tree/"))),
  );
});

scenario("lists on a slow shard don't delay those on the others", async () => {
  const list = (prefix: string) => client.http(`GET /v1/kv?prefix=${prefix}`);
  const client = clientOf("reader");
  await staysPrompt(
    () => Promise.all([list("a/"), client.etcd("kv/range", { key: "Yi8=", range_end: "YjA=" })]),
    () => Promise.allSettled(times(16, () => list("c/"))),
  );
});

scenario(
  "a lease whose keys are on a slow shard doesn't delay a stream's other renewals",
  async () => {
    // No prefix of this client covers both keys, so each renewal must ask shard 2 for them.
    const prefixes = ["a/", "c/x/", "c/y/"];
    const client = clientOf("renewer", prefixes);
    using grpc = grpcOf(tokenOf("renewer", prefixes));
    const grant = async () => (await grpc.call("LeaseGrant", { ID: 0n, TTL: 600n })).ID;
    const [near, far] = [await grant(), await grant()];
    for (const key of ["c/x/k", "c/y/k"])
      await client.etcd("kv/put", { key: base64(key), lease: `${far}` });
    const call = grpc.open("LeaseKeepAlive");
    const isFarRenewed = Promise.withResolvers<void>();
    await staysPrompt(
      async () => {
        call.send({ ID: far }).send({ ID: near });
        for (
          let response = await call.next();
          response?.ID !== near;
          response = await call.next()
        ) {
          assert.deepEqual([response?.ID, response?.TTL], [far, 600n]);
          isFarRenewed.resolve();
        }
      },
      () => isFarRenewed.promise,
    );
  },
);

scenario("large events from a slow shard don't delay a stream's other watches", async () => {
  const revisions: number[] = [];
  for (let at = 0; at < 5; at += 1)
    revisions.push((await store.via(0).put("c/w", "v".repeat(600_000))).revision);
  using grpc = grpcOf(tokenOf("watcher"));
  const stream = new WatchCall(grpc);
  const near = await stream.create("a/w");
  const received: number[] = [];
  const hasAll = Promise.withResolvers<void>();
  let isCreated = false;
  await staysPrompt(
    async () => {
      if (!isCreated) await stream.create("c/w", { startRevision: BigInt(revisions[0] ?? 0) });
      isCreated = true;
      await store.via(0).put("a/w", "v");
      for (let one = await stream.next(); one.watchId !== near; one = await stream.next())
        received.push(...one.events.map(({ kv }) => Number(kv?.modRevision)));
      if (received.length >= revisions.length) hasAll.resolve();
    },
    () => hasAll.promise,
  );
  assert.deepEqual(received, revisions);
});

scenario("a client sees its leases while a shard with only others' keys is down", async () => {
  const [own, other] = [clientOf("own", ["a/"]), clientOf("other", ["a/", "c/"])];
  const leaseWith = async (client: Requester, keys: readonly string[]): Promise<string> => {
    const { id } = await client.http("POST /v1/leases", { ttlMs: 600_000 });
    for (const key of keys) await client.http(`PUT /v1/kv/${key}?lease=${id}`, "v");
    return id;
  };
  const [id, shared] = [await leaseWith(own, ["a/own"]), await leaseWith(other, ["a/s", "c/s"])];
  const dead = store.shard(2).node("s2-node-1");
  await dead.kill();
  try {
    const { leases } = await own.http("GET /v1/leases");
    const ids = leases.map((one: { id: string }) => one.id);
    assert.deepEqual([ids.includes(id), ids.includes(shared)], [true, false]);
    const { keys } = await own.etcd("lease/timetolive", { ID: shared, keys: true });
    assert.deepEqual(keys, [base64("a/s")]);
  } finally {
    await store.shard(2).start(dead);
  }
});
