/** Tests `kv lock` when the holder and the node that it is connected to are both killed. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { programOf } from "../../program.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const TTL_MS = 6_000;

/** A script that prints its fencing token, and runs until it's killed. */
const WORK = "console.log(process.env.KV_LOCK_TOKEN); setInterval(() => {}, 60_000)";

/** `kv lock job` and its command, which are one process group. */
class Holder {
  readonly #process: ChildProcess;
  /** Resolves with the fencing token once the process has the lock. */
  readonly token: Promise<number>;

  constructor(cluster: TestCluster, nodes: readonly TestNode[]) {
    const grants = [{ prefix: "job", verbs: ["read" as const, "write" as const] }];
    const env = {
      ...process.env,
      KV_ENDPOINTS: nodes.map((node) => node.clientAddress).join(),
      KV_TOKEN: cluster.token("holder", grants),
    };
    const command = ["lock", "job", "--ttl", `${TTL_MS}`, "--", process.execPath, "-e", WORK];
    this.#process = spawn(process.execPath, [programOf("cli/src/kv.ts"), ...command], {
      env,
      detached: true,
      stdio: ["ignore", "pipe", "inherit"],
    });
    const { stdout } = this.#process;
    assert.ok(stdout !== null);
    this.token = once(createInterface(stdout), "line").then(([line]) => Number(line));
  }

  /** Kills the holder abruptly, as if its machine had lost power. */
  async kill(): Promise<void> {
    const { pid, exitCode, signalCode } = this.#process;
    if (pid === undefined || exitCode !== null || signalCode !== null) return;
    const ended = once(this.#process, "exit");
    process.kill(-pid, "SIGKILL");
    await ended;
  }
}

test(
  "when a lock's holder and its node are killed, the next waiter gets the lock after the TTL",
  DEADLINE,
  onCluster(async (cluster) => {
    const client = cluster.client();
    const node = await cluster.leader();
    const holders = [new Holder(cluster, [node])];
    try {
      const [first] = holders;
      const token = await first?.token;
      const next = new Holder(cluster, cluster.others(node));
      holders.push(next);
      await eventually("the next one waits", async () => {
        let keys = 0;
        for await (const _ of client.list({ prefix: "job/", keysOnly: true })) keys += 1;
        return keys === 2;
      });
      // tests/simulation/leases.test.ts checks that a lease lasts for its TTL when leaders die.
      const ttls = await Array.fromAsync(client.leases.list(), ({ ttlMs }) => ttlMs);
      assert.deepEqual(ttls, [TTL_MS, TTL_MS]);
      await first?.kill();
      await node.kill();
      assert.ok(token !== undefined && (await next.token) > token);
    } finally {
      for (const holder of holders) await holder.kill();
    }
    await cluster.start(node);
  }),
);
