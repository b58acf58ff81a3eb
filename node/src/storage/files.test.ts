// Contract tests for the real and the simulated `Files`, then tests of simulated faults.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import { SimulatedCrash, SimulatedFiles } from "../../testing/storage/simulated-files.ts";
import { StorageError } from "../mvcc/errors.ts";
import { type Files, readWhole, realFiles, writeAtomically } from "./files.ts";

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

type WithDirectory = (body: (files: Files, directory: string) => void) => void;

const onRealFiles: WithDirectory = (body) => {
  const directory = mkdtempSync(join(tmpdir(), "kv-files-"));
  try {
    body(realFiles, directory);
  } finally {
    rmSync(directory, { recursive: true });
  }
};

const onSimulatedFiles: WithDirectory = (body) => {
  const files = new SimulatedFiles(seededRandom(1));
  files.makeDirectory("/data");
  files.syncDirectory("/");
  body(files, "/data");
};

for (const [name, withDirectory] of [
  ["real", onRealFiles],
  ["simulated", onSimulatedFiles],
] as const) {
  describe(`basic operations of the ${name} file system`, () => {
    it("a file reads back chunks written at an offset, with a short read only at its end", () => {
      withDirectory((files, directory) => {
        const file = files.create(`${directory}/a`);
        file.write([bytesOf("hello "), bytesOf(""), bytesOf("world")], 3);
        file.sync();
        assert.equal(file.size(), 14);
        const into = new Uint8Array(20);
        assert.equal(file.read(into, 3), 11);
        assert.equal(textOf(into.subarray(0, 11)), "hello world");
        assert.equal(file.read(into, 14), 0);
        file.close();
        assert.equal(readWhole(files, `${directory}/a`)[0], 0);
      });
    });

    it("a truncated file reads as zeros where it has grown again", () => {
      withDirectory((files, directory) => {
        const file = files.create(`${directory}/a`);
        file.write([bytesOf("abcdef")], 0);
        file.truncate(2);
        file.truncate(4);
        file.close();
        assert.deepEqual([...readWhole(files, `${directory}/a`)], [97, 98, 0, 0]);
      });
    });

    it("creating an existing file fails, and so does opening a missing one", () => {
      withDirectory((files, directory) => {
        files.create(`${directory}/a`).close();
        assert.throws(() => files.create(`${directory}/a`), StorageError);
        assert.throws(() => files.open(`${directory}/b`), StorageError);
        assert.throws(() => files.unlink(`${directory}/b`), StorageError);
        assert.throws(() => files.list(`${directory}/b`), StorageError);
      });
    });

    it("files can be listed, replaced by a rename, unlinked, and removed with their directory", () => {
      withDirectory((files, directory) => {
        files.makeDirectory(`${directory}/sub`);
        files.makeDirectory(`${directory}/sub`);
        files.create(`${directory}/sub/x`).close();
        writeAtomically(files, `${directory}/b`, bytesOf("one"));
        writeAtomically(files, `${directory}/b`, bytesOf("two"));
        assert.equal(textOf(readWhole(files, `${directory}/b`)), "two");
        assert.deepEqual(files.list(directory), ["b", "sub"]);
        files.rename(`${directory}/sub`, `${directory}/moved`);
        assert.deepEqual(files.list(`${directory}/moved`), ["x"]);
        files.removeTree(`${directory}/moved`);
        files.removeTree(`${directory}/moved`);
        files.unlink(`${directory}/b`);
        assert.deepEqual(files.list(directory), []);
        assert.equal(files.exists(`${directory}/b`), false);
      });
    });
  });
}

describe("file operations on the real file system", () => {
  it("new files and directories are readable only by their owner", () => {
    onRealFiles((files, directory) => {
      files.makeDirectory(`${directory}/sub`);
      files.create(`${directory}/a`).close();
      assert.equal(statSync(`${directory}/sub`).mode & 0o777, 0o700);
      assert.equal(statSync(`${directory}/a`).mode & 0o777, 0o600);
    });
  });
});

describe("how the simulated file system behaves when an fsync fails", () => {
  it("a failed sync drops its dirty pages, so no later sync writes them", () => {
    const found = new Set<number | undefined>();
    for (let seed = 0; seed < 50; seed += 1) {
      const files = new SimulatedFiles(seededRandom(seed));
      const file = files.create("/a");
      files.syncDirectory("/");
      file.write([Uint8Array.of(1)], 0);
      files.failNext("sync", "EIO");
      assert.throws(() => file.sync(), { code: "IO" });
      file.sync();
      files.crash();
      found.add(readWhole(files, "/a")[0]);
    }
    assert.deepEqual(found, new Set([undefined, 1]));
  });
});

describe("the in-memory file system that simulates crashes and disk errors", () => {
  it("a simulated crash keeps synced data, and loses or tears the rest at sector boundaries", () => {
    const fates = new Set<string>();
    for (let seed = 0; seed < 300; seed += 1) {
      const files = new SimulatedFiles(seededRandom(seed));
      const file = files.create("/a");
      files.syncDirectory("/");
      file.write([new Uint8Array(1024).fill(1)], 0);
      file.sync();
      file.write([new Uint8Array(1024).fill(2)], 256);
      files.crash();
      const bytes = readWhole(files, "/a");
      assert.deepEqual([...bytes.subarray(0, 256)], [...new Uint8Array(256).fill(1)]);
      fates.add([256, 512, 1024].map((at) => bytes[at] ?? "-").join(""));
    }
    assert.deepEqual([...fates].sort(), ["11-", "112", "12-", "122", "21-", "212", "22-", "222"]);
  });

  it("a simulated crash loses file names whose directory wasn't synced", () => {
    const survived = new Set<boolean>();
    for (let seed = 0; seed < 20; seed += 1) {
      const files = new SimulatedFiles(seededRandom(seed));
      files.create("/a").sync();
      files.crash();
      survived.add(files.exists("/a"));
    }
    assert.equal(survived.size, 2);
  });

  it("simulated file operations fail once on demand, and when the disk is full", () => {
    const files = new SimulatedFiles(seededRandom(1));
    const file = files.create("/a");
    files.failNext("sync", "EIO");
    assert.throws(() => file.sync(), { code: "IO" });
    file.sync();
    files.limitCapacity(1100);
    file.write([new Uint8Array(1000)], 0);
    assert.throws(() => file.write([new Uint8Array(600)], 1000), { code: "DISK_FULL" });
    assert.equal(file.size(), 1024);
  });

  it("from an injected crash point on, simulated file operations fail until the simulated machine has restarted", () => {
    const files = new SimulatedFiles(seededRandom(1));
    const file = files.create("/a");
    files.syncDirectory("/");
    files.crashAfter(2);
    file.write([new Uint8Array(1)], 0);
    assert.throws(() => file.sync(), SimulatedCrash);
    assert.throws(() => file.sync(), SimulatedCrash);
    files.crash();
    assert.throws(() => file.sync(), { code: "IO" });
    files.open("/a").sync();
  });

  it("a simulated bit flip changes the data on disk, not only in the cache", () => {
    const files = new SimulatedFiles(seededRandom(1));
    const file = files.create("/a");
    files.syncDirectory("/");
    file.write([new Uint8Array(4)], 0);
    file.sync();
    files.flipBit("/a", 2, 7);
    files.crash();
    assert.deepEqual([...readWhole(files, "/a")], [0, 0, 128, 0]);
  });
});

it("a durable file finishes its write even if it's closed meanwhile", async (context) => {
  const path = join(mkdtempSync(join(tmpdir(), "kv-files-")), "a");
  context.after(() => rmSync(dirname(path), { recursive: true }));
  realFiles.create(path).close();
  const file = realFiles.openDurable(path);
  const written = new Promise((done) => file.write([bytesOf("ab"), bytesOf("c")], 1, done));
  file.close();
  assert.equal(await written, undefined);
  assert.deepEqual([...readWhole(realFiles, path)], [0, 97, 98, 99]);
});
