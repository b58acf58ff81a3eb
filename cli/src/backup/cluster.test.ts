import assert from "node:assert/strict";
import { test } from "node:test";
import type { ShardBackupStatus } from "@kvcluster/client";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";

const healthy: ShardBackupStatus = {
  ...{ shard: 0, clusterId: "c", isEnabled: true, isListed: true, isRestorable: true },
  ...{
    demotedAt: null,
    demotion: "none" as const,
    revision: 9,
    archivedRevision: 9,
    lagMs: 0,
    logShare: 0,
  },
  ...{ periods: [], fullBackups: [], nextFullMs: null, runningFull: null, lastTest: null },
  ...{ keysNeeded: [], hasKeyRecovery: true, isFlushing: false, problems: [] },
};

const store = { timeline: "c", parent: null, otherTimelines: [], periods: [] };

/** Runs `kv`. @param responses the shards in each status response; the last one is repeated */
async function run(command: string, responses: readonly Partial<ShardBackupStatus>[][]) {
  const node = await startBackend("a");
  const methods: unknown[] = [];
  node.behaviour = ({ method }, response) => {
    const changes = responses[methods.push(method) - 1] ?? responses.at(-1) ?? [];
    const shards = changes.map((change, shard) => ({ ...healthy, ...change, shard }));
    response.end(JSON.stringify({ ...store, shards }));
  };
  const ran = await kv(command.split(" "), { env: { KV_ENDPOINTS: node.url, KV_TOKEN: "t" } });
  return { ...ran, methods: methods.join(" ") };
}

test("kv backup status shows which shard fails, with the server's error", async () => {
  const problems = [{ task: "log", code: "AccessDenied", message: "no" }] as const;
  const { out } = await run("backup status", [[{}, { problems, lagMs: 300_000, logShare: 0.5 }]]);
  assert.match(out, /^1 +FAILING +9 +9 +5 min +50 %/m);
  assert.match(out, /shard 1: archiving the log fails with AccessDenied: no/);
});

test("kv demote waits until every shard has uploaded its switch to read-only to the backup archive", async () => {
  const first = { demotedAt: 9 };
  const { code, methods } = await run("demote", [
    [first, { demotedAt: 4, lagMs: 1 }],
    [first, { demotedAt: 4, revision: 4, archivedRevision: 4 }],
    [first, { demotedAt: 4 }],
  ]);
  assert.deepEqual([code, methods], [0, "POST GET GET POST"]);
});

test("kv backup now repeats its request if a new leader doesn't know of it", async () => {
  const running = [{ runningFull: { bytes: 0, totalBytes: 1 } }];
  const done = [{ fullBackups: [{ revision: 9, timeMs: 1, bytes: 2_048 }] }];
  const { out, methods } = await run("backup now", [running, [{}], running, done]);
  assert.deepEqual(
    [out, methods],
    ["the full backup is complete: 2.0 KiB\n", "POST GET POST GET POST"],
  );
});

test('kv backup status shows "starting" until a shard has listed its backups, then "archiving" or "LAGGING"', async () => {
  const { out } = await run("backup status", [[{}, { isListed: false }, { lagMs: 400_000 }]]);
  assert.match(out, /^0 +archiving .*\n1 +starting +9 +9 +- .*\n2 +LAGGING /m);
});

test("kv demote reports all writes as archived only after a new listing of the archive shows them", async () => {
  const demoted = { demotedAt: 9 };
  const problems = [{ task: "list", code: "AccessDenied", message: "no" }] as const;
  const doubts = [{ isFlushing: true }, { isRestorable: false }, { problems }];
  const responses = [{}, ...doubts, {}].map((change) => [{ ...demoted, ...change }]);
  const { out, methods } = await run("demote", responses);
  assert.match(out, /all its writes are archived/);
  assert.equal(methods, "POST POST GET GET GET");
});

test("kv backup now fails if the uploaded backup is missing when the archive is listed afterwards", async () => {
  const [old, added] = [1, 2].map((timeMs) => ({ revision: 9, timeMs, bytes: 1 }));
  assert.ok(old && added);
  const running = { fullBackups: [old], runningFull: { bytes: 0, totalBytes: 1 } };
  const responses = [[running], [{ fullBackups: [old, added] }], [{ fullBackups: [old] }]];
  const { code, out, err } = await run("backup now", responses);
  assert.deepEqual([code, out], [1, ""]);
  assert.match(err, /the archive lost it/);
});
