import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import type { KVCluster, NodeView } from "../model/index.ts";
import { LeadershipTransfers } from "./leadership-transfers.ts";
import { executeStoreAction } from "./store-actions.ts";

const key = { namespace: "shop", name: "demo" };

class Bench {
  ms = 0;
  leader = "demo-0";
  asked = 0;
  isRejecting = false;
  readonly transfers = new LeadershipTransfers(() => this.ms);

  async transferLeadership(): Promise<string> {
    const views = ["demo-0", "demo-1"].map((pod) => ({
      ...{ pod, type: "responded" },
      status: {
        node: { name: pod, term: 5, role: pod === this.leader ? "leader" : "follower" },
        leader: { name: this.leader },
      },
    })) as unknown as readonly NodeView[];
    const transferLeader = async (): Promise<void> => {
      this.asked += 1;
      if (this.isRejecting) throw new Error("CHANGE_REJECTED");
    };
    const client = { admin: { transferLeader } } as unknown as KVStoreClient;
    const store = {
      cluster: { metadata: key } as KVCluster,
      pods: [],
      nodes: views,
      clients: new Map(views.map(({ pod }) => [pod, client])),
      addressesOf: () => assert.fail("no address is asked for"),
      transfers: this.transfers,
    };
    const why = "test";
    return await executeStoreAction(store, { type: "transferLeadership", to: "demo-1", why }).then(
      ({ type }) => type,
      (error: { code: string; message: string }) => `${error.code} ${error.message}`,
    );
  }
}

test("leadership transfers that leave the leader unchanged are retried with growing backoff", async () => {
  const bench = new Bench();
  assert.equal(await bench.transferLeadership(), "done");
  const askedAt: number[] = [];
  const reported = new Set<string>();
  for (let second = 1; second <= 300; second += 1) {
    bench.ms = second * 1_000;
    const before = bench.asked;
    reported.add(await bench.transferLeadership());
    if (bench.asked > before) askedAt.push(second);
  }
  assert.deepEqual(askedAt, [5, 15, 35, 75, 135, 195, 255]);
  const [words = "", ...others] = reported;
  assert.match(words, /^LEADER_UNCHANGED demo-0 still leads after a .* transfer to demo-1/);
  assert.deepEqual(others, [], "always the same words, or each would be a write of the status");
});

test("if the leader rejects a leadership transfer, the operator may try again at once, without a backoff", async () => {
  const bench = new Bench();
  bench.isRejecting = true;
  for (let time = 0; time < 2; time += 1)
    assert.match(await bench.transferLeadership(), /CHANGE_REJECTED/);
  bench.isRejecting = false;
  assert.equal(await bench.transferLeadership(), "done");
});

test("the transfer backoff resets for a new leader, a later rolling update and a recreated cluster", async () => {
  const bench = new Bench();
  assert.equal(await bench.transferLeadership(), "done");
  bench.leader = "demo-1";
  assert.equal(await bench.transferLeadership(), "done");
  bench.transfers.forget(key);
  assert.equal(await bench.transferLeadership(), "done");
  assert.match(await bench.transferLeadership(), /^LEADER_UNCHANGED/);
  bench.ms += 300_001;
  assert.equal(await bench.transferLeadership(), "done");
});
