import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { until } from "../../../client/testing/http/backend.ts";
import { listProcesses } from "./process-tree.ts";

/** A script that starts a child, an orphan and a child in another session, and prints all PIDs. */
const SCRIPT = `
  sleep 60 & child=$!
  orphan=$(sleep 60 >/dev/null & echo $!)
  session=$(node -e '
    const c = child_process.spawn("sleep", ["60"], { detached: true, stdio: "ignore" });
    c.unref(); process.stdout.write(String(c.pid))')
  echo $$ $child $orphan $session
  wait`;

/** Runs the script as a job, and kills it on SIGUSR2. */
const supervisor = `
  import { Job } from ${JSON.stringify(join(import.meta.dirname, "process-tree.ts"))};
  const job = new Job(["sh", "-c", process.env.SCRIPT], process.env);
  process.on("SIGUSR2", () => job.kill());
  process.on("SIGTERM", () => job.forward("SIGTERM"));
  await job.exit;
  await job.drain(60_000);
  job[Symbol.dispose]();`;

function living(pids: readonly number[]): readonly number[] {
  return listProcesses().flatMap(({ pid }) => (pids.includes(pid) ? pid : []));
}

async function start() {
  const child = spawn(process.execPath, ["--input-type=module", "-e", supervisor], {
    env: { ...process.env, SCRIPT: SCRIPT },
    stdio: ["ignore", "pipe", "inherit"],
    // Runs without a controlling terminal, even if the tests have one.
    detached: true,
  });
  const [line] = await once(createInterface(child.stdout), "line");
  const pids = String(line).split(" ").map(Number);
  assert.equal(living(pids).length, 4);
  // Omit the process in another session except on Linux, the only system where kv finds it.
  return { child, pids: process.platform === "linux" ? pids : pids.slice(0, 3) };
}

for (const [what, signal] of [
  ["killed", "SIGUSR2"],
  ["asked to stop", "SIGTERM"],
] as const) {
  test(`when a command that kv runs is ${what}, all of its descendant processes end too`, async () => {
    const { child, pids } = await start();
    child.kill(signal);
    assert.deepEqual(await once(child, "exit"), [0, null]);
    assert.deepEqual(living(pids), []);
  });
}

test("a job's process group ends when its supervisor is killed", async () => {
  const { child, pids } = await start();
  child.kill("SIGKILL");
  await until("the group has ended", () => living(pids.slice(0, 3)).length === 0);
  for (const pid of living(pids)) process.kill(pid);
});
