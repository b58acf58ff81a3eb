/** Tests continuous backups against a real S3 server with injected faults. */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, afterEach } from "node:test";
import { openStore } from "../../../node/src/backup/stores/open-store.ts";
import { metric } from "../harness/metric.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { startS3Server } from "../harness/s3-server.test-kit.ts";
import { archived, contentsOf, SHORT_LOG, type Site, scenario } from "./archive.test-kit.ts";

const server = await startS3Server({ tls: true });
const { proxy } = server;
after(() => server.stop());
afterEach(() => {
  proxy.fault = null;
});

const MIB = 2 ** 20;
const EAGER_RETENTION = { retentionMs: 0, fullBackupsMin: 1, scanMs: 1000 };

function reports(site: Site, cause: RegExp): Promise<unknown> {
  return site.until(`it reports ${cause}`, ({ problems }) =>
    problems.some(({ task, code, message }) => cause.test(`${task} ${code} ${message}`)),
  );
}

scenario(
  "deleting expired backups keeps every point reported as restorable, and doesn't break a running restore",
  async (archive) => {
    archive.url = server.url("retention");
    const site = await archive.start({ settings: { backup: EAGER_RETENTION } });
    const saveRevision = (revision: number) => site.save("revision", String(revision));
    await saveRevision(2);
    const gets = proxy.requests.get;
    proxy.fault = (call) => (call === "get" ? "5xx" : null);
    const restoring = archive.dump(2);
    await eventually("the restore has begun", () => proxy.requests.get > gets);
    await saveRevision(3);
    await site.fullBackup();
    await site.until("its backup expires", ({ periods }) => periods[0]?.from.revision === 3);
    proxy.fault = null;
    assert.deepEqual(await restoring, { revision: "2" });
    await archive.run("test");
    await site.restart({ backup: { graceMs: 0 } });
    const store = openStore(archive.url);
    for (const revision of [4, 6]) {
      await saveRevision(revision);
      const { clusterId } = await site.fullBackup();
      await saveRevision(revision + 1);
      const manifests = async () => (await store.list(`${clusterId.slice(-8)}/full`)).objects;
      await eventually(
        "the tested and the newest remain",
        async () => (await manifests()).length === 2,
      );
      // Wait until the cleanup of expired backups has deleted their marker objects, its last step.
      await eventually("the pass ends", async () => {
        const { objects } = await store.list(`${clusterId.slice(-8)}/markers`);
        return objects.filter(({ name }) => !/^(claimed|confirmed)-/.test(name)).length === 1;
      });
      const periods = (await archive.list())[0]?.periods ?? [];
      assert.equal(periods[0]?.from.revision, 3);
      for (const { from, to } of periods)
        for (let point = from.revision; point <= to.revision; point += 1)
          assert.deepEqual(await archive.dump(point), { revision: String(point) });
    }
  },
);

scenario(
  "an unresponsive or unreachable backup bucket doesn't block writes or fill the node's disk",
  async (archive) => {
    archive.url = server.url("outage");
    const log = { ...SHORT_LOG, bytesMax: 4 * MIB, segmentBytes: MIB };
    const site = await archive.start({ settings: { log } });
    const before = await site.save("key", "before");
    const standby = archive.follow((await archive.blank()).node);
    await standby.reaches(before);
    for (const [fault, problem] of [
      ["down", /log ECONNRESET/],
      ["silent", /log ETIMEDOUT/],
    ] as const) {
      proxy.fault = fault;
      for (let count = 0; count < 50; count += 1) await site.client.put("key", "x".repeat(MIB / 4));
      await eventually(
        "the log is within its limit",
        async () => (await metric(site.node, "kvcluster_log_size_bytes")) < 8 * MIB,
      );
      await reports(site, problem);
      await eventually("the standby isn't ready", () => !existsSync(standby.statusFile));
    }
    proxy.fault = null;
    await standby.reaches(await site.save("key", "after"));
    await site.until(
      "it has recovered",
      ({ problems, periods }) => problems.length === 0 && periods.length > 1,
    );
    assert.deepEqual(await archive.dump(before), { key: "before" });
    assert.deepEqual(await archive.dump(), { key: "after" });
  },
);

scenario(
  "turning off a failing continuous backup lets the node trim the Raft log entries that it kept for upload",
  async (archive) => {
    archive.url = server.url("off");
    const site = await archive.start({ settings: { log: SHORT_LOG } });
    proxy.fault = "5xx";
    await reports(site, /log ServiceUnavailable/);
    const { lastIndex } = await site.logRange();
    for (let count = 0; count < 100; count += 1) await site.client.put("key", "");
    await site.until("the lag grows", ({ lagMs }) => lagMs > 2000);
    assert.ok((await site.logRange()).firstIndex <= lastIndex);
    await site.restart({ backup: { url: "" } });
    await eventually(
      "it's trimmed",
      async () => (await site.logRange()).firstIndex > lastIndex + 50,
    );
    await assert.rejects(site.client.admin.startFullBackup(), { code: "BACKUP_DISABLED" });
  },
);

scenario("in a rolling restart, each new leader resumes archiving at once", async (archive) => {
  // Make checkpoints rare, to show that a new leader doesn't wait for one.
  const settings = { log: SHORT_LOG, backup: { checkpointMs: 3_600_000 } };
  const site = await archive.start({ nodes: 3, settings });
  const { fullBackups } = await site.until("it's listed", ({ isListed }) => isListed);
  for (const round of [1, 2, 3]) {
    await Promise.all(Array.from({ length: 50 }, (_, at) => site.client.put(`${round}/${at}`, "")));
    const leader = await site.cluster.leader();
    await leader.terminate();
    leader.start();
    await site.save("round", String(round));
    await site.cluster.isReady(leader);
  }
  const status = await site.until(
    "no entry waits",
    ({ lagMs, isListed }) => isListed && lagMs === 0,
  );
  assert.deepEqual([status.periods.length, status.fullBackups], [1, fullBackups]);
  assert.deepEqual(await archive.dump(), await contentsOf(site.client));
});

scenario("the status names wrong credentials, CA, region or settings", async (archive) => {
  const site = await archive.start();
  const restartWith = (parameters: Record<string, string | null>) => {
    archive.url = server.url("wrong", parameters);
    return site.restart({ backup: { url: archive.url } });
  };
  await restartWith({ caFile: null });
  await reports(site, /certificate/);
  await assert.rejects(archive.run("plan", "--allow-empty"), /certificate/);
  // SeaweedFS accepts any region, so the proxy returns AWS's error for a wrong one.
  proxy.fault = "wrong-region";
  const write = (secret: string): void => {
    for (const [name, text] of Object.entries({
      ...server.credentials,
      AWS_SECRET_ACCESS_KEY: secret,
    }))
      writeFileSync(join(archive.directory, name), text);
  };
  write("wrong");
  await restartWith({ credentialsDirectory: archive.directory });
  await reports(site, /PermanentRedirect.*eu-west-1/);
  proxy.fault = null;
  await reports(site, /SignatureDoesNotMatch/);
  write(server.credentials.AWS_SECRET_ACCESS_KEY);
  await site.save("key");
  assert.deepEqual(await archive.dump(), { key: "" });
  await site.restart({ backup: { timeZone: "Europe/Nowhere" } });
  await reports(site, /BACKUP_SETTING_INVALID.*timeZone/);
});

scenario(
  "expired backups under a nested bucket prefix are eventually deleted, despite a replaced member and denied deletes",
  async (archive) => {
    archive.url = server.url("team/prod/shop");
    const neighbor = openStore(server.url("team/prod/shop-2"));
    await neighbor.put("kept", Buffer.from("x"));
    const site = await archive.start({ settings: { backup: { ...EAGER_RETENTION, graceMs: 0 } } });
    const { cluster } = site;
    proxy.fault = "denied-deletes";
    await site.save("first");
    const { clusterId } = await site.fullBackup();
    await reports(site, /delete AccessDenied/);
    await site.save("second");
    const renamed = await cluster.addProcess("renamed");
    await cluster.admit(renamed);
    await cluster.isComplete();
    await eventually("the old member is removed", async () => {
      const old = (await cluster.at(renamed).members()).find(({ name }) => name !== "renamed");
      if (old !== undefined) await cluster.at(renamed).admin.removeMember(old.id);
    });
    await cluster.leader([renamed]);
    await site.node.destroy();
    proxy.fault = null;
    const manifests = () => openStore(archive.url).list(`${clusterId.slice(-8)}/full`);
    await eventually("one backup remains", async () => (await manifests()).objects.length === 1);
    await archived(cluster.at(renamed), 1, Date.now());
    assert.deepEqual(await archive.dump(), { first: "", second: "" });
    assert.ok(await neighbor.get("kept"));
  },
);
