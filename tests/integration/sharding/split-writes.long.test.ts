/** Writes over several partitions: `atomic=false`, and the commands of `kv` that need them. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import type { BatchItem, Entry } from "@kvcluster/client";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { prepareMove, put } from "../etcd/copy.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { kv } from "../local/launched.test-kit.ts";

const SPLIT = { atomic: false };
const DELETE_MAX = 1000;
const policiesFile = join(makeDirectory(), "policies.json");
const policies = { policies: [], quotas: [{ prefix: "p/q", keys: 3 }] };
writeFileSync(policiesFile, JSON.stringify(policies), { mode: 0o600 });
const limits = { batchOperationsMax: 2 * DELETE_MAX, rangeDeleteKeysMax: DELETE_MAX };
const settings = { limits, auth: { policiesFile } };
const store = new ShardedStore(2, { nodes: 1, servesEtcd: true, settings });

before(() =>
  store.check(async () => {
    await store.form();
    await store.configure(2, { prefixes: ["p/"] });
    for (const prefix of ["p/b", "p/qb"]) await store.move(prefix, 1);
  }),
);
after(() => store.destroy());

/** Defines a test that starts with an empty store. */
function scenario(title: string, run: (t: TestContext) => Promise<void>): void {
  test(title, DEADLINE, (t) =>
    store.check(async () => {
      await store.via(0).deleteRange({ all: true }, SPLIT);
      await run(t);
    }),
  );
}

function puts(...keys: readonly string[]): readonly BatchItem[] {
  return keys.map((key) => ({ type: "put", key, value: "v" }));
}

function numbered(prefix: string, length: number): readonly string[] {
  return Array.from({ length }, (_, at) => `${prefix}${at}`);
}

async function entries(): Promise<Entry[]> {
  return Array.fromAsync(store.via(0).list());
}

scenario(
  "a non-atomic batch of 2,000 keys in separate partitions creates only one revision on each shard",
  async () => {
    const keys = [...numbered("p/a", DELETE_MAX), ...numbered("p/b", DELETE_MAX)];
    const response = await store.via(1).batch(puts(...keys), SPLIT);
    const revisions = new Set((await entries()).map(({ modRevision }) => modRevision));
    assert.equal(revisions.size, 2);
    assert.deepEqual(response, { revision: Math.max(...revisions), puts: keys.length, deletes: 0 });
    assert.equal((await store.via(1).deleteRange({ prefix: "p/" }, SPLIT)).deleted, keys.length);
  },
);

scenario(
  "a non-atomic delete of all keys deletes the keys outside the partitioned prefixes in a single revision",
  async () => {
    const client = store.via(1);
    const { revision } = await client.batch(puts("a", "p/b", "z"), SPLIT);
    await client.deleteRange({ all: true }, SPLIT);
    for await (const { changes } of client.watch({ prefix: "", revision, only: "delete" })) {
      const keys = changes.map(({ key }) => Buffer.from(key).toString());
      if (keys[0] !== "p/b") return assert.deepEqual(keys, ["a", "z"]);
    }
  },
);

scenario("an invalid or forbidden request changes no partition", async () => {
  const client = store.via(0);
  await assert.rejects(client.batch(puts("p/a", "p/b", "p/b"), SPLIT), { code: "DUPLICATE_KEY" });
  const send = async (prefix: string, second: object, more: object = {}): Promise<unknown> => {
    const grants = [{ prefix, verbs: ["write"] }] as const;
    const token = store.shard(0).token("anna", grants);
    const authorization = `Bearer ${token}`;
    const first = { type: "put", key: "p/a", value: "" };
    const response = await fetch(`${store.nodes[0]?.clientAddress}/v1/batch?atomic=false`, {
      method: "POST",
      headers: { authorization, "content-type": "application/json", ...more },
      body: JSON.stringify({ operations: [first, { ...first, key: "p/b", ...second }] }),
    });
    return Object(await response.json()).code;
  };
  assert.equal(await send("p/a", {}), "FORBIDDEN");
  assert.equal(await send("", { lease: "7" }), "LEASE_NOT_FOUND");
  assert.equal(await send("", {}, { "idempotency-key": "once" }), "UNSUPPORTED_HEADER");
  assert.deepEqual(await entries(), []);
});

scenario(
  "a quota counts all keys of a batch that spans shards, but doesn't count overwritten keys as new",
  async () => {
    const write = (...keys: readonly string[]) => store.via(0).batch(puts(...keys), SPLIT);
    await assert.rejects(write("p/qa", "p/qb", "p/qc", "p/qd"), { code: "QUOTA_EXCEEDED" });
    await write("p/qa", "p/qb", "p/qc");
    await eventually("the quota is full", async () => {
      return (await store.via(0).admin.accessRules()).quotas[0]?.used.keys === 3;
    });
    await write("p/qa", "p/qb", "p/qc");
  },
);

scenario("a quota holds for writes that alternate between shards without a pause", async () => {
  const full = { code: "QUOTA_EXCEEDED" };
  for (const via of [0, 1, 0]) {
    await store.via(1 - via).deleteRange({ prefix: "p/q" }, SPLIT);
    for (const key of ["p/qb", "p/qa", "p/qc"]) await store.via(via).put(key, "");
    for (const other of [0, 1]) await assert.rejects(store.via(other).put("p/qd", ""), full);
  }
  const rename = [{ type: "delete", key: "p/qa" } as const, ...puts("p/qd")];
  await assert.rejects(store.via(0).batch(rename, SPLIT), full);
});

scenario(
  "a non-atomic range delete that fails after deleting some keys reports that it was partly applied",
  async () => {
    const client = store.via(0);
    await client.batch(puts("p/a", ...numbered("p/b", DELETE_MAX + 1)), SPLIT);
    const partial = { code: "OUTCOME_UNKNOWN", message: /partly applied.*RANGE_TOO_LARGE/ };
    await assert.rejects(client.deleteRange({ prefix: "p/" }, SPLIT), partial);
    await assert.rejects(client.deleteRange({ prefix: "p/" }, SPLIT), { code: "RANGE_TOO_LARGE" });
    assert.equal((await entries()).length, DELETE_MAX + 1);
    await client.delete("p/b0");
  },
);

scenario(
  "each partition's part of a non-atomic write is applied exactly once while ranges move",
  async () => {
    let [isMoving, batches] = [true, 0];
    const write = async (via: number): Promise<void> => {
      for (const client = store.via(via); isMoving; batches += 1) {
        await client.batch(puts("p/a", "p/b", "p/m"), SPLIT);
      }
    };
    const move = async (): Promise<void> => {
      try {
        for (const shard of [1, 0, 1, 0]) await store.move("p/m", shard);
      } finally {
        isMoving = false;
      }
    };
    await Promise.all([move(), ...[0, 1, 0, 1].map(write)]);
    assert.deepEqual(
      (await entries()).map(({ version }) => version),
      [batches, batches, batches],
    );
  },
);

scenario(
  "kv import and delete work across partitions, but kv batch does so only if it's told to",
  async () => {
    const KV_ENDPOINTS = store.nodes.map(({ clientAddress }) => clientAddress).join();
    const env = { KV_ENDPOINTS, KV_TOKEN: await store.shard(0).adminToken() };
    const stdin = puts("p/a", "p/b")
      .map((item) => JSON.stringify(item))
      .join("\n");
    const run = async (...args: readonly string[]): Promise<string> => {
      const { stdout, stderr } = await kv(args, { env, stdin });
      return stdout + stderr;
    };
    await run("import");
    assert.match(await run("delete", "--all", "--yes"), /deleted 2/);
    assert.match(await run("batch", "-"), /CROSS_PARTITION/);
    assert.match(await run("batch", "--no-atomic", "-"), /2 put/);
  },
);

scenario(
  "kv copy-etcd splits transactions that span shards, and preserves the order of the keys' create revisions",
  async (t) => {
    const { source, copy } = await prepareMove(store.shard(0), t);
    // Put most keys on shard 0, so that its revision runs ahead of the other shard's.
    const keys = Array.from({ length: 60 }, (_, at) => `p/${at % 4 === 3 ? "b" : "a"}${at}`);
    for (const key of keys) await source.write(put(key));
    await source.write(put("p/x"), put("p/b"), put("z"));
    assert.match(await copy().exits(0), /because the target is sharded.*63 keys are the same/s);
    const copied = (await entries()).sort((a, b) => a.createRevision - b.createRevision);
    assert.deepEqual(
      copied.slice(0, keys.length).map((one) => one.keyText()),
      keys,
    );
  },
);

scenario(
  "a non-atomic batch across shards writes nothing if one of its shards is already known to be down",
  async () => {
    const client = store.via(0);
    await store.nodes[1]?.kill();
    await eventually("it's down", async () => !(await client.admin.shards()).shards[1]?.available);
    await assert.rejects(client.batch(puts("p/a", "p/b"), SPLIT), { code: "SHARD_UNAVAILABLE" });
    assert.equal(await client.get("p/a"), null);
    assert.equal((await client.batch(puts("p/a", "p/c"), SPLIT)).puts, 2);
  },
);
