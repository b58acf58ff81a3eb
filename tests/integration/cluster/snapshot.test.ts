/** A node that needs more than the log that is kept gets a snapshot, also under load. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import {
  DEADLINE,
  onCluster,
  shareCluster,
  type TestCluster,
} from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

/** Keep so little log that a node needs a snapshot after a brief absence. */
const settings = {
  log: { snapshotCatchupEntries: 50, snapshotCatchupEntriesMax: 100, trimEntries: 20 },
};
const onShared = shareCluster({ settings });

/** The number of large values. They make a snapshot so slow that new writes overflow the log. */
const LARGE_VALUES = 64;
const LARGE_VALUE_BYTES = 1_000_000;

async function compactTo(cluster: TestCluster, node: TestNode): Promise<number> {
  const { revision } = await cluster.at(node).hash();
  const { compactRevision } = await cluster.client(cluster.runningMembers()).compact(revision);
  return compactRevision;
}

test(
  "a node that was down until the log and the history were compacted catches up by snapshot",
  DEADLINE,
  onShared(async (cluster, t) => {
    let load = await startLoad(cluster, { valueBytes: 1_000 });
    await load.progresses();
    const leader = await cluster.leader();
    const [away] = cluster.others(leader);
    assert.ok(away !== undefined);
    const { appliedIndex: leftAt } = await cluster.at(away).hash();
    await away.kill();
    await load.progresses(600);
    t.diagnostic(await verify(cluster, load));
    // Compact the history, then start a second load that is checked against the current state.
    const compactRevision = await compactTo(cluster, leader);
    load = await startLoad(cluster, { valueBytes: 1_000 });
    await load.progresses(200);
    await cluster.start(away);
    await load.progresses();
    const installed = await metric(away, "kvcluster_snapshots_installed_total");
    t.diagnostic(`${away.name} left at index ${leftAt}, history before ${compactRevision} is gone`);
    assert.ok(installed >= 1, "it caught up without a snapshot");
    t.diagnostic(await verify(cluster, load));
  }),
);

if (isLong) {
  test(
    "a new node catches up although clients write more during a snapshot than the log keeps",
    DEADLINE,
    onShared(async (cluster, t) => {
      const large = cluster.client();
      for (let n = 0; n < LARGE_VALUES; n += 1) {
        await large.set(`large/${n}`, randomBytes(LARGE_VALUE_BYTES));
      }
      const load = await startLoad(cluster, { writers: 32 });
      await load.progresses(500);
      const before = load.written;
      const joining = await cluster.addProcess();
      await cluster.admit(joining);
      await cluster.isComplete();
      const snapshots = await metric(joining, "kvcluster_snapshots_installed_total");
      t.diagnostic(
        `${load.written - before} writes and ${snapshots} snapshots until it was a voter`,
      );
      assert.ok(snapshots >= 1, "it caught up without a snapshot");
      t.diagnostic(await verify(cluster, load));
    }),
  );

  test(
    "a follower trims a log of a few large entries, but the leader keeps them for a member that is down",
    DEADLINE,
    onCluster(
      async (cluster) => {
        const leader = await cluster.leader();
        const [away = assert.fail(), follower = assert.fail()] = cluster.others(leader);
        const isTrimmed = (node: TestNode) =>
          eventually(`${node.name} trims its log`, async () => {
            return (await metric(node, "kvcluster_log_size_bytes")) < 8 * LARGE_VALUE_BYTES;
          });
        await away.kill();
        for (let n = 0; n < 24; n += 1) {
          await cluster.at(leader).set("large", randomBytes(LARGE_VALUE_BYTES));
        }
        await isTrimmed(follower);
        await cluster.start(away);
        assert.equal(await metric(away, "kvcluster_snapshots_installed_total"), 0);
        await isTrimmed(leader);
      },
      { settings: { log: { snapshotCatchupBytes: 4 * LARGE_VALUE_BYTES, segmentBytes: 2 ** 21 } } },
    ),
  );
}
