/** `kv copy-etcd` and `kv snapshot import-etcd` from a real etcd. */

import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { listLeases } from "../../../cli/src/copy-etcd/live-source.ts";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import {
  assertSameHistory,
  type Move,
  prepareMove,
  put,
  remove,
  type Store,
  startKv,
} from "./copy.test-kit.ts";

const ONE_NODE = { servesEtcd: true, nodes: 1 };
const SESSION = 2n ** 63n - 1n;
const UNUSED = 1n;
/** A value of about the largest size that etcd accepts. */
const LARGE = "x".repeat(1.5 * 2 ** 20 - 100);

/**
 * Writes a history whose beginning is compacted.
 * @returns the compact revision
 */
async function writeHistory({ etcd, source }: Move): Promise<bigint> {
  for (const id of [SESSION, UNUSED, 2n]) await source.grant(id);
  await source.fill("many/", 6);
  await source.write(put("large", LARGE));
  await source.write(put("session", "a", SESSION), put("ended", "b", 2n), put("quiet/a", ""));
  for (let n = 0; n < 10; n += 1) await source.write(put("hot", `${n}`));
  const base = await source.write(put("hot"), put("new"), remove("many/0/"));
  await etcd.ctl("compact", `${base}`);
  await etcd.ctl("lease", "revoke", "2");
  for (let n = 0; n < 10; n += 1) await source.write(put("hot", `${n}`));
  await source.write(put("large", LARGE.toUpperCase()));
  return base;
}

test(
  "an import into a new store preserves etcd's revisions, history and leases",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const move = await prepareMove(cluster, t);
    const { etcd, source, target, application } = move;
    const base = await writeHistory(move);
    await source.grant(3n);
    const copy = move.copy("--follow");
    await copy.prints(/press Ctrl-C/);
    const admin = cluster.at(await cluster.leader());
    await assert.rejects(admin.put("stray", "write"), { code: "IMPORT_IN_PROGRESS" });
    await assert.rejects(application.list(), /IMPORT_IN_PROGRESS/);
    await assert.rejects(target.events(base, base), /interrupted/);
    assert.partialDeepStrictEqual((await admin.status()).alarms, [{ code: "IMPORT_IN_PROGRESS" }]);
    await copy.prints(/lag: 0 revisions/);
    await eventually("the session has aged", async () => (await source.remaining(SESSION)) < 597n);

    copy.signal("SIGSTOP");
    await etcd.ctl("lease", "revoke", "3");
    await source.grant(4n);
    await source.fill("more/", 25);
    const last = await source.write(remove("m"), put("hot"));
    const finished = copy.finish();
    copy.signal("SIGCONT");
    await finished;

    const remaining = await application.remaining(SESSION);
    assert.ok(
      remaining <= 597n && remaining >= (await source.remaining(SESSION)),
      `${remaining} s`,
    );
    assert.deepEqual(await listLeases(target), [UNUSED, 4n, SESSION]);
    for (const id of [SESSION, UNUSED]) assert.equal(await application.renew(id), 600n);
    await assertSameHistory(move, base, last);
    await assert.rejects(target.list("", base - 1n), /compacted/);
    assert.equal(await application.write(put("quiet/a")), last + 1n);
    assert.equal((await application.events(base, last + 1n, "quiet/")).length, 1);
    assert.match(await move.copy().exits(1), /has changed since it imported/);
  }, ONE_NODE),
);

if (isLong) {
  test(
    "a prefix copied into a store with data keeps the order in which its keys were created",
    DEADLINE,
    onCluster(async (cluster, t) => {
      const { source, target, copy } = await prepareMove(cluster, t);
      const queueOf = async (store: Store): Promise<readonly string[]> => {
        const kvs = (await store.list("q/")).toSorted((a, b) =>
          Number(a.createRevision - b.createRevision),
        );
        return kvs.map(({ key, value, lease }) => `${key} ${value} ${lease}`);
      };
      await target.write(put("other"), put("q/a"));
      for (const id of [SESSION, UNUSED]) await source.grant(id);
      for (const name of "cbac") await source.write(put(`q/${name}`, name, SESSION));
      await source.fill("q/jobs/", 3);
      assert.match(await copy("--prefix", "q/", "--keep-revisions").exits(1), /isn't new/);
      const running = copy("--prefix", "q/", "--follow");
      await running.prints(/press Ctrl-C/);
      running.signal("SIGSTOP");
      await source.write(remove("q/c"));
      for (const name of "czy") await source.write(put(`q/${name}`));
      running.signal("SIGCONT");
      await eventually("the changes are copied", async () => (await target.list("q/y")).length > 0);
      assert.deepEqual(await queueOf(target), await queueOf(source));

      running.signal("SIGSTOP");
      for (let n = 0; n < 100; n += 1) await source.write(put(`q/late/${n}`));
      await source.write(remove("q/jobs/"));
      const finished = running.finish();
      running.signal("SIGCONT");
      await finished;
      assert.deepEqual(await queueOf(target), await queueOf(source));
      assert.deepEqual(await listLeases(target), [UNUSED, SESSION]);
      assert.equal((await target.list("other")).length, 1);
    }, ONE_NODE),
  );

  test(
    "an import brings etcd's users and roles, and changes none that the target has",
    DEADLINE,
    onCluster(async (cluster, t) => {
      const move = await prepareMove(cluster, t);
      await move.source.write(put("shop/a"));
      await addAccounts(move);
      await move.etcd.ctl("role", "add", "taken");
      await move.etcd.ctl("user", "grant-role", "shop", "taken");
      const { admin } = cluster.client();
      await admin.putRole("taken", { permissions: [{ key: "secret", verbs: ["read"] }] });
      const output = await move.copy("--keep-revisions").exits(0);
      assert.match(output, /Skipped role "taken": the target has it with other permissions/);
      assert.match(output, /need a new password .*: \["anna","shop"\]/);
      await assertAccounts(cluster, 0);
    }, ONE_NODE),
  );

  test(
    "a snapshot file is imported with its history, unless it's damaged",
    DEADLINE,
    onCluster(async (cluster, t) => {
      const move = await prepareMove(cluster, t);
      const base = await writeHistory(move);
      const last = await move.source.write(remove("many/1"));
      await addAccounts(move);
      const file = join(cluster.directory, "etcd.db");
      await move.etcd.ctl("snapshot", "save", file);
      await writeFile(`${file}.bad`, (await readFile(file)).fill(0x55, 9000, 9008));
      const run = (path: string) => startKv(t, cluster, ["snapshot", "import-etcd", path, move.to]);
      assert.match(await run(`${file}.bad`).exits(1), /SHA-256 is wrong/);
      assert.doesNotMatch(await run(file).exits(0), /need a new password/);
      await assertAccounts(cluster, 1);
      assert.deepEqual([await logIn(cluster, "password"), await logIn(cluster, "x")], [200, 401]);
      await assertSameHistory(move, base, last);
      assert.deepEqual(await listLeases(move.target), [UNUSED, SESSION]);
      assert.equal(await move.application.renew(SESSION), 600n);
      assert.equal(await move.application.write(put("hot")), last + 1n);
    }, ONE_NODE),
  );
}

async function addAccounts({ etcd }: Move): Promise<void> {
  await etcd.ctl("user", "add", "anna", "--no-password");
  await etcd.ctl("user", "add", "shop:password");
  await etcd.ctl("role", "add", "shop");
  await etcd.ctl("role", "grant-permission", "shop", "readwrite", "shop/", "--prefix");
  await etcd.ctl("user", "grant-role", "shop", "shop");
}

/**
 * Logs in as `shop`.
 * @returns the response's status
 */
async function logIn({ nodes }: TestCluster, password: string): Promise<number> {
  const response = await fetch(`${nodes[0]?.clientAddress}/v1/login`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: "shop", password }),
  });
  await response.arrayBuffer();
  return response.status;
}

async function assertAccounts(cluster: TestCluster, passwords: number): Promise<void> {
  const { admin } = cluster.client();
  const users = await admin.users();
  assert.deepEqual(
    users.map(({ passwordIds, ...user }) => ({ ...user, passwords: passwordIds.length })),
    [
      { name: "anna", passwords: 0, roles: [] },
      { name: "shop", passwords, roles: ["shop"] },
    ],
  );
  const { permissions } = await admin.role("shop");
  assert.deepEqual(permissions, [{ key: "shop/", prefix: true, verbs: ["read", "write"] }]);
}
