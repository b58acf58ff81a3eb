import assert from "node:assert/strict";
import { test } from "node:test";
import type { ShardBackupStatus } from "@kvcluster/client";
import { startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { fakeKubectl, store as kvCluster, responsesFor } from "../../testing/kubectl.ts";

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

/**
 * Runs `kv`.
 * @param responses the shards in each status response; the last one is repeated
 */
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

test("kubectl kv replace-recovery-key prints the new spec.backup.recoveryKeys, and doesn't edit the spec", async () => {
  const recipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";
  const node = await startBackend("store-1");
  let timeMs = 0;
  node.behaviour = (_, response) => {
    timeMs += 1;
    const fullBackups = [{ revision: 9, timeMs, bytes: 1 }];
    const runningFull = node.received.at(-1)?.endsWith("/full")
      ? { bytes: 0, totalBytes: 1 }
      : null;
    const shard = { ...healthy, keysNeeded: ["new"], fullBackups, runningFull };
    response.end(JSON.stringify({ ...store, shards: [shard] }));
  };
  // An earlier run has changed the key ring, so the name of the new encryption key is known.
  const replacedRecoveryKeys = { age1leaked: recipient };
  const ring = { version: 1, active: "new", keys: { new: "secret" }, replacedRecoveryKeys };
  const spec = { backup: { recoveryKeys: ["age1leaked", "age1other"] } };
  const { plugin, calls } = fakeKubectl({
    ...responsesFor(new URL(node.url).port),
    "get kvclusters.kvcluster.io store": { out: { ...kvCluster, spec } },
    "get secret store-keyring": { out: { data: { "key-ring.json": btoa(JSON.stringify(ring)) } } },
  });
  const command = ["replace-recovery-key", "store", recipient];
  const { code, out, err } = await plugin(command);
  assert.equal(code, 0, err);
  assert.ok(out.includes(`Now set spec.backup.recoveryKeys to [${recipient}, age1other] in`), out);
  assert.deepEqual(JSON.parse((await plugin([...command, "--output=json"])).out), {
    ...{ encryptionKey: "new", revision: 9, recipient },
    recoveryKeys: [recipient, "age1other"],
  });
  assert.doesNotMatch(calls().join(), /patch|replace|apply/);
});
