/** Runs the example programs of docs/recipes as a reader would, also under failures. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { request } from "undici";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";

const recipes = join(import.meta.dirname, "../../../docs/recipes");
const onSharedCluster = shareCluster({ nodes: 1 });

const running = new Set<ChildProcess>();
after(() => {
  for (const child of running) child.kill("SIGKILL");
});

function makeTokenFile(cluster: TestCluster): string {
  const file = join(cluster.directory, "recipe-token");
  const token = cluster.token("recipes");
  writeFileSync(file, token, { mode: 0o600 });
  return file;
}

class Recipe {
  readonly #process: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  readonly ended: Promise<number | null>;

  constructor(cluster: TestCluster, name: string, env: NodeJS.ProcessEnv = {}) {
    this.#process = spawn(process.execPath, [join(recipes, `${name}.ts`)], {
      env: {
        ...process.env,
        KV_ENDPOINTS: cluster.nodes.map((node) => node.clientAddress).join(),
        KV_TOKEN_FILE: makeTokenFile(cluster),
        ...env,
      },
      stdio: ["ignore", "pipe", "inherit"],
    });
    running.add(this.#process);
    this.ended = once(this.#process, "exit").then(([code]) => {
      running.delete(this.#process);
      return code;
    });
    const { stdout } = this.#process;
    assert.ok(stdout !== null);
    this.#lines = createInterface(stdout)[Symbol.asyncIterator]();
  }

  /** Returns the next line that the program prints, or null when its output ends. */
  async line(): Promise<string | null> {
    const { value, done } = await this.#lines.next();
    return done === true ? null : value;
  }

  /** Waits for the next line of output that matches the pattern. */
  async prints(pattern: RegExp): Promise<RegExpExecArray> {
    for (;;) {
      const line = (await this.line()) ?? assert.fail(`it has ended without ${pattern}`);
      const match = pattern.exec(line);
      if (match !== null) return match;
    }
  }

  async end(signal: NodeJS.Signals): Promise<number | null> {
    this.#process.kill(signal);
    return await this.ended;
  }
}

async function keysOf(store: KVStoreClient, prefix: string): Promise<readonly string[]> {
  return Array.fromAsync(store.list({ prefix }), (entry) => entry.keyText());
}

test(
  "the reload-configuration recipe applies every change, and ignores an invalid one",
  DEADLINE,
  onSharedCluster(async (cluster) => {
    const store = cluster.client();
    const service = new Recipe(cluster, "reload-configuration");
    await service.prints(/^ready$/);
    await store.set("config/shop.json", '{"greeting":"Hi","usersMax":5}');
    assert.match(String(await service.line()), /^revision \d+: Hi, up to 5 users$/);
    await store.set("config/shop.json", '{"greeting":');
    await store.set("config/shop.json", '{"greeting":"Ahoy","usersMax":7}');
    assert.match(String(await service.line()), /^revision \d+: Ahoy, up to 7 users$/);
    await service.end("SIGTERM");
  }),
);

test(
  "the leader-election recipe has one leader, even when the first one loses its lease",
  DEADLINE,
  onSharedCluster(async (cluster) => {
    const store = cluster.client();
    const first = new Recipe(cluster, "leader-election");
    const [, token = ""] = await first.prints(/^leading with token (\d+)$/);
    await first.prints(/"count":1}$/);
    const second = new Recipe(cluster, "leader-election");
    await eventually("the second one waits", async () => {
      return (await keysOf(store, "counting/leader/")).length === 2;
    });
    const leader = await store.leaders("counting/leader").next();
    await store.leases.revoke(leader.value?.lease ?? assert.fail("there is no leader"));
    const [, nextToken = ""] = await second.prints(/^leading with token (\d+)$/);
    assert.ok(Number(nextToken) > Number(token));
    const [, counted] = await second.prints(/"count":(\d+)}$/);
    const [, next] = await second.prints(/"count":(\d+)}$/);
    assert.equal(Number(next), Number(counted) + 1);
    // Stop the second process, and check that the first one becomes the leader again.
    const stopped = second.end("SIGTERM");
    await first.prints(/^leading with token \d+$/);
    assert.equal(await stopped, 0);
    assert.equal(await first.end("SIGTERM"), 0);
  }),
);

test(
  "the migration recipe runs each step once, and resumes where another process stopped",
  DEADLINE,
  onSharedCluster(async (cluster) => {
    const store = cluster.client();
    await store.set("users/1", '{"name":"anna"}');
    await store.set("users/2", "bob");
    const copies = [new Recipe(cluster, "migration"), new Recipe(cluster, "migration")];
    const lines: string[] = [];
    for (const copy of copies) {
      for (let line = await copy.line(); line !== null; line = await copy.line()) lines.push(line);
      assert.equal(await copy.ended, 0);
    }
    const done = "the users are up to date";
    assert.deepEqual(lines.sort(), ["step 1 of 2 is done", "step 2 of 2 is done", done, done]);
    assert.deepEqual((await store.get("users/1"))?.json(), { role: "guest", name: "anna" });
    assert.deepEqual((await store.get("users/2"))?.json(), { role: "guest", name: "bob" });
  }),
);

test(
  "the rate-limiter recipe allows ten requests per window across all servers",
  DEADLINE,
  onSharedCluster(async (cluster) => {
    const ports = [await choosePort(), await choosePort()];
    // Use a long timeout, or a busy machine would look like an outage, which lifts the rate limit.
    const env = { KV_TIMEOUT_MS: "30000" };
    const servers = ports.map(
      (port) => new Recipe(cluster, "rate-limiter", { ...env, PORT: `${port}` }),
    );
    for (const server of servers) await server.prints(/^ready$/);
    const windowOf = (): number => Math.floor(Date.now() / 60_000);
    const first = windowOf();
    const statuses: number[] = [];
    for (let i = 0; i < 12; i += 1) {
      const responses = ports.map(async (port) => {
        const response = await request(`http://127.0.0.1:${port}/`, {
          headers: { "x-user": "anna" },
        });
        await response.body.dump();
        return response.statusCode;
      });
      statuses.push(...(await Promise.all(responses)));
    }
    const allowed = statuses.filter((status) => status === 200).length;
    assert.ok(allowed >= 10 && allowed <= 10 * (windowOf() - first + 1), `allowed ${allowed}`);
    assert.equal(statuses.filter((status) => status === 429).length, statuses.length - allowed);
    for (const server of servers) await server.end("SIGTERM");
  }),
);

test(
  "the job-queue recipe gives the job of a killed worker to another worker",
  DEADLINE,
  onSharedCluster(async (cluster) => {
    const store = cluster.client();
    const first = new Recipe(cluster, "job-queue");
    await first.prints(/^ready$/);
    await store.set("jobs/waiting/1", "a");
    assert.equal(await first.line(), "jobs/done/1: A");
    // Queue a job that would take an hour, so that the worker is killed in the middle of it.
    await store.set("jobs/waiting/2", "b".repeat(36_000));
    await eventually("job 2 is claimed", () => store.get("jobs/claimed/2"));
    await first.end("SIGKILL");
    await store.set("jobs/waiting/2", "b");
    const second = new Recipe(cluster, "job-queue");
    await second.prints(/^ready$/);
    assert.equal(await second.line(), "jobs/done/2: B");
    assert.deepEqual(await keysOf(store, "jobs/"), ["jobs/done/1", "jobs/done/2"]);
    await second.end("SIGKILL");
  }),
);
