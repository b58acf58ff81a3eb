/** Tests that the simulated power cut drops exactly the data that wasn't synced. */
import assert from "node:assert/strict";
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  writeSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { PowerLossDisk } from "../linearizability/power-loss-disk.test-kit.ts";

function syncDirectory(directory: string): void {
  const descriptor = openSync(directory, "r");
  fsyncSync(descriptor);
  closeSync(descriptor);
}

function write(path: string, text: string, { isSynced }: { readonly isSynced: boolean }): void {
  const descriptor = openSync(path, "a");
  writeSync(descriptor, text);
  if (isSynced) fdatasyncSync(descriptor);
  closeSync(descriptor);
}

test("power loss keeps what was synced and drops what was not", async () => {
  const directory = makeDirectory();
  const disk = new PowerLossDisk(directory);
  try {
    mkdirSync(disk.data);
    const file = join(disk.data, "log");
    write(file, "synced,", { isSynced: true });
    syncDirectory(disk.data);
    write(file, "not synced", { isSynced: false });
    write(join(disk.data, "never"), "x", { isSynced: false });
    assert.equal(readFileSync(file, "utf8"), "synced,not synced", "the page cache has it");
    await disk.cutPower();
    assert.throws(() => write(file, "after", { isSynced: true }), { code: "EIO" });
    await disk.comeBack();
    assert.equal(readFileSync(file, "utf8"), "synced,");
    assert.equal(existsSync(join(disk.data, "never")), false);
    write(file, "again", { isSynced: true });
    await disk.cutPower();
    await disk.comeBack();
    assert.equal(readFileSync(file, "utf8"), "synced,again");
  } finally {
    disk.remove();
  }
});

test("a frozen disk blocks writes until it's thawed", async () => {
  const directory = makeDirectory();
  const disk = new PowerLossDisk(directory);
  try {
    mkdirSync(disk.data);
    await disk.freeze();
    let isOpen = false;
    const opening = open(join(disk.data, "late"), "w").then((handle) => {
      isOpen = true;
      return handle;
    });
    // A later write outside the frozen file system completes, so the disk isn't merely slow.
    const beside = await open(join(directory, "beside"), "w");
    await beside.write("x");
    await beside.sync();
    await beside.close();
    assert.equal(isOpen, false);
    await disk.thaw();
    await (await opening).close();
  } finally {
    disk.remove();
  }
});
