/** Archives that are damaged while their store runs, or that have two writers. */
import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync } from "node:fs";
import { eventually } from "../harness/polling.test-kit.ts";
import { flipBit, scenario, wipe } from "./archive.test-kit.ts";

scenario(
  "a damaged log file in the archive fails the restore test and leaves a gap, but old backups still expire",
  async (archive) => {
    const site = await archive.start();
    const [good, bad] = [await site.save("a"), await site.save("b")];
    await site.save("c");
    flipBit(archive.segmentOf(bad));
    await assert.rejects(archive.run("test"), /ARCHIVE_DAMAGED/);
    const status = await site.until("a new period begins", ({ periods }) => periods.length === 2);
    assert.equal(status.periods[0]?.to.revision, good);
    await site.until("it's reported", ({ lastTest }) => lastTest?.error === "ARCHIVE_DAMAGED");
    const lost = await site.save("d");
    await site.save("e");
    await site.node.kill();
    rmSync(archive.segmentOf(lost));
    await assert.rejects(archive.run("test"), /ARCHIVE_GAP/);
    await site.restart({ backup: { retentionMs: 0, fullBackupsMin: 1, graceMs: 0, scanMs: 500 } });
    await site.save("f");
    await eventually("old backups are deleted", () => archive.files("*/parts/*/*").length === 1);
    assert.partialDeepStrictEqual(await archive.run("test"), { keys: 6, recordError: "" });
    await site.until("it's reported", ({ lastTest }) => lastTest?.error === "");
  },
);

scenario(
  "an outdated clone of a volume stops, and the original's writes stay restorable",
  async (archive) => {
    const site = await archive.start();
    const { dataDir } = site.node;
    const common = await site.save("common");
    await site.node.terminate();
    cpSync(dataDir, `${dataDir}.clone`, { recursive: true });
    // Stop archiving the log, so that only a full backup has the original volume's later writes.
    await site.restart({ backup: { intervalMs: 3_600_000, checkpointMs: 3_600_000 } });
    for (let count = 0; count < 30; count += 1) await site.client.put("original", "");
    await site.fullBackup();
    await wipe(site.node);
    renameSync(`${dataDir}.clone`, dataDir);
    site.node.start();
    const hasStopped = async () => (await site.cluster.responses(site.node)).phase === "rolledBack";
    await eventually("it stops", hasStopped);
    assert.deepEqual(await archive.dump(), { common: "", original: "" });
    assert.deepEqual(await archive.dump(common + 10), { common: "", original: "" });
    assert.deepEqual(await archive.dump(common), { common: "" });
  },
);

scenario(
  "if a new, empty cluster writes to an existing archive, a restore makes the user choose between the two",
  async (archive) => {
    const site = await archive.start();
    await site.save("real");
    const { timeline } = await site.client.admin.backupStatus();
    await site.node.kill();
    await archive.start();
    await assert.rejects(archive.dump(), new RegExp(`TIMELINE_AMBIGUOUS.*${timeline}`));
    assert.deepEqual(await archive.dump("latest", "--timeline", timeline), { real: "" });
  },
);
