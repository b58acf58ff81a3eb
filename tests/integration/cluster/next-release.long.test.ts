/** Tests an upgrade to a simulated next release, a rollback and another upgrade, under load. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withMutatedCopy } from "../../simulation/mutants/mutated-copy.test-kit.ts";
import {
  NEXT_VERSION,
  nextCommands,
  nextDeleteRange,
} from "../../simulation/upgrade/next-releases.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { shippedProgram, type TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { bundleNode } from "../harness/release.test-kit.ts";
import type { Workload } from "../linearizability/workload.test-kit.ts";

const STOPPED_IN_ORDER = { code: 0, signal: null };
/** Check state hashes often, to detect a divergence between nodes of different releases. */
const settings = { replica: { hashCheckMs: 200 } };
/** More writes than there are between two checkpoints of the state hash. */
const WRITES_PER_CHECK = 1100;

/** Restarts the nodes one after the other with another program. */
async function roll(nodes: readonly TestNode[], program: string, served: Served): Promise<void> {
  for (const node of nodes) {
    assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER, node.logTail());
    node.start({}, program);
    await served.cluster.isReady(node);
    await served.load.progresses();
  }
  await served.load.progresses(WRITES_PER_CHECK);
  await assertServing(served.cluster);
}

interface Served {
  readonly cluster: TestCluster;
  readonly load: Workload;
}

async function assertServing(cluster: TestCluster): Promise<void> {
  for (const node of cluster.nodes) {
    const { phase } = await cluster.at(node).readiness();
    assert.equal(phase, "serving", node.logTail());
    assert.doesNotMatch(node.log(), /corrupt:|serves nothing|without a verdict/);
  }
}

async function featureVersions(cluster: TestCluster): Promise<readonly number[]> {
  const statuses = await Promise.all(cluster.nodes.map((node) => cluster.at(node).status()));
  return statuses.map(({ featureVersion }) => featureVersion);
}

test(
  "new commands are used only once every node supports them, so a partial upgrade can roll back",
  DEADLINE,
  (t) =>
    withMutatedCopy([...nextCommands, nextDeleteRange], "tested", async (root) => {
      const next = await bundleNode(root);
      await onCluster(
        async (cluster) => {
          const load = await startLoad(cluster);
          const some = cluster.nodes.slice(1);
          await roll(some, next, { cluster, load });
          assert.deepEqual(
            await featureVersions(cluster),
            cluster.nodes.map(() => NEXT_VERSION - 1),
          );
          const [upgraded] = some;
          assert.ok(upgraded !== undefined);
          const useNewCommand = () => cluster.at(upgraded).deleteRange({ prefix: "unused/" });
          await assert.rejects(useNewCommand(), { code: "UPGRADE_PENDING" });
          await roll(some, shippedProgram(), { cluster, load });
          await roll(cluster.nodes, next, { cluster, load });
          await eventually("every node uses the new commands", async () =>
            (await featureVersions(cluster)).every((version) => version === NEXT_VERSION),
          );
          await useNewCommand();
          await load.progresses(WRITES_PER_CHECK);
          await assertServing(cluster);
          t.diagnostic(await verify(cluster, load));
        },
        { settings },
      )(t);
    }),
);
