/** A restore from an archive with damaged objects. */
import assert from "node:assert/strict";
import { contentsOf, flipBit, scenario, wipe } from "./archive.test-kit.ts";

scenario(
  "a restore bypasses a damaged archive file if it can, and otherwise reports the last restorable revision",
  async (archive) => {
    const site = await archive.start();
    const good = await site.save("a");
    await site.fullBackup();
    const bad = await site.save("b");
    await wipe(site.node);
    const [part, segment] = [archive.files("*/parts/*/*").at(-1), archive.segmentOf(bad)];
    // Corrupt a byte of the key ring's ID in the full backup.
    flipBit(part, 10);
    assert.deepEqual(await archive.dump(), { a: "", b: "" });
    await assert.rejects(archive.run("test"), /ARCHIVE_DAMAGED.*parts/);
    flipBit(part, 10);
    flipBit(segment);
    await assert.rejects(archive.restore(site), new RegExp(`ARCHIVE_DAMAGED.*revision ${good}`));
    assert.deepEqual(await archive.dump(good), { a: "" });
    await assert.rejects(archive.run("test"), /ARCHIVE_DAMAGED.*log/);
    // Flip the bit back to repair the damaged log segment, as the error message advises.
    flipBit(segment);
    await archive.run("test");
    assert.deepEqual(archive.files("*/markers/damaged-*"), []);
    await archive.restore(site);
    assert.deepEqual(await contentsOf(site.client), { a: "", b: "" });
  },
);
