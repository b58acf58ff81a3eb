/**
 * The checked workload (tests/integration/linearizability) on a test cluster: `startLoad` before a
 * scenario, and `verify` after it.
 */
import assert from "node:assert/strict";
import type { KVStoreClient } from "@kvcluster/client";
import { seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { findLostWrites } from "../linearizability/final-state.test-kit.ts";
import { describeOperation } from "../linearizability/operation.test-kit.ts";
import { ProductClient } from "../linearizability/product-client.test-kit.ts";
import { checkWorkload } from "../linearizability/read-back.test-kit.ts";
import {
  failedWrites,
  readState,
  Workload,
  type WorkloadOptions,
} from "../linearizability/workload.test-kit.ts";
import type { TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { hashesAgree } from "./verify.test-kit.ts";

const VIOLATIONS_SHOWN_MAX = 5;

export interface LoadOptions extends Omit<WorkloadOptions, "random"> {
  /** The client that sends the load. The default is a client of all nodes. */
  readonly client?: KVStoreClient;
  readonly writers?: number;
}

export function startLoad(cluster: TestCluster, options: LoadOptions = {}): Promise<Workload> {
  const { client = cluster.client(), writers = 8, ...more } = options;
  const clients = {
    writers: Array.from({ length: writers }, () => new ProductClient(client)),
    readers: [],
  };
  // Throttle the load unless the test is waiting for writes, to leave CPU for starting nodes.
  const pace = { pauseMs: 40, awaitedPauseMs: 2, timeoutMs: 5_000 };
  return Workload.start(clients, { random: new Random(seed), prefix: "load/", ...pace, ...more });
}

/** Adds a client that only reads, from this node and without retries. */
export function readFrom(cluster: TestCluster, load: Workload, node: TestNode): void {
  load.addReader(new ProductClient(cluster.at(node)));
}

/** Describes the writes that failed or have an unknown outcome, or only those of `type`. */
export function failures(load: Workload, type?: "failed"): readonly string[] {
  return failedWrites(load.operations)
    .filter(({ outcome }) => type === undefined || outcome.type === type)
    .map(describeOperation);
}

/** Stops the load. Fails if a write was rejected with an error that clients don't retry. */
export async function stopLoad(load: Workload): Promise<void> {
  await load.stop();
  load.throwIfFailed();
  const fatal = failedWrites(load.operations).filter(
    ({ outcome }) => outcome.type === "failed" && outcome.isRetryable !== true,
  );
  assert.deepEqual(fatal.map(describeOperation), []);
}

/**
 * Stops the load. Checks that its history is linearizable, that every running node holds the final
 * state, and that their hashes agree.
 * @returns a summary
 */
export async function verify(cluster: TestCluster, load: Workload): Promise<string> {
  await stopLoad(load);
  assert.ok(load.written > 0, "the load did nothing");
  const running = cluster.runningMembers();
  await cluster.areReady(running);
  const { hash, appliedIndex } = await hashesAgree(cluster);
  const nodes = running.map((node) => new ProductClient(cluster.client([node])));
  const { violations } = await checkWorkload(load, { nodes, others: cluster.client(running) });
  const shown = violations.slice(0, VIOLATIONS_SHOWN_MAX).map((v) => `${v.rule}: ${v.message}`);
  assert.equal(violations.length, 0, `${violations.length} violations:\n${shown.join("\n")}`);
  return (
    `checked ${load.operations.length} operations on ${running.length} nodes: ${load.written} ` +
    `writes acknowledged, ${failures(load).length} failed; hash ${hash} at index ${appliedIndex}`
  );
}

/** Stops the load and checks only each node's final state, for use after a compaction. */
export async function verifyFinalState(cluster: TestCluster, load: Workload): Promise<void> {
  await stopLoad(load);
  assert.ok(load.written > 0, "the load did nothing");
  for (const node of cluster.runningMembers()) {
    const { state } = await readState(
      new ProductClient(cluster.client([node])),
      load.options.prefix,
    );
    assert.deepEqual(findLostWrites(load.operations, state.records), [], `lost on ${node.name}`);
  }
}
