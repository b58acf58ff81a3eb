/** 100,000 watches, and a revision with 250,000 deletes, on real nodes with a memory limit. */
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { type TestContext, test } from "node:test";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  type Message,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { TestCall } from "../../../node/testing/api/grpc/etcd.ts";
import { deleteOf, watchOf } from "../../../node/testing/api/grpc/requests.ts";
import { onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { environmentWith, peakMiB } from "../harness/memory-limit.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const WATCHES = 100_000;
const DELETES = 250_000;
const PER_BATCH = 125;
const LONG = { timeout: 900_000 };

type WatchCall = TestCall<WatchRequest, WatchResponse>;

function connectTo(cluster: TestCluster, node: TestNode) {
  const token = cluster.token("watcher");
  const session = connect(`http://${node.etcdAddress}`, { maxSessionMemory: 500 });
  session.on("error", () => undefined);
  const headers = { ":method": "POST", "content-type": "application/grpc", "grpc-timeout": "1M" };
  const call = <A, B>(path: string, codecs: readonly [Message<A>, Message<B>]) =>
    new TestCall(session.request({ ...headers, token, ":path": `/etcdserverpb.${path}` }), codecs);
  return {
    watch: (): WatchCall => call("Watch/Watch", [WatchRequest, WatchResponse]),
    deleteAll: () =>
      call("KV/DeleteRange", [DeleteRangeRequest, DeleteRangeResponse])
        .send(deleteOf("k/", "k0"))
        .end()
        .next(),
    [Symbol.dispose]: () => session.destroy(),
  };
}

async function putKeys(cluster: TestCluster, count: number): Promise<void> {
  const client = cluster.client();
  for (let from = 0; from < count; from += PER_BATCH) {
    const keys = Array.from({ length: PER_BATCH }, (_, at) => `k/${from + at}/`);
    await client.batch(keys.map((key) => ({ type: "put", key, value: key })));
  }
}

/** Returns a function that runs a phase and reports what it has cost the node. */
function phasesOf(t: TestContext, node: TestNode) {
  return async (name: string, run: () => Promise<unknown>): Promise<void> => {
    const cpu = (): Promise<number> => metric(node, "process_cpu_seconds_total");
    const before = await cpu();
    await run();
    const lagMs = Math.round(1000 * (await metric(node, "nodejs_eventloop_lag_max_seconds")));
    const seconds = ((await cpu()) - before).toFixed(1);
    const peak = Math.round(peakMiB(node));
    t.diagnostic(`${name}: ${seconds} s of CPU, longest pause ${lagMs} ms, peak ${peak} MiB`);
  };
}

/** Watch `n` has the ID `n + 1`. Half are for single keys, and half for prefixes. */
function createAll(calls: readonly WatchCall[], startRevision: bigint): void {
  for (let n = 0; n < WATCHES; n += 1) {
    const fields = { startRevision, watchId: BigInt(n + 1), progressNotify: true };
    calls[n % calls.length]?.send(watchOf(`k/${n}/`, n % 2 === 0 ? "" : `k/${n}0`, fields));
  }
}

/** Reads until each watch has received one response of the given kind. */
async function expectAll(calls: readonly WatchCall[], kind: "created" | "event" | "progress") {
  const read = async (call: WatchCall): Promise<void> => {
    for (const seen = new Set<bigint>(); seen.size < WATCHES / calls.length; ) {
      const { watchId, created, canceled, cancelReason, events } =
        (await call.next()) ?? assert.fail((await call.ended).text);
      assert.ok(!canceled, cancelReason);
      for (const { kv } of events) {
        assert.equal(`${Buffer.from(kv?.key ?? "")}`, `k/${watchId - 1n}/`);
        assert.ok(kind === "event" && !seen.has(watchId), "an event came twice");
      }
      if (kind === (created ? "created" : events.length > 0 ? "event" : "progress"))
        seen.add(watchId);
    }
  };
  await Promise.all(calls.map(read));
}

for (const streams of [1, 2_000]) {
  test(
    `a leader serves 100,000 watches on ${streams} streams without an election`,
    LONG,
    onCluster(
      async (cluster, t) => {
        const node = await cluster.leader();
        const term = await metric(node, "kvcluster_raft_term");
        const phase = phasesOf(t, node);
        for (const startRevision of [0n, 1n]) {
          using client = connectTo(cluster, node);
          const calls = Array.from({ length: streams }, client.watch);
          createAll(calls, startRevision);
          if (startRevision === 0n) {
            await phase("create", () => expectAll(calls, "created"));
            await phase("progress", () => expectAll(calls, "progress"));
            await phase("events", () =>
              Promise.all([putKeys(cluster, WATCHES), expectAll(calls, "event")]),
            );
          } else await phase("resume", () => expectAll(calls, "event"));
          await phase("disconnect", () => {
            client[Symbol.dispose]();
            return eventually(
              "all are closed",
              async () => (await metric(node, "kvcluster_watches")) === 0,
            );
          });
        }
        assert.equal(await metric(node, "kvcluster_raft_term"), term);
      },
      { environment: environmentWith(2048), servesEtcd: true },
    ),
  );
}

async function expectDeletes(call: WatchCall, options: { fragment: boolean; prevKv: boolean }) {
  const keys = new Set<string>();
  assert.equal((await call.next())?.created, true);
  for (let isPartial = true; isPartial; ) {
    const { events, fragment } = (await call.next()) ?? assert.fail((await call.ended).text);
    for (const { kv, prevKv } of events) {
      keys.add(`${Buffer.from((options.prevKv ? prevKv?.value : kv?.key) ?? "")}`);
    }
    isPartial = fragment && options.fragment;
  }
  assert.equal(keys.size, DELETES);
}

test(
  "a node with 512 MiB delivers a revision with 250,000 deletes in every format",
  LONG,
  onCluster(
    async (cluster, t) => {
      const node = await cluster.leader();
      const phase = phasesOf(t, node);
      await putKeys(cluster, DELETES);
      using client = connectTo(cluster, node);
      const { revision } = await cluster.client().put("last", "");
      const startRevision = BigInt(revision + 1);
      const watch = (options: { fragment: boolean; prevKv: boolean }): Promise<void> =>
        expectDeletes(
          client.watch().send(watchOf("k/", "k0", { startRevision, ...options })),
          options,
        );
      const live = watch({ fragment: false, prevKv: false });
      await phase("delete", async () =>
        assert.equal((await client.deleteAll())?.deleted, BigInt(DELETES)),
      );
      await phase("whole", () => live);
      await phase("whole, previous", () => watch({ fragment: false, prevKv: true }));
      await phase("fragments", () => watch({ fragment: true, prevKv: false }));
      await phase("fragments, previous", () => watch({ fragment: true, prevKv: true }));
      await phase("Server-Sent Events", async () => {
        for await (const { changes } of cluster.client().watch({ revision: revision + 1 })) {
          return assert.equal(changes.length, DELETES);
        }
      });
      assert.ok(peakMiB(node) < 512);
    },
    { nodes: 1, environment: environmentWith(512), servesEtcd: true },
  ),
);
