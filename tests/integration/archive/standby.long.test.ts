/** Tests read-only primaries, forced failovers, and standbys that find damage or are killed. */
import assert from "node:assert/strict";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join, relative } from "node:path";
import type { RestorePlan } from "@kvcluster/protocol";
import { PutRequest, RangeRequest, type RequestOp } from "@kvcluster/protocol/etcd";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { archived, contentsOf, flipBit, scenario } from "./archive.test-kit.ts";

const DEMOTED = { code: "DEMOTED" };

scenario(
  "a demoted store serves reads and retries of completed writes, but rejects new writes",
  async (archive) => {
    const site = await archive.start({ servesEtcd: true });
    const { client } = site;
    const { id } = await site.http("POST", "/v1/leases", { json: { ttlMs: 600_000 } });
    const first = await site.http("PUT", "/v1/kv/once", { key: "first" });
    await site.http("PUT", "/v1/kv/leased?ttl=2000");
    await client.admin.demoteCluster();
    const frozen = await contentsOf(client);
    await site.restart();
    const expiredMs = Date.now() + 2500;
    assert.partialDeepStrictEqual((await client.status()).alarms, [DEMOTED]);
    assert.deepEqual(await site.http("PUT", "/v1/kv/once", { key: "first" }), first);
    const puts = [{ type: "put", key: "new", value: "" }];
    for (const [method, path, options] of [
      ["PUT", "/v1/kv/new", { key: "second" }],
      ["PUT", "/v1/kv/new?ttl=5000"],
      ["DELETE", "/v1/kv/once"],
      ["DELETE", "/v1/kv?prefix=o"],
      ["POST", "/v1/batch", { json: { operations: puts } }],
      ["POST", "/v1/txn", { json: { success: puts } }],
      ["POST", "/v1/leases", { json: { ttlMs: 5000 } }],
      ["DELETE", `/v1/leases/${id}`],
      // Lease renewals are rejected, or a client could keep a lock that the new primary reassigns.
      ["POST", `/v1/leases/${id}/renew`],
    ] as const)
      assert.partialDeepStrictEqual(await site.http(method, path, options), DEMOTED);

    const token = await site.cluster.adminToken();
    using etcd = new GrpcClient(`http://${site.node.etcdAddress}`, { token });
    const [ID, key] = [BigInt(String(id)), Buffer.from("once")];
    const failedPrecondition = /9: .*demoted/;
    const txn = (one: RequestOp) => etcd.call("Txn", { compare: [], success: [one], failure: [] });
    const put = { ...PutRequest.decode(Buffer.of()), key };
    const range = { ...RangeRequest.decode(Buffer.of()), key };
    await assert.rejects(etcd.call("Put", put), failedPrecondition);
    await assert.rejects(txn({ request: { $case: "requestPut", value: put } }), failedPrecondition);
    await assert.rejects(etcd.call("LeaseGrant", { ID: 0n, TTL: 60n }), failedPrecondition);
    await assert.rejects(etcd.call("LeaseRevoke", { ID }), failedPrecondition);
    await assert.rejects(etcd.call("LeaseKeepAlive", { ID }), failedPrecondition);
    assert.ok((await txn({ request: { $case: "requestRange", value: range } })).succeeded);
    assert.ok((await etcd.call("LeaseTimeToLive", { ID, keys: false })).TTL > 0n);

    await archived(client, 1, expiredMs);
    assert.deepEqual(await contentsOf(client), frozen);
    await client.admin.promoteCluster();
    await etcd.call("LeaseKeepAlive", { ID });
    assert.ok("revision" in (await site.http("PUT", "/v1/kv/new", { key: "second" })));
    await eventually("the lease expires", async () => (await client.get("leased")) === null);
    assert.deepEqual(await contentsOf(client), { once: "", new: "" });
  },
);

scenario(
  "a standby survives archive damage and a missing encryption key, and its forced promotion stops the primary's writes",
  async (archive) => {
    const primary = await archive.start();
    const next = await archive.blank({ shardOf: primary.cluster });
    archive.keyFlags = ["--key-ring", next.node.keyRing];
    const standby = archive.follow(next.node);
    await standby.reaches(await primary.save("first"));
    await primary.rotate("key-2");
    await eventually("it lacks the key", () => standby.log().includes("ARCHIVE_KEY_MISSING"));
    assert.ok(!existsSync(standby.statusFile));
    writeFileSync(next.node.keyRing, "{");
    flipBit(archive.segmentOf(await primary.save("second")));
    await eventually("it reads the key ring", () => standby.log().includes("KEY_RING_INVALID"));
    copyFileSync(primary.node.keyRing, next.node.keyRing);
    await standby.reaches(await primary.save("third"));
    const plan = await archive.run<RestorePlan>("plan", "--promote", "forced");
    assert.ok(Number(plan.promotion?.lostMsMax) > 0);
    await standby.promote(plan);
    await next.restart();
    assert.deepEqual(await contentsOf(next.client), { first: "", second: "", third: "" });
    await primary.until("it's fenced", ({ demotedAt }) => demotedAt !== null);
    await assert.rejects(primary.client.admin.promoteCluster(), /a standby has taken over/);
    await assert.rejects(primary.client.put("late", ""), DEMOTED);
    for (const path of archive.files("*/markers/promoted-*")) rmSync(path);
    await assert.rejects(primary.client.admin.promoteCluster(), /a standby has taken over/);
    await primary.client.admin.promoteCluster({ force: true });
  },
);

scenario(
  "a standby that can't write to the archive skips a damaged log segment by using the next full backup",
  async (archive) => {
    const [primary, next] = [await archive.start(), await archive.blank()];
    const segment = archive.segmentOf(await primary.save("first"));
    flipBit(segment);
    // Give the standby a view of the archive in which it can't record damage, even as root.
    const view = join(archive.directory, "view");
    const shard = relative(archive.root, segment).replace(/\/.*/, "");
    mkdirSync(join(view, shard), { recursive: true });
    for (const name of [
      "timelines",
      ...["log", "full", "parts", "keys"].map((one) => join(shard, one)),
    ])
      symlinkSync(join(archive.root, name), join(view, name));
    symlinkSync("nowhere/markers", join(view, shard, "markers"));
    archive.url = `file://${view}`;
    const standby = archive.follow(next.node);
    await eventually("it can't mark the damage", () => standby.log().includes("isn't recorded"));
    await primary.fullBackup();
    await standby.reaches(await primary.save("second"));
  },
);

scenario(
  "a killed standby resumes from the data on its volume, and so does a restore on that volume",
  async (archive) => {
    const [primary, next] = [await archive.start(), await archive.blank()];
    const { dataDir, configFile } = next.node;
    await primary.client.put("large", "x".repeat(5000));
    await primary.fullBackup();
    const killed = archive.follow(next.node);
    await killed.reaches(await primary.save("first"));
    await killed.kill();
    assert.ok(!existsSync(`${dataDir}/member`));
    // Corrupt the full backups, so that the standby can't start over from one.
    for (const part of archive.files("*/parts/*/*")) flipBit(part);
    const standby = archive.follow(next.node);
    await standby.reaches(await primary.save("second"));
    const plan = await archive.run<RestorePlan>("plan", "--promote", "forced");
    await standby.promote(plan);
    // Simulate a promotion that was interrupted at its last step.
    renameSync(`${dataDir}/member`, `${dataDir}/member.new`);
    await archive.run("restore", "--config", configFile, "--plan", JSON.stringify(plan));
    await next.restart();
    assert.deepEqual(await contentsOf(next.client), await contentsOf(primary.client));
    assert.ok(!existsSync(`${dataDir}/standby`));
  },
);
