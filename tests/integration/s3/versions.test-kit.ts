/** Tests for S3 servers with versioning. Versioning can't be turned off, so they must run last. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PutBucketVersioningCommand } from "@aws-sdk/client-s3";
import type { ObjectStore } from "../../../node/src/archive/index.ts";
import { STORE_LIMITS } from "../../../node/src/backup/stores/limits.ts";
import {
  assertNeverUsed,
  listBucketChanges,
  openStore,
} from "../../../node/src/backup/stores/open-store.ts";
import { S3Connection } from "../../../node/src/backup/stores/s3-connection.ts";
import { parseStoreUrl } from "../../../node/src/backup/stores/store-url.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import type { S3Server } from "../harness/s3-server.test-kit.ts";

export async function enableVersioning(server: S3Server): Promise<void> {
  const location = parseStoreUrl(server.url(""));
  assert.ok(location.type === "s3");
  const input = { Bucket: server.bucket, VersioningConfiguration: { Status: "Enabled" } } as const;
  const connection = new S3Connection(location, STORE_LIMITS);
  await connection.send("GetBucketVersioning", new PutBucketVersioningCommand(input));
}

async function namesIn(store: ObjectStore, directory: string): Promise<readonly string[]> {
  return (await store.list(directory)).objects.map(({ name }) => name).sort();
}

/** Waits for the next second, because some servers record change times in whole seconds. */
export async function nextSecond(): Promise<void> {
  const dueMs = (Math.floor(Date.now() / 1000) + 1) * 1000;
  await eventually("a new second begins", () => Date.now() > dueMs);
}

export function testVersions(title: string, server: S3Server): void {
  test(`with the S3 server ${title}, reading a bucket as of a past time ignores later changes to its objects`, async () => {
    const url = server.url("past");
    const store = openStore(url);
    const before = (timeMs: number) => server.url("past", { asOf: new Date(timeMs).toISOString() });
    await store.put("a/full/unversioned", Buffer.from("old"));
    await assert.rejects(openStore(before(Date.now())).list(""), { code: "ARCHIVE_NOT_VERSIONED" });
    await enableVersioning(server);
    await assertNeverUsed(url);
    for (const text of ["first", "second"]) await store.put("a/keys/key", Buffer.from(text));
    await store.put("timelines/a", Buffer.of());
    await nextSecond();
    await store.put("a/markers/damaged-1", Buffer.of());
    for (const path of ["a/keys/key", "a/full/unversioned"]) await store.put(path, Buffer.of(1));
    for (const path of ["a/keys/key", "timelines/a"]) await store.delete(path);

    await assert.rejects(assertNeverUsed(url), { code: "ARCHIVE_DELETED" });
    const changes = await listBucketChanges(url);
    assert.partialDeepStrictEqual(changes, [{ type: "deleted", kinds: ["keys", "timelines"] }]);
    const forgery = changes.find(({ kinds }) => kinds.includes("markers/damaged"));
    const past = openStore(before(forgery?.fromMs ?? assert.fail()));
    assert.equal(String(await past.get("a/keys/key")), "second");
    assert.equal(String(await past.get("a/full/unversioned")), "old");
    assert.equal(await past.get("a/markers/damaged-1"), null);
    assert.deepEqual(await namesIn(past, "a/markers"), []);
    assert.deepEqual(await namesIn(past, "timelines"), ["a"]);
    await assert.rejects(past.put("b", Buffer.of()), { code: "ARCHIVE_READ_ONLY" });
    await assert.rejects(past.delete("timelines/a"), { code: "ARCHIVE_READ_ONLY" });
  });

  test(`${title}: a listing continues after a page of delete markers`, async () => {
    const store = openStore(server.url("markers"));
    for (let batch = 100; batch < 152; batch += 1)
      await Promise.all([..."0123456789"].map((digit) => store.delete(`full/${batch}${digit}`)));
    for (const name of ["0", "9"]) await store.put(`full/${name}`, Buffer.of(1));
    assert.deepEqual(await namesIn(openStore(server.url("markers")), "full"), ["0", "9"]);
  });
}
