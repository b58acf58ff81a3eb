/** Tests that a salvage compares the surviving member with the archive, and uses the newer data. */
import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  contentsOf,
  flipBit,
  runTool,
  type Site,
  scenario,
  type TestArchive,
  wipe,
} from "./archive.test-kit.ts";

/** Copies a node's directory, to simulate a member that stops receiving entries now. */
async function copyMember(archive: TestArchive, site: Site, name: string): Promise<string> {
  await site.node.terminate();
  const copy = join(archive.directory, name);
  cpSync(site.node.dataDir, copy, { recursive: true });
  return copy;
}

/** Sets up a lagging member's disk with one write, and a backup archive with two more. */
async function leaveBehind(archive: TestArchive) {
  const site = await archive.start();
  await site.save("old");
  const member = await copyMember(archive, site, "behind");
  await site.restart();
  await site.save("first");
  const last = await site.save("second");
  const file = join(archive.directory, "salvaged.kvsnap");
  const flags = ["--archive", archive.url, "--key-ring", site.node.keyRing];
  const salvage = (...others: readonly string[]) =>
    runTool("salvage", member, file, ...(others.length > 0 ? others : flags));
  return { site, member, file, last, salvage };
}

scenario(
  "a recovery from a lagging member adds the newer writes from the archive",
  async (archive) => {
    const { site, member, file, last, salvage } = await leaveBehind(archive);
    await site.node.terminate();
    await assert.rejects(runTool("salvage", member, file), /ARCHIVE_REQUIRED.*--archive URL/);
    await assert.rejects(salvage("--archive", archive.url), /ARCHIVE_KEY_MISSING.*--skip-archive/);
    renameSync(archive.root, `${archive.root}-unmounted`);
    await assert.rejects(salvage(), /ARCHIVE_REQUIRED.*--skip-archive/);
    assert.partialDeepStrictEqual(await salvage("--skip-archive"), { source: "member", keys: 1 });
    renameSync(`${archive.root}-unmounted`, archive.root);

    // With a damaged full backup, the recovery replays the archive's log onto the member's data.
    const segment = archive.segmentOf(last);
    flipBit(archive.files("*/parts/*/*")[0]);
    assert.partialDeepStrictEqual(await salvage(), { source: "archive", keys: 3 });
    flipBit(segment);
    const partial = await salvage();
    assert.partialDeepStrictEqual(partial, { source: "archive", keys: 2 });
    assert.match(partial.reason, /goes on to revision \d+.*can't be restored: ARCHIVE_DAMAGED/);
    flipBit(segment);

    await wipe(site.node);
    const restored = await runTool(
      "restore-snapshot",
      "--salvage",
      member,
      "--config",
      site.node.configFile,
    );
    assert.match(restored.salvaged.reason, /^the archive .* is ahead of /);
    await site.restart();
    assert.deepEqual(await contentsOf(site.client), { old: "", first: "", second: "" });
    assert.ok((await site.save("new")) > last);
  },
);

scenario(
  "recovery from a lagging member's disk uses a newer full backup, and a read-only store stays read-only",
  async (archive) => {
    const { site, file, salvage } = await leaveBehind(archive);
    const bridge = archive.files("*/log/*/*");
    await site.fullBackup();
    await site.save("third");
    await site.client.admin.demoteCluster();
    await site.node.terminate();
    for (const path of bridge) rmSync(path);
    const [part] = archive.files("*/parts/*/*").slice(-1);
    flipBit(part);
    const damaged = await salvage();
    assert.partialDeepStrictEqual(damaged, { source: "member", keys: 1, isReadOnly: true });
    assert.match(damaged.reason, /newest data that can be restored/);
    flipBit(part);
    assert.partialDeepStrictEqual(await salvage(), { source: "archive", keys: 4 });
    await wipe(site.node);
    await runTool("restore-snapshot", file, "--config", site.node.configFile);
    await site.restart();
    await assert.rejects(site.client.put("new", ""), { code: "DEMOTED" });
  },
);

scenario(
  "a recovery from a surviving member keeps its writes that never reached the archive",
  async (archive) => {
    const site = await archive.start();
    await site.restart({ backup: { url: "" } });
    await site.client.put("unarchived", "");
    const member = await copyMember(archive, site, "ahead");
    await wipe(site.node);
    const flags = ["--config", site.node.configFile, "--archive", archive.url];
    const { keys, salvaged } = await runTool("restore-snapshot", "--salvage", member, ...flags);
    assert.deepEqual([keys, salvaged.source], [1, "member"]);
    assert.match(salvaged.reason, /has every write that the archive has/);
  },
);
