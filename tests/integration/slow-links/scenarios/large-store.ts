/** A node with an empty disk joins a large store while clients write as much as they can. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { onCluster, type TestCluster } from "../../harness/cluster.test-kit.ts";
import { metric } from "../../harness/metric.test-kit.ts";
import { forEachAtMost } from "../../harness/polling.test-kit.ts";
import { hashesAgree } from "../../harness/verify.test-kit.ts";

const STORE_BYTES = 2_000_000_000;
const VALUE_BYTES = 1_000_000;
/** The number of values in a batch, which brings it close to the maximum body size. */
const BATCH_VALUES = 3;
const WRITERS = 128;
const SMALL_VALUE_BYTES = 256;
/** The log is smaller than the state, so that the new node needs a snapshot. */
const settings = { log: { bytesMax: 512 * 1024 * 1024 } };
const JOIN_MS_MAX = 15 * 60_000;

async function fill(client: KVStoreClient): Promise<void> {
  const length = Math.ceil(STORE_BYTES / VALUE_BYTES / BATCH_VALUES);
  const batches = Array.from({ length }, (_, batch) => batch);
  await forEachAtMost(batches, 4, async (batch) => {
    const puts = Array.from({ length: BATCH_VALUES }, (_, i) => ({
      type: "put" as const,
      key: `state/${batch}/${i}`,
      value: randomBytes(VALUE_BYTES),
    }));
    await client.batch(puts, { timeoutMs: 60_000 });
  });
}

/** Maximum write load: each writer sends its next value as soon as it has a response. */
class FullLoad {
  readonly #writers: Promise<unknown>;
  #isStopping = false;
  writes = 0;

  constructor(client: KVStoreClient) {
    const numbers = Array.from({ length: WRITERS }, (_, writer) => writer);
    this.#writers = Promise.all(numbers.map((writer) => this.#write(client, writer)));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#writers;
  }

  async #write(client: KVStoreClient, writer: number): Promise<void> {
    const value = randomBytes(SMALL_VALUE_BYTES);
    for (let n = 0; !this.#isStopping; n += 1) {
      await client.set(`load/${writer}/${n % 1000}`, value, { timeoutMs: 60_000 });
      this.writes += 1;
    }
  }
}

async function join(cluster: TestCluster, load: FullLoad): Promise<string> {
  const [fromMs, before] = [performance.now(), load.writes];
  const node = await cluster.addProcess();
  await cluster.admit(node);
  await cluster.isComplete({ withinMs: JOIN_MS_MAX, everyMs: 250 });
  const seconds = (performance.now() - fromMs) / 1000;
  const snapshots = await metric(node, "kvcluster_snapshots_installed_total");
  assert.equal(snapshots, 1, "snapshots until it had caught up");
  const rate = Math.round((load.writes - before) / seconds);
  return `a voter after ${seconds.toFixed(1)} s and one snapshot, at ${rate} writes/s meanwhile`;
}

test(
  "a node with an empty disk joins a store of 2 GB under full write load",
  { timeout: 2 * JOIN_MS_MAX },
  onCluster(
    async (cluster, t) => {
      const client = cluster.client();
      await fill(client);
      const load = new FullLoad(client);
      t.diagnostic(await join(cluster, load));
      await load.stop();
      await hashesAgree(cluster);
    },
    { settings },
  ),
);
