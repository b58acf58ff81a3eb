// Tests how a node handles the possible contents of its data directory.
import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { describe, it } from "node:test";
import { describeTree } from "../../../../tests/directory-tree.test-kit.ts";
import {
  type Incarnation,
  type Member,
  toClusterId,
  toIncarnation,
  toNodeId,
} from "../../raft/index.ts";
import type { JoinRequest } from "../../replica/index.ts";
import { type DataDir, openDataDir } from "./data-dir.ts";

const ADDRESSES = { peerAddress: "127.0.0.1:5101", clientAddress: "http://127.0.0.1:5001" };

const DATA_DIR_MODULE = import.meta.resolve("./data-dir.ts");

async function withPath(body: (path: string) => unknown): Promise<void> {
  const parent = await mkdtemp(join(tmpdir(), "kv-directory-"));
  try {
    await body(join(parent, "data"));
  } finally {
    await rm(parent, { recursive: true });
  }
}

function open(path: string, onNotice: (text: string) => void = () => undefined): DataDir {
  return openDataDir(path, { name: "node-1", onNotice });
}

function membersWith(incarnation: Incarnation): readonly Member[] {
  return [
    { id: toNodeId(9), incarnation, name: "node-1", ...ADDRESSES, role: "learner" },
    {
      id: toNodeId(1),
      incarnation: toIncarnation("0".repeat(32)),
      name: "node-0",
      ...ADDRESSES,
      role: "voter",
    },
  ];
}

function bootstrapped(path: string): void {
  const directory = open(path);
  directory.bootstrap(ADDRESSES);
  directory.close();
}

describe("creating and reopening a node's data directory", () => {
  it("a data directory is blank at first, and belongs to a node after bootstrap", async () => {
    await withPath((path) => {
      const blank = open(path);
      assert.equal(blank.identity, null);
      const identity = blank.bootstrap(ADDRESSES);
      assert.match(identity.clusterId, /^[0-9a-f]{32}$/);
      assert.deepEqual([identity.nodeId, identity.name], [1, "node-1"]);
      assert.throws(() => blank.bootstrap(ADDRESSES), { code: "ALREADY_BOOTSTRAPPED" });
      blank.close();
      const again = open(path);
      assert.deepEqual(again.identity, identity);
      again.close();
    });
  });

  it("a joining node's data directory stores the identity that the leader assigned", async () => {
    await withPath((path) => {
      const clusterId = toClusterId("ab".repeat(16));
      const directory = open(path);
      const { incarnation } = directory;
      directory.join({ clusterId, nodeId: toNodeId(9), members: membersWith(incarnation) });
      assert.equal(directory.incarnation, incarnation);
      directory.close();
      const again = open(path);
      assert.deepEqual(again.identity, { clusterId, nodeId: 9, incarnation, name: "node-1" });
      assert.equal(again.incarnation, incarnation);
      again.close();
    });
  });

  it("a node can't join if it has restarted since it was added, because each start picks a new random instance ID", async () => {
    await withPath((path) => {
      const clusterId = toClusterId("ab".repeat(16));
      const directory = open(path);
      const members = membersWith(directory.incarnation);
      directory.close();
      const restarted = open(path);
      const rejected = (request: Partial<JoinRequest>, message: RegExp): void => {
        const join = () => restarted.join({ clusterId, nodeId: toNodeId(9), members, ...request });
        assert.throws(join, { code: "WRONG_IDENTITY", message });
      };
      rejected({}, /member 9 was admitted as incarnation [0-9a-f]{32}, this node is now/);
      rejected({ nodeId: toNodeId(1) }, /member 1 is node-0, this is node-1/);
      rejected({ nodeId: toNodeId(5) }, /doesn't list member 5/);
      assert.equal(restarted.identity, null);
      restarted.close();
    });
  });

  it("a data directory is readable only by its owner", async () => {
    await withPath((path) => {
      bootstrapped(path);
      const modeOf = (name: string): number => statSync(join(path, name)).mode & 0o777;
      for (const name of ["", "member", "member/log"]) assert.equal(modeOf(name), 0o700, name);
      const files = ["FORMAT", "LOCK", "LOCK.owner", "member/identity.json", "member/CURRENT"];
      for (const name of files) assert.equal(modeOf(name), 0o600, name);
    });
  });
});

describe("kinds of data directories that a node rejects at startup", () => {
  it("a directory with unrelated files is rejected, with their names, and left unchanged", async () => {
    await withPath((path) => {
      mkdirSync(path);
      for (let n = 1; n <= 7; n += 1) writeFileSync(join(path, `photo-${n}.jpg`), "");
      assert.throws(() => open(path), {
        code: "FOREIGN_DIRECTORY",
        message: /it contains photo-1\.jpg, .*photo-5\.jpg and 2 more; choose an empty directory/,
      });
      assert.equal(existsSync(join(path, "LOCK")), false);
    });
  });

  it("a volume's lost+found doesn't keep a data directory from being opened", async () => {
    await withPath((path) => {
      mkdirSync(join(path, "lost+found"), { recursive: true });
      bootstrapped(path);
    });
  });

  it("another node's data directory is rejected", async () => {
    await withPath((path) => {
      bootstrapped(path);
      assert.throws(() => openDataDir(path, { name: "node-2" }), {
        code: "WRONG_IDENTITY",
        message: /holds the data of node "node-1" of cluster [0-9a-f]{32}, this node is "node-2"/,
      });
    });
  });

  it("a later release's data directory is rejected and left unchanged", async () => {
    await withPath((path) => {
      bootstrapped(path);
      writeFileSync(join(path, "FORMAT"), "KVCluster data directory, format 2\n");
      writeFileSync(join(path, "a-file-of-format-2"), "");
      rmSync(join(path, "LOCK"));
      const before = describeTree(path);
      const message = /needs data directory format 2, this version supports 1: upgrade this node/;
      assert.throws(() => open(path), { code: "NEWER_VERSION", message });
      assert.deepEqual(describeTree(path), before);
    });
  });

  it("a damaged metadata file is rejected with an error that names it", async () => {
    for (const [name, text] of [
      ["member/identity.json", "{"],
      ["member/identity.json", '{"format":1,"group":0,"clusterId":"x"}'],
      ["member/identity.json", null],
      ["FORMAT", null],
      ["FORMAT", "KVCluster data directory, format 0\n"],
    ] as const) {
      await withPath((path) => {
        bootstrapped(path);
        if (text === null) renameSync(join(path, name), join(path, "..", "moved"));
        else writeFileSync(join(path, name), text);
        const message = new RegExp(name.replace(".", "\\."));
        assert.throws(() => open(path), { code: "CORRUPT", message });
      });
    }
  });
});

describe("opening a data directory after a crash", () => {
  it("an interrupted bootstrap is discarded with a notice", async () => {
    await withPath((path) => {
      open(path).close();
      mkdirSync(join(path, "member.new", "log"), { recursive: true });
      writeFileSync(join(path, "member.new", "CURRENT"), "");
      const notices: string[] = [];
      const directory = open(path, (text) => notices.push(text));
      assert.equal(directory.identity, null);
      assert.match(notices[0] ?? "", /member\.new, left by an interrupted bootstrap/);
      directory.bootstrap(ADDRESSES);
      directory.close();
    });
  });
});

describe("the lock of a data directory", () => {
  it("opening a locked data directory fails with an error that names the holder", async () => {
    await withPath((path) => {
      const first = open(path);
      assert.throws(() => open(path), {
        code: "LOCKED",
        message: new RegExp(`${path} is in use by process ${process.pid} on .* since 20`),
      });
      first.close();
      open(path).close();
    });
  });

  it("the directory lock excludes other processes, and needs no cleanup after kill -9", async () => {
    await withPath(async (path) => {
      const holder = spawnOpener(path);
      try {
        assert.equal(await responseOf(holder), "held");
        assert.throws(() => open(path), {
          code: "LOCKED",
          message: new RegExp(`process ${holder.pid} on`),
        });
      } finally {
        holder.kill("SIGKILL");
        await once(holder, "exit");
      }
      assert.match(readFileSync(join(path, "LOCK.owner"), "utf8"), new RegExp(`${holder.pid}`));
      open(path).close();
    });
  });

  it("the directory lock survives an attempt by its own process to open it again", async () => {
    await withPath(async (path) => {
      const first = open(path);
      assert.throws(() => open(path), { code: "LOCKED" });
      const other = spawnOpener(path);
      try {
        assert.equal(await responseOf(other), "LOCKED");
      } finally {
        other.kill("SIGKILL");
        await once(other, "exit");
        first.close();
      }
    });
  });
});

/** Spawns a process that opens the directory, reports the result and keeps running. */
function spawnOpener(path: string): ChildProcessByStdio<null, Readable, null> {
  const script = `
    const { openDataDir } = await import(${JSON.stringify(DATA_DIR_MODULE)});
    try {
      openDataDir(${JSON.stringify(path)}, { name: "node-1" });
      console.log("held");
    } catch (error) {
      console.log(error.code);
    }
    setInterval(() => undefined, 1000);`;
  return spawn(process.execPath, ["--input-type=module", "--eval", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
}

async function responseOf(child: ChildProcessByStdio<null, Readable, null>): Promise<string> {
  const [chunk] = await once(child.stdout, "data");
  return String(chunk).trim();
}
