/** Values are encrypted on disk, and only with a key that every member has. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { readUnlessDeleted } from "../../../node/testing/storage/open-database.ts";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import {
  keyIdIn,
  readRing,
  rotate,
  sealWith,
  writeSecretly,
} from "../harness/key-ring.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const PLAINTEXT = "the-plaintext-that-nobody-may-find-on-a-disk";

function filesBelow(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

test(
  "a new encryption key isn't used until every member has it, and the leader reports who lacks it",
  DEADLINE,
  onShared(async (cluster) => {
    const [first, ...others] = cluster.nodes;
    assert.ok(first !== undefined);
    const rotated = rotate(readRing(first));
    writeSecretly(first.keyRing, rotated);
    await eventually(`${first.name} has loaded key-2`, async () => {
      return (await keyIdIn("kvcluster_keyring_active_key_info", first)) === "key-2";
    });
    await cluster.at(first).set("rotation/early", "written where key-2 is active");
    for (const node of others) {
      const entry = await cluster.at(node).get("rotation/early");
      assert.equal(entry?.text(), "written where key-2 is active", node.name);
    }
    const awaited = others.map(({ name }) => name);
    await eventually(`the leader waits for ${awaited.join(" and ")}`, async () => {
      const { pendingChanges } = await cluster.at(await cluster.leader()).status();
      return isDeepStrictEqual(pendingChanges, [{ change: "sealingKey", to: "key-2", awaited }]);
    });
    for (const node of others) writeSecretly(node.keyRing, rotated);
    await sealWith(cluster, "key-2");
  }),
);

test(
  "a value's plaintext isn't in the log, the state or a snapshot, but its key is",
  DEADLINE,
  onShared(async (cluster, t) => {
    const client = cluster.client();
    for (let i = 0; i < 50; i += 1) await client.set(`plain/key-${i}`, PLAINTEXT);
    await client.batch([{ type: "put", key: "plain/batch", value: PLAINTEXT }]);
    assert.equal((await client.get("plain/batch"))?.text(), PLAINTEXT);
    await client.set("plain/erased", PLAINTEXT);
    await client.delete("plain/erased");
    const snapshots = await Promise.all(
      cluster.nodes.map(async (node) => buffer((await cluster.at(node).snapshot()).body)),
    );
    for (const snapshot of snapshots) {
      assert.ok(snapshot.includes("plain/key-7"), "the snapshot holds the keys");
      assert.ok(!snapshot.includes(PLAINTEXT), "the snapshot holds a value");
      assert.ok(!snapshot.includes("plain/erased"), "the snapshot holds a deleted key");
    }
    for (const node of cluster.nodes) await node.terminate();
    const files = cluster.nodes.flatMap((node) => filesBelow(node.dataDir));
    const withKey = files.filter((path) => readUnlessDeleted(path)?.includes("plain/key-7"));
    assert.ok(withKey.length >= cluster.nodes.length, "the files are not where this test looks");
    for (const path of [...files, ...cluster.nodes.map((node) => node.logFile)]) {
      assert.ok(!readUnlessDeleted(path)?.includes(PLAINTEXT), `${path} holds a value`);
    }
    const names = new Set(withKey.map((path) => path.replace(/^.*\/data\//, "").split("/")[1]));
    t.diagnostic(`${files.length} files searched; the key is in ${[...names].join(", ")}`);
  }),
);
