/** Tests that the nodes stop however the launcher exits, and that it survives a node's death. */
import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { request } from "undici";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { chooseClusterPorts, isAlive, type LocalRun, run } from "./launched.test-kit.ts";

async function start(directory: string, env = {}): Promise<LocalRun> {
  const local = run({ ...(await chooseClusterPorts()), KV_DATA: directory, NODES: "1", ...env });
  await local.isUp();
  return local;
}

test("when its output is closed, the launcher stops its nodes", async () => {
  const local = await start(join(makeDirectory(), "data"));
  const pid = local.pidOf("node-1");
  local.child.stdout?.destroy();
  local.child.stderr?.destroy();
  // The launcher reports the node's death, and so notices that its output is closed.
  process.kill(pid, "SIGKILL");
  assert.equal(await local.ended(), 0);
  await eventually("the port is free", async () => {
    const response = request(`${local.balancer}/readyz`);
    return await response.then(
      () => false,
      () => true,
    );
  });
  assert.equal(isAlive(pid), false);
});

test("a node that can't be started again for a while doesn't end the launcher", async () => {
  const directory = join(makeDirectory(), "data");
  const local = await start(directory);
  const log = join(directory, "node-1/log");
  // Makes the node's log file unwritable, as on a full disk.
  renameSync(log, `${log}.before`);
  mkdirSync(log);
  process.kill(local.pidOf("node-1"), "SIGKILL");
  await local.shows(/node-1 can't be started \(EISDIR.*\); restarting it/);
  rmdirSync(log);
  await local.shows(/node-1 is back/);
  assert.equal(await local.interrupt(), 0, local.output);
});

test("a first start that was killed early is completed by the next start", async () => {
  const directory = join(makeDirectory(), "data");
  mkdirSync(directory);
  for (const name of ["LOCK", "LOCK.owner"]) writeFileSync(join(directory, name), "");
  const local = await start(directory);
  assert.equal(await local.interrupt(), 0, local.output);
});

test("the demo requests run at a local cluster's first start or with SAMPLES=1, and don't change the user's keys", async () => {
  const directory = join(makeDirectory(), "data");
  const first = await start(directory);
  assert.match(first.output, /lost update/);
  const headers = { authorization: `Bearer ${first.token}` };
  const mine = ["sample/greeting", "sample/fruit/apple"];
  for (const key of mine) {
    const url = `${first.balancer}/v1/kv/${key}`;
    assert.equal((await request(url, { method: "PUT", headers, body: "mine" })).statusCode, 201);
  }
  await first.interrupt();
  for (const [env, hasSamples] of [
    [{}, false],
    [{ SAMPLES: "1" }, true],
  ] as const) {
    const again = await start(directory, { ...first.env, ...env });
    assert.equal(/lost update/.test(again.output), hasSamples);
    const list = await request(`${again.balancer}/v1/kv?prefix=&keysOnly=true`, { headers });
    const { items }: { items: { key: string }[] } = JSON.parse(await list.body.text());
    assert.deepEqual(items.map(({ key }) => key).sort(), mine.toSorted());
    await again.interrupt();
  }
});
