/** Imports from a real etcd while processes are killed, etcd compacts, and keys are rotated. */
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { rangeOfPrefix } from "../../../cli/src/copy-etcd/etcd-keys.ts";
import { Import, readProgress } from "../../../cli/src/copy-etcd/import.ts";
import { LiveSource } from "../../../cli/src/copy-etcd/live-source.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { readRing, rotate, sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import {
  assertSameHistory,
  type Move,
  prepareMove,
  put,
  remove,
  startKv,
} from "./copy.test-kit.ts";

const ONE_NODE = { servesEtcd: true, nodes: 1 };

/** An import in this process, which calls `onKey` with the number of each compared key. */
function beginImport(move: Move, onKey: (count: number) => Promise<unknown>): Promise<Import> {
  let count = 0;
  return Import.begin({
    source: new LiveSource(move.source, rangeOfPrefix(Buffer.alloc(0)), assert.fail),
    target: move.target,
    onKey: async () => {
      count += 1;
      await onKey(count);
    },
    onLateWrite: (key) => assert.fail(`late write to ${key}`),
  });
}

test(
  "an import from etcd survives a killed leader, a killed kv process, a compaction and an encryption key rotation",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const move = await prepareMove(cluster, t);
      const { etcd, source } = move;
      await source.fill("app/", 30);
      await source.write(put("large", "x".repeat(5000)));
      const first = move.copy("--follow");
      await first.prints(/press Ctrl-C/);
      const leader = await cluster.leader();
      const writing = source.fill("app/", 30);
      await leader.kill();
      await writing;
      await first.prints(new RegExp(`revision ${await source.write(put("a"))}, lag: 0`));
      first.signal("SIGKILL");
      await first.exits(null);
      await cluster.start(leader);

      await source.write(remove("app/1"), put("large", "y".repeat(5000)));
      const base = await source.write(put("app/1/1"));
      await etcd.ctl("compact", `${base}`);
      const ring = rotate(readRing(leader));
      for (const node of cluster.nodes) writeSecretly(node.keyRing, ring);
      const second = move.copy("--follow");
      await second.prints(/press Ctrl-C/);
      await sealWith(cluster, ring.active);
      const last = await source.write(remove("app/2"), put("large"));
      await second.finish();
      await assertSameHistory(move, base, last);

      const backup = join(cluster.directory, "imported.kvsnap");
      await writeFile(backup, (await cluster.client().snapshot()).body);
      await startKv(t, cluster, ["snapshot", "verify", backup, "--key-ring", leader.keyRing]).exits(
        0,
      );
    },
    { servesEtcd: true },
  ),
);

test(
  "an etcd revision that deletes 250,000 keys is imported as one revision, even if kv copy-etcd is killed",
  { timeout: 600_000 },
  onCluster(async (cluster, t) => {
    const { source, target, copy } = await prepareMove(cluster, t);
    const first = copy("--follow");
    await first.prints(/press Ctrl-C/);
    await source.fill("file/", 2500);
    await first.prints(/revision 2501, lag: 0/);
    const last = await source.write(remove("file/"), put("done"));
    await eventually(
      "the deletes have begun",
      async () => (await readProgress(target)).revision === last,
    );
    first.signal("SIGKILL");
    await first.exits(null);
    assert.ok((await readProgress(target)).changes < 250_000);
    assert.match(await copy("--prefix", "file/").exits(1), /unfinished import of another/);
    await copy().exits(0);
    assert.deepEqual(await target.list(), await source.list());
    assert.deepEqual(
      await target.list("file/99", last - 1n),
      await source.list("file/99", last - 1n),
    );
    const events = await target.events(last, last);
    assert.equal(new Set(events.map(({ kv }) => `${kv?.key}`)).size, 250_001);
    assert.equal(events.length, 250_001);
  }, ONE_NODE),
);

test(
  "an import succeeds while etcd compacts the revision being loaded and keeps taking writes",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const move = await prepareMove(cluster, t);
    const { etcd, source, target } = move;
    await source.fill("app/", 40);
    await etcd.ctl("compact", "41");
    const overtaken = await beginImport(move, async (count) => {
      if (count !== 3000) return;
      await etcd.ctl("compact", `${await source.write(remove("app/0/"), put("app/1/1", "new"))}`);
    });
    assert.partialDeepStrictEqual(await overtaken.synchronize(), { keys: 3900, revision: 42n });
    const late = await beginImport(move, async (count) => count === 1 && source.write(put("late")));
    await assert.rejects(late.finish(), /late write to late/);
    await assert.rejects(overtaken.finish(), /IMPORT_CONFLICT/);
    assert.ok((await readProgress(target)).isActive);
    await move.copy("--abandon").exits(0);
    await assertSameHistory(move, 42n, 43n);
  }, ONE_NODE),
);

test(
  "copying a prefix into a new store keeps its revisions, and a later run copies the newer changes",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const { source, target, copy } = await prepareMove(cluster, t);
    for (const keys of [[], ["other", "app/a", "other"], ["app/a", "other", "other"]]) {
      for (const key of keys) await source.write(put(key));
      await copy("--prefix", "app/", "--keep-revisions").exits(0);
      assert.deepEqual(await target.list(), await source.list("app/"));
    }
    assert.equal(await target.write(put("app/a")), await source.write(put("app/a")));
    assert.deepEqual(await target.events(1n, 8n), await source.events(1n, 8n, "app/"));
  }, ONE_NODE),
);

test(
  "if an etcd revision changes one key twice, kv copy-etcd doesn't keep the history before that revision",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const move = await prepareMove(cluster, t);
    await move.source.write(put("a"), put("b"));
    await move.source.write(remove(""), put("a"));
    const last = await move.source.write(put("a"));
    await move.copy().exits(0);
    await assertSameHistory(move, last, last);
  }, ONE_NODE),
);

test(
  "the final check of a copy from etcd fails if the source was swapped for a cluster with different values",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const [move, other] = [await prepareMove(cluster, t), await prepareMove(cluster, t)];
    t.mock.method(LiveSource.prototype, "identify", async () => "the same cluster ID");
    await move.source.write(put("a", "one"));
    await other.source.write(put("a", "two"));
    await (await beginImport(move, async () => undefined)).synchronize();
    await assert.rejects((await beginImport(other, async () => undefined)).finish(), /differ in/);
  }, ONE_NODE),
);

test(
  "kv copy-etcd copies a history of watch events that is too large for one gRPC message",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const move = await prepareMove(cluster, t);
    const value = "x".repeat(500_000);
    for (let n = 0; n < 55; n += 1)
      await move.source.write(...["a", "b", "c"].map((key) => put(key, value)));
    await move.copy().exits(0);
    await assertSameHistory(move, 55n, 56n);
    assert.deepEqual(await move.target.list("", 2n), await move.source.list("", 2n));
  }, ONE_NODE),
);

test(
  "an etcd user who may only read one prefix can copy it",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const { etcd, source, target, copy } = await prepareMove(cluster, t);
    for (const id of [1n, 2n]) await source.grant(id);
    await source.write(put("app/a", "v", 1n), put("other", "v", 2n));
    const expected = await source.list("app/");
    const setup = [
      "user add root:secret",
      "user add app:secret",
      "role add app",
      "role grant-permission app read app/ --prefix",
      "user grant-role app app",
      "auth enable",
    ];
    for (const command of setup) await etcd.ctl(...command.split(" "));
    const user = join(cluster.directory, "user");
    await writeFile(user, "app:secret");
    await copy("--prefix", "app/", "--from-user-file", user).exits(0);
    assert.deepEqual(await target.list(), expected);
    assert.deepEqual([await target.renew(1n), await target.renew(2n)], [600n, 0n]);
  }, ONE_NODE),
);
