// Tests the backup stream: what it contains, when it may begin, and how it ends on a failure.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { BACKUP_END_BYTES, isBackupEnd } from "@kvcluster/protocol";
import { makeApi, problemOf, type TestApi, until } from "../../../../testing/api/http/api.ts";

const URL = "/v1/maintenance/snapshot";

async function fill(api: TestApi, keys: number): Promise<void> {
  for (let i = 0; i < keys; i += 1) {
    await api.send({ method: "PUT", url: `/v1/kv/k${i}`, payload: Buffer.alloc(20_000, i) });
  }
}

test("a backup consists of a header, the store's chunks and a trailer with totals", async () => {
  await using api = await makeApi();
  await fill(api, 50);
  const response = await api.send({ url: URL });
  assert.equal(response.headers["x-kv-revision"], "50");
  const bytes = response.rawPayload;
  assert.equal(bytes.toString("latin1", 0, 9), "KVBACKUP\x01");
  const headerLength = bytes.readUInt32BE(9);
  const header = JSON.parse(bytes.toString("utf8", 13, 13 + headerLength));
  assert.equal(header.revision, 50);
  assert.equal(header.members.length, 1);
  let at = 13 + headerLength;
  let chunks = 0;
  for (let length = bytes.readUInt32BE(at); length > 0; length = bytes.readUInt32BE(at)) {
    at += 4 + length;
    chunks += 1;
  }
  assert.equal(at + BACKUP_END_BYTES, bytes.length);
  const totals = { bytes: at, crc: crc32(bytes.subarray(0, at)) };
  assert.ok(isBackupEnd(bytes.subarray(at), totals));
  assert.ok(chunks >= 3, `${chunks} chunks`);
  assert.equal(api.node.openSnapshots, 0);
});

test("a backup begins after a read barrier, so it has all writes acknowledged before", async () => {
  await using api = await makeApi();
  await fill(api, 1);
  const { memory } = api.node;
  const barriers = memory.barriers;
  const caughtUp = Promise.withResolvers<void>();
  memory.gate = caughtUp.promise;
  const backup = api.send({ url: URL });
  await until(() => memory.barriers > barriers || api.node.openSnapshots > 0);
  assert.equal(api.node.openSnapshots, 0, "the state was read before the barrier");
  caughtUp.resolve();
  assert.equal((await backup).statusCode, 200);
});

test("without a leader, a backup fails unless a stale one is requested", async () => {
  await using api = await makeApi("--limits.snapshotStreamsMax=1");
  await fill(api, 1);
  api.node.memory.reject("NO_LEADER");
  assert.equal(problemOf(await api.send({ url: URL })).code, "NO_LEADER");
  const stale = await api.send({ url: `${URL}?consistency=stale` });
  assert.equal(stale.statusCode, 200);
  assert.equal(stale.headers["x-kv-staleness"], "0");
});

test("a node without a leader rejects even a stale backup if it has unapplied entries, and suggests an offline one", async () => {
  await using api = await makeApi("--limits.snapshotStreamsMax=1");
  await fill(api, 1);
  const stale = { url: `${URL}?consistency=stale` };
  api.node.memory.unappliedEntries = 2;
  assert.equal((await api.send(stale)).statusCode, 200, "with a leader, the node catches up");
  api.node.memory.reject("NO_LEADER");
  const { code, detail } = problemOf(await api.send(stale));
  assert.equal(code, "STALENESS_EXCEEDED");
  assert.match(detail, /would lack 2 entries .*kv snapshot salvage/);
  assert.equal(api.node.openSnapshots, 0);
});

test("a backup that can't be finished breaks the connection instead of ending normally", async () => {
  await using api = await makeApi();
  await fill(api, 50);
  const address = await api.server.listen("127.0.0.1:0");
  api.node.snapshotChunksMax = 2;
  const response = await fetch(`http://${address}${URL}`, {
    headers: { authorization: api.bearer() },
  });
  assert.equal(response.status, 200);
  await assert.rejects(response.arrayBuffer(), /terminated/);
  await until(() => api.node.openSnapshots === 0);
});

test("a client that disconnects before its backup begins leaves no open stream or snapshot", async () => {
  await using api = await makeApi("--limits.snapshotStreamsMax=1");
  await fill(api, 1);
  const address = await api.server.listen("127.0.0.1:0");
  const { memory } = api.node;
  const barriers = memory.barriers;
  const caughtUp = Promise.withResolvers<void>();
  memory.gate = caughtUp.promise;
  const connected = once(api.server.app.server, "connection");
  const leaving = new AbortController();
  const headers = { authorization: api.bearer() };
  const backup = fetch(`http://${address}${URL}`, { headers, signal: leaving.signal });
  const [socket] = await connected;
  await until(() => memory.barriers > barriers);
  const closed = once(socket, "close");
  leaving.abort();
  await assert.rejects(backup, { name: "AbortError" });
  await closed;
  caughtUp.resolve();
  await until(() => api.server.inFlight === 0);
  assert.equal(api.node.openSnapshots, 0);
  assert.equal((await api.send({ url: URL })).statusCode, 200);
});
