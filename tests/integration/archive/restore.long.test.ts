/** Restores in special cases: expired leases, recreated clusters, gaps and large deletes. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import type { ArchivedChange } from "@kvcluster/protocol";
import { eventually } from "../harness/polling.test-kit.ts";
import { archived, contentsOf, loseAll, moment, scenario } from "./archive.test-kit.ts";

type Changes = { changes: ArchivedChange[]; omitted: number };

scenario(
  "a restore to a past revision includes a key whose lease has expired since then",
  async (archive) => {
    const site = await archive.start();
    const revision = Number((await site.http("PUT", "/v1/kv/leased?ttl=2000"))["revision"]);
    await archived(site.client, revision + 1);
    assert.deepEqual(await archive.dump(revision), { leased: "" });
    assert.deepEqual(await archive.dump(), {});
    await archive.restore(site, "--to", revision);
    await eventually("it expires again", async () => (await site.client.get("leased")) === null);
  },
);

scenario(
  "a recreated cluster restores from its archive instead of starting empty, but never overwrites data",
  async (archive) => {
    assert.deepEqual(await archive.run("plan", "--allow-empty"), { isEmpty: true });
    await assert.rejects(archive.run("plan"), /ARCHIVE_EMPTY/);
    const site = await archive.start();
    await site.save("kept");
    for (let round = 0; round < 2; round += 1) {
      await loseAll(site.node);
      const plan = JSON.stringify(await archive.run("plan", "--allow-empty"));
      await archive.restore(site, "--plan", plan);
      await archived(site.client);
    }
    const timelines = await archive.list();
    const ids = timelines.map(({ timeline }) => timeline);
    assert.deepEqual(
      timelines.map(({ parent }) => parent),
      [null, ids[0], ids[1]],
    );
    await site.node.kill();
    const over = ["--config", site.node.configFile, "--to", 1];
    await assert.rejects(archive.run("restore", ...over), /already/);
    assert.deepEqual(Object.keys(await archive.run("restore", ...over, "--if-blank")), [
      "identity",
    ]);
    await site.restart({ backup: { url: "" } });
    assert.deepEqual(await contentsOf(site.client), { kept: "" });
    // Delete the archive's oldest objects, as a bucket's lifecycle rule would.
    for (const path of archive.files("timelines/*")) rmSync(path);
    await assert.rejects(archive.run("plan", "--allow-empty"), /ARCHIVE_DAMAGED.*timelines/);
  },
);

scenario(
  "a restore to a time without writes succeeds, but one to a time that the archive doesn't cover fails",
  async (archive) => {
    const early = await moment();
    const site = await archive.start();
    const revision = await site.save("before");
    const idle = await moment();
    await archived(site.client, revision, Date.parse(idle));
    const gap = await site.makeGap();
    await site.save("after");
    assert.deepEqual(await archive.dump(idle), { before: "" });
    assert.deepEqual(await archive.dump(), { before: "", gap: "", after: "" });
    const nearest = new RegExp(`ARCHIVE_GAP.*in a gap.*revision ${revision} .* or to revision`);
    for (const to of [gap.time, gap.revision]) await assert.rejects(archive.dump(to), nearest);
    await assert.rejects(archive.dump(early), /ARCHIVE_GAP.*before the oldest/);
    await assert.rejects(archive.dump("2999-01-01T00:00:00+02:00"), /ARCHIVE_GAP.*after the end/);
    await assert.rejects(archive.dump(idle.slice(0, -1)), { code: 2 });
  },
);

scenario(
  "the large revision jump after a restore causes no extra full backup, and no scan of the skipped revisions",
  async (archive) => {
    const site = await archive.start();
    await archive.restore(site);
    await archived(site.client);
    const revision = await site.save("key");
    assert.ok(revision > 2 ** 50);
    const { periods, fullBackups } = await site.until("it reports", () => true);
    assert.deepEqual([periods.length, fullBackups.length], [1, 1]);
    assert.equal(archive.files("*/parts/*/*").length, 2);
    const listed = await archive.run<Changes>("changes", "--from", 1);
    assert.partialDeepStrictEqual(listed, { changes: [{ revision, puts: 1 }], omitted: 0 });
    await assert.rejects(archive.dump(2 ** 40), /ARCHIVE_GAP.*in a gap/);
  },
);

scenario("a restore stops just before a huge range delete of large values", async (archive) => {
  const site = await archive.start();
  const { client } = site;
  for (let batch = 0; batch < 100; batch += 1) {
    const keys = Array.from({ length: 100 }, (_, at) => `${"long/".repeat(40)}${batch}/${at}`);
    const bytes = (at: number): number => (at === 0 ? 150_000 : 10 * at);
    await client.batch(keys.map((key, at) => ({ type: "put", key, value: key.padEnd(bytes(at)) })));
    if (batch === 50) await client.admin.startFullBackup();
  }
  await site.until("the full backup ends", ({ runningFull }) => runningFull === null);
  const expected = { ...(await contentsOf(client)), last: "" };
  await client.put("last", "");
  const { revision } = await client.deleteRange({ prefix: "long/" });
  await client.compact(revision);
  await site.save("later");
  const { changes } = await archive.run<Changes>("changes", "--deletes");
  assert.partialDeepStrictEqual(changes, [{ revision, deletes: 10_000 }]);
  await loseAll(site.node);
  await archive.restore(site, "--to", revision - 1);
  await client.compact(await site.save("last"));
  assert.deepEqual(await contentsOf(client), expected);
  assert.partialDeepStrictEqual(await archive.run("test"), { keys: 10_001 });
});
