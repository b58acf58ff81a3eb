/** Tests restores of an unsharded store from an archive in a directory. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { ArchivedChange } from "@kvcluster/protocol";
import { programOf } from "../../program.test-kit.ts";
import { archived, contentsOf, scenario } from "./archive.test-kit.ts";

type Changes = { changes: ArchivedChange[]; omitted: number };

scenario(
  "a second restore includes the writes that were made after the first restore",
  async (archive) => {
    const site = await archive.start();
    const good = await site.save("first");
    const bad = await site.save("undone");
    await archive.restore(site, "--to", good);
    await site.save("second");
    await archive.restore(site);
    assert.deepEqual(await contentsOf(site.client), { first: "", second: "" });
    await archived(site.client);
    const { changes } = await archive.run<Changes>("changes", "--to", bad);
    assert.deepEqual(
      changes.map(({ revision }) => revision),
      [good, bad],
    );
    const oldest = ["--timeline", (await archive.list())[0]?.timeline ?? ""];
    await assert.rejects(archive.run("prune", ...oldest), /TIMELINE_IN_USE/);
    await assert.rejects(archive.run("prune", ...oldest, "--force", "--to", good), { code: 2 });
    await archive.run("prune", ...oldest, "--force");
    assert.equal(archive.files("*/keys/*").length, 2);
    assert.deepEqual(await archive.dump(), { first: "", second: "" });
  },
);

scenario(
  "a store recovered from one of its three volumes has all writes, and continues the same archive",
  async (archive) => {
    const site = await archive.start({ nodes: 3, settings: { backup: { intervalMs: 3_600_000 } } });
    await Promise.all(Array.from({ length: 50 }, (_, at) => site.client.put(`key-${at}`, "")));
    const [written, survivor] = [await contentsOf(site.client), await site.cluster.leader()];
    await Promise.all(site.cluster.nodes.map((node) => node.kill()));
    const next = await archive.blank({ shardOf: site.cluster });
    const tool = [programOf("node/src/bin/backup-tool.ts"), "restore-snapshot"];
    const flags = ["--salvage", survivor.dataDir, "--config", next.node.configFile];
    await promisify(execFile)(process.execPath, [...tool, ...flags], { env: {} });
    await next.restart();
    assert.deepEqual(await contentsOf(next.client), written);
    await archived(next.client);
    assert.deepEqual(await archive.dump(), written);
  },
);
