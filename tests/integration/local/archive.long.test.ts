/** Tests continuous backups as a user runs them: through `make run` and `kv`. */
import assert from "node:assert/strict";
import { copyFileSync, existsSync, globSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import type { KVStoreClient } from "@kvcluster/client";
import { liveEntries } from "../../../cli/src/backup/prefix-plan.ts";
import { runCli } from "../../../cli/src/program.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import {
  connect,
  contentsOf,
  launch,
  outputOf,
  recoveryKeyOf,
  shellOf,
} from "./archived.test-kit.ts";
import { type Environment, kv, type LocalRun } from "./launched.test-kit.ts";

/** Writes 1,200 keys: binary keys, inside and outside of directories. */
async function fill(client: KVStoreClient): Promise<void> {
  for (const prefix of "a/ a/b/ c d/ e/ f/ m/ n/ o/ x/ y/ z/".split(" ")) {
    const keys = Array.from({ length: 100 }, (_, at) =>
      Buffer.from([...Buffer.from(prefix), 100 + at]),
    );
    await client.batch(keys.map((key) => ({ type: "put", key, value: "old" })));
  }
}

async function startPrimary(SHARDS: string) {
  const ARCHIVE = `file://${makeDirectory()}`;
  const primary = await launch({ ARCHIVE, SHARDS });
  const client = await connect(primary);
  await fill(client);
  if (SHARDS !== "1")
    for (const move of ["m/ 1", "z/ 2"]) await outputOf(primary, `shards move ${move}`);
  await outputOf(primary, "backup now");
  return { primary, client, ARCHIVE, RECOVERY_KEY: recoveryKeyOf(primary) };
}

/** Waits until the current revision is restorable from the archive, and returns it. */
async function archived(client: KVStoreClient): Promise<number> {
  const revision = Math.max(
    ...(await client.admin.backupStatus()).shards.map((one) => one.revision),
  );
  await eventually("it's archived", async () =>
    (await client.admin.backupStatus()).periods.some(({ to }) => to.revision >= revision),
  );
  return revision;
}

/** Runs `kv` in a terminal, and confirms its prompt after `meanwhile` has finished. */
async function confirmAfter(local: LocalRun, command: string, meanwhile: () => Promise<unknown>) {
  const stdin = Object.assign(new PassThrough(), { isTTY: true });
  let output = "";
  const stdout = new PassThrough().on("data", (chunk) => {
    output += chunk;
  });
  const ended = runCli(command.split(" "), { stdin, stdout, stderr: stdout, env: shellOf(local) });
  await eventually("it asks or fails", () => /y\/N|kv: /.test(output));
  await meanwhile();
  stdin.end("y\n");
  return { code: await ended, output };
}

for (const shards of ["1", "3"]) {
  test(`with ${shards} shard(s), restoring a prefix skips concurrently written keys, and a full restore is exact`, async () => {
    const { primary, client, ARCHIVE, RECOVERY_KEY } = await startPrimary(shards);
    const [before, revision] = [await contentsOf(client), await archived(client)];
    await client.deleteRange({ start: "a", end: "n" });
    for (const key of ["z/d", "z/e", "z/new", "z/newer"]) await client.set(key, "bad");
    await archived(client);
    assert.match(await outputOf(primary, "backup changes --deletes --prefix m/"), / 0 +100 +m\/d/);
    const undo = `backup restore-prefix --all --mode mirror --to ${revision}`;
    assert.match((await kv(undo.split(" "), { env: shellOf(primary) })).stderr, /with --yes/);
    const raced = ["a/d", "z/d", "z/new"];
    const { code, output } = await confirmAfter(primary, undo, () =>
      Promise.all(raced.map((key) => client.set(key, "later"))),
    );
    assert.equal(code, 4, output);
    assert.match(output, /changed 701 keys\nkv: skipped 3 keys/);
    for (const key of raced) assert.equal((await client.get(key))?.text(), "later");
    assert.equal(JSON.parse(await outputOf(primary, `${undo} --yes --json`)).written, 3);
    assert.deepEqual(await contentsOf(client), before);
    await client.deleteRange({ prefix: "z/" });
    await primary.interrupt();
    assert.match(primary.output, /The archive has all writes/);
    assert.match(await outputOf(primary, "backup test"), /passed: restored and checked 1100 keys/);

    const keyless = await launch({ ARCHIVE });
    assert.equal(await keyless.ended(), 1);
    assert.match(keyless.output, /Set RECOVERY_KEY/);
    const restored = await launch({
      ...keyless.env,
      RECOVERY_KEY,
      RESTORE: ARCHIVE,
      RESTORE_TO: String(revision),
    });
    assert.deepEqual(await contentsOf(await connect(restored)), before);
    await restored.interrupt();
    await (await launch(restored.env)).shows(/has a cluster already/);
    // The original recovery key must also decrypt the backups that the restored store makes.
    assert.match(
      await outputOf(restored, `backup test --recovery-key ${RECOVERY_KEY}`),
      /1200 keys/,
    );
  });

  test(`SHARDS=${shards}: a planned switchover to a standby under load loses no write`, async () => {
    const { primary, client, ARCHIVE, RECOVERY_KEY } = await startPrimary(shards);
    const standby = await launch({ FOLLOW: ARCHIVE, ARCHIVE, RECOVERY_KEY });
    await standby.shows(/has caught up/);
    const writers = ["a", "m", "z"].map(async (prefix) => {
      for (let at = 0; ; at += 1) await client.set(`${prefix}/${at}`, "new");
    });
    const [promoted] = await Promise.all([
      outputOf(standby, "promote"),
      outputOf(primary, "demote"),
      ...writers.map((writer) => assert.rejects(writer, { code: "DEMOTED" })),
    ]);
    assert.match(promoted, /No write was lost/);
    const successor = await connect(standby);
    assert.deepEqual(await contentsOf(successor), await contentsOf(client));
    await successor.set("z/after", "switch");
    await Promise.all([primary.interrupt(), standby.interrupt()]);
  });
}

test("a standby cluster survives a restart, and forcing it to become the primary makes the old primary read-only", async () => {
  const { primary, client, ARCHIVE, RECOVERY_KEY } = await startPrimary("1");
  const killed = await launch({ FOLLOW: ARCHIVE, RECOVERY_KEY });
  await killed.shows(/has caught up/);
  killed.child.kill("SIGKILL");
  await killed.ended();
  assert.match(
    (await kv(["promote", "--force"], { env: shellOf(killed) })).stderr,
    /isn't running/,
  );
  const standby = await launch({ ...killed.env, FOLLOW: "", RECOVERY_KEY: "" });
  await standby.shows(/found the saved state/);
  await standby.shows(/has caught up/);
  const before = await contentsOf(client);
  await primary.interrupt();
  assert.match(await outputOf(standby, "promote --force"), /are lost: at most/);
  assert.deepEqual(await contentsOf(await connect(standby)), before);
  const returned = await launch({ ...primary.env, ARCHIVE: "" });
  await returned.isUp();
  await eventually("it's fenced", async () =>
    /read-only/.test(await outputOf(returned, "backup status")),
  );
  await Promise.all([returned.interrupt(), standby.interrupt()]);
});

test("a promoted standby's archive opens with the recovery key that replaced a leaked one", async () => {
  const { primary, ARCHIVE, RECOVERY_KEY } = await startPrimary("1");
  const [own, next] = [`file://${makeDirectory()}`, join(makeDirectory(), "next.txt")];
  const standby = await launch({ FOLLOW: ARCHIVE, ARCHIVE: own, RECOVERY_KEY });
  await standby.shows(/has caught up/);
  await outputOf(primary, `backup replace-key ${next}`);
  await primary.interrupt();
  copyFileSync(next, RECOVERY_KEY);
  await outputOf(standby, "promote --force");
  await connect(standby);
  await outputOf(standby, "backup now");
  await standby.interrupt();
  const env = { KV_DATA: makeDirectory() };
  const { code, stderr } = await kv(["backup", "test", own, "--recovery-key", next], { env });
  assert.equal(code, 0, stderr);
});

test("a sharded standby that is killed during its promotion doesn't import the archive again", async () => {
  const { primary, client, ARCHIVE, RECOVERY_KEY } = await startPrimary("3");
  await archived(client);
  const before = await contentsOf(client);
  await primary.interrupt();
  const killed = await launch({ FOLLOW: ARCHIVE, RECOVERY_KEY });
  await killed.shows(/has caught up/);
  const pathOf = (name: string): string => join(killed.env["KV_DATA"] ?? "", name);
  const late = Number.parseInt(readFileSync(pathOf("shard-1/node-1/pid"), "utf8"), 10);
  process.kill(late, "SIGSTOP");
  const promoting = kv(["promote", "--force", "--yes"], { env: shellOf(killed) });
  await eventually("shard 0 is promoted", async () => existsSync(pathOf("recovering/data/member")));
  killed.child.kill("SIGKILL");
  process.kill(late, "SIGKILL");
  await Promise.all([killed.ended(), promoting]);
  for (const part of globSync(join(fileURLToPath(ARCHIVE), "*/parts/*/*"))) truncateSync(part, 1);
  const standby = await launch(killed.env);
  assert.deepEqual(await contentsOf(await connect(standby)), before);
  assert.deepEqual(globSync(pathOf("**/standby")), []);
  await standby.interrupt();
});

test("the key scan for restoring a prefix reads each current key once, even if the store is compacted meanwhile", async (t) => {
  const local = await launch({});
  const client = await connect(local);
  await fill(client);
  const entries = liveEntries(client, "", t.signal);
  await entries.next();
  await client.compact((await client.set("a/d", "new")).revision);
  assert.equal((await Readable.from(entries).toArray()).length, 1_199);
  await local.interrupt();
});

for (const shards of ["1", "3"]) {
  test(`after a test restore of a store with ${shards} shard(s), kv backup still reads the original store's history`, async () => {
    const { primary, client, ARCHIVE, RECOVERY_KEY } = await startPrimary(shards);
    const { timeline } = await client.admin.backupStatus();
    const drill = await launch({ RESTORE: ARCHIVE, ARCHIVE, RECOVERY_KEY });
    await drill.shows(/Archiving to \S+ works/);
    await drill.interrupt();
    await client.set("z/real", "write");
    const changes = () => kv(["backup", "changes", "--prefix=z/real"], { env: shellOf(primary) });
    const assertListed = async (): Promise<void> => {
      const { stdout, stderr } = await changes();
      assert.match(String(stdout), /z\/real/, stderr);
      assert.match(stderr, new RegExp(`timeline ${timeline} ends at revision`));
    };
    await assertListed();
    assert.match(
      await outputOf(primary, "backup restore-prefix --all --to 0s"),
      /same value +1201/,
    );
    assert.match(await outputOf(primary, "backup restore --dry-run --to 0s"), new RegExp(timeline));
    const before = await contentsOf(client);
    await primary.interrupt();
    await assertListed();
    assert.match(await outputOf(primary, "backup test"), /1201 keys/);
    const late = await kv(
      ["backup", "restore", "--dry-run", "--to=2999-01-01T00:00Z", `--timeline=${timeline}`],
      { env: shellOf(primary) },
    );
    assert.match(late.stderr, /after the end of the archive.*pass \d+ or "latest"/);

    const path = primary.env["KV_DATA"] ?? "";
    rmSync(join(path, "node-1/data"), { recursive: true });
    const lost = await launch(primary.env);
    assert.equal(await lost.ended(), 1);
    const [, words = ""] = /^ {2}(.*) make run$/m.exec(lost.output) ?? assert.fail(lost.output);
    const advised = Object.fromEntries(words.split(" ").map((word) => word.split("=")));
    const restored = await launch({ ...advised, KV_DATA: makeDirectory() });
    assert.deepEqual(await contentsOf(await connect(restored)), before);
    await restored.interrupt();
  });
}

test('a restored cluster warns that it has no backups, until ARCHIVE names a location or is "off"', async () => {
  const { primary, ARCHIVE, RECOVERY_KEY } = await startPrimary("1");
  let env: Environment = { RESTORE: ARCHIVE, RECOVERY_KEY };
  await primary.interrupt();
  for (const change of [{}, { RESTORE: "" }, { ARCHIVE: "off" }]) {
    const local = await launch({ ...env, ...change });
    await local.isUp();
    assert.equal(/runs without backups/.test(local.output), !("ARCHIVE" in change), local.output);
    await local.interrupt();
    env = local.env;
  }
});

test("if the archive's full backup is missing, a shutdown uploads a new one before it reports all writes as archived", async () => {
  const { primary, ARCHIVE, RECOVERY_KEY } = await startPrimary("1");
  for (const path of globSync(`${new URL(ARCHIVE).pathname}/*/parts`))
    rmSync(path, { recursive: true });
  await primary.interrupt();
  assert.match(primary.output, /The archive has all writes/);
  assert.match(await outputOf(primary, `backup test --recovery-key ${RECOVERY_KEY}`), /1200 keys/);
});
