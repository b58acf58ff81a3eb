/** Tests a pod's preStop hook against real nodes, running it as the kubelet does. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { programOf } from "../../program.test-kit.ts";
import {
  DEADLINE,
  onCluster,
  shareCluster,
  type TestCluster,
} from "../harness/cluster.test-kit.ts";
import { failures, startLoad, verify } from "../harness/load.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const onSingleNode = shareCluster({ nodes: 1 });

const program = programOf("node/src/bin/pre-stop.ts");
const STOPPED_IN_ORDER = { code: 0, signal: null };

interface HookRun {
  readonly code: number | null;
  readonly said: string;
}

async function runHook(configFile: string): Promise<HookRun> {
  const child = spawn(process.execPath, [program, "--config", configFile], {
    env: { PATH: process.env["PATH"] },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    said += text;
  });
  const [code] = await once(child, "close");
  return { code: typeof code === "number" ? code : null, said };
}

function configOf(cluster: TestCluster, node: TestNode): string {
  return join(cluster.directory, node.name, "config.json");
}

/** Terminates a node as the kubelet terminates a pod: the preStop hook, then SIGTERM. */
async function endPod(cluster: TestCluster, node: TestNode, t: TestContext): Promise<void> {
  const hook = await runHook(configOf(cluster, node));
  t.diagnostic(`${node.name}: ${hook.said.trim()}`);
  assert.equal(hook.code, 0);
  assert.match(hook.said, /drain: 200 after \d+ ms/);
  const { ready, role } = await cluster.at(node).readiness();
  assert.equal(ready, false, "load balancers must leave it alone");
  assert.notEqual(role, "leader");
  assert.equal(await cluster.at(node).get("load/none"), null, "it serves until SIGTERM");
  assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER, node.logTail());
}

test(
  "the preStop hook transfers leadership before SIGTERM, and no write fails",
  DEADLINE,
  onCluster(async (cluster, t) => {
    await cluster.disableTimeouts();
    const leader = await cluster.leader();
    // Writers use the other nodes, as clients do once a Service has dropped the leader's pod.
    const client = cluster.client(cluster.others(leader));
    const load = await startLoad(cluster, { client, timeoutMs: 30_000 });
    await load.progresses();
    const { node: before } = await cluster.at(leader).cluster();
    await endPod(cluster, leader, t);
    await load.progresses();
    const heir = await cluster.leader(cluster.others(leader));
    const { node: after } = await cluster.at(heir).cluster();
    assert.equal(after.term, before.term + 1, "one election, asked for by the old leader");
    leader.start();
    t.diagnostic(await verify(cluster, load));
    assert.deepEqual(failures(load), []);
  }),
);

test(
  "a cluster whose pods all terminate at once shuts down cleanly and recovers its data",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const load = await startLoad(cluster);
    await load.progresses(100);
    await load.stop();
    const runs = await Promise.all(cluster.nodes.map((node) => runHook(configOf(cluster, node))));
    for (const run of runs) assert.equal(run.code, 0, run.said);
    const ends = await Promise.all(cluster.nodes.map((node) => node.terminate()));
    for (const end of ends) assert.deepEqual(end, STOPPED_IN_ORDER);
    for (const { said } of runs) t.diagnostic(said.trim());
    for (const node of cluster.nodes) node.start();
    await cluster.areReady();
    t.diagnostic(await verify(cluster, load));
  }),
);

test(
  "a node that gets SIGTERM during startup exits at once, as PID 1 of a container must",
  DEADLINE,
  onSingleNode(async (cluster) => {
    const [node] = cluster.nodes;
    assert.ok(node !== undefined);
    await node.kill();
    const isEndedEarly = async (): Promise<boolean> => {
      const before = node.log().length;
      node.start();
      const isStarting = (): boolean => node.log().slice(before).includes('"msg":"starting"');
      await eventually("it starts", async () => isStarting(), { everyMs: 2 });
      assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER);
      return !node.log().slice(before).includes('"msg":"recovered"');
    };
    // Try up to 10 times to stop the node during its startup, which is short and easy to miss.
    let starts = 1;
    while (!(await isEndedEarly())) assert.ok(starts++ < 10, "never while it started");
    await cluster.start(node);
  }),
);

test(
  "the preStop hook exits with 0 without a leader, node, response, secret or configuration",
  DEADLINE,
  onSingleNode(async (cluster) => {
    const node = await cluster.addProcess();
    await cluster.responses(node);
    const configFile = configOf(cluster, node);
    const expects = async (words: RegExp): Promise<HookRun> => {
      const run = await runHook(configFile);
      assert.equal(run.code, 0);
      assert.match(run.said, words);
      return run;
    };
    await expects(/drain: 200 .*"leader":null/);
    await node.kill();
    await expects(/couldn't drain the node: connect ECONNREFUSED/);
    const silent = createServer(() => {}).listen(Number(new URL(node.clientAddress).port));
    await once(silent, "listening");
    const timedOut = await expects(/couldn't drain the node: .*timeout/);
    silent.close();
    assert.doesNotMatch(timedOut.said, /gave up/, "the hook ran into its own time limit");
    const secret = "short but secret";
    writeFileSync(cluster.secrets.tokenSecret, secret);
    chmodSync(cluster.secrets.tokenSecret, 0o644);
    const { said } = await expects(/jwt-secret has mode 0644: a secret must not be open/);
    assert.equal(said.includes(secret), false);
    rmSync(configFile);
    await expects(/config\.json: cannot be read/);
  }),
);
