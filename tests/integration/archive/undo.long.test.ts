/** `kv undo` on a real store with two shards and an archive. The test plays the API server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { connect, contentsOf, launch, outputOf } from "../local/archived.test-kit.ts";

function objectOf(uid: string, metadata: object = {}): string {
  return JSON.stringify({ apiVersion: "v1", kind: "Any", metadata: { uid, ...metadata } });
}

test("kv undo finds a namespace's deletion in the history, and in the archive after a compaction", async () => {
  const local = await launch({ ARCHIVE: `file://${makeDirectory()}`, SHARDS: "2" });
  const client = await connect(local);
  await outputOf(local, "shards move /red/ 1");
  const paths = ["configmaps/shop/a", "services/specs/shop/b", "namespaces/shop"];
  for (const path of [...paths, "namespaces/shop2"])
    await client.set(`/red/${path}`, objectOf(path));
  await outputOf(local, "backup now");
  const before = await contentsOf(client);
  const deleteNamespace = async (): Promise<number> => {
    const terminating = objectOf("namespaces/shop", { deletionTimestamp: "2026-01-01T00:00:00Z" });
    const { revision } = await client.set("/red/namespaces/shop", terminating);
    for (const path of paths) await client.delete(`/red/${path}`);
    return revision - 1;
  };
  const undo = async (): Promise<unknown> =>
    JSON.parse(await outputOf(local, "undo --prefix /red namespace/shop --yes --json"));

  const first = await deleteNamespace();
  // The search must end although the last write is on another shard.
  await client.set("/blue/a", "");
  await client.delete("/blue/a");
  assert.partialDeepStrictEqual(await undo(), { revision: first, source: "history", written: 3 });
  assert.deepEqual(await contentsOf(client), before);

  const second = await deleteNamespace();
  await client.set("/red/health", "");
  await outputOf(local, `compact ${(await client.delete("/red/health")).revision}`);
  assert.partialDeepStrictEqual(await undo(), { revision: second, source: "archive", written: 3 });
  assert.deepEqual(await contentsOf(client), before);
  assert.equal(await local.interrupt(), 0);
});
