/**
 * Cuts the disk power of real nodes while clients write: one node, the leader, or all at once. No
 * acknowledged write may be missing, and the state hashes must agree. A node whose state has a gap
 * refuses to start, which fails the run.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { generatePassword } from "../../../client/src/password.ts";
import { isLong, seed } from "../../budget.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { diskFaults } from "../linearizability/faults.test-kit.ts";
import { runRobustness } from "../linearizability/robustness-run.test-kit.ts";
import { Site } from "../linearizability/site.test-kit.ts";

const LIMIT = { timeout: 600_000 } as const;
/** Stalled and slow disks are tested only in `make test-long`. */
const faults = Object.fromEntries(
  Object.entries(diskFaults).filter(([name]) => isLong || name.startsWith("power loss")),
);

test("no acknowledged write is lost when disks fail", LIMIT, async (t) => {
  const stats = await runRobustness({
    seed,
    faults,
    site: { hasPowerLoss: true },
    faultsOfRound: Object.keys(faults).length,
    pauseMs: 20,
    goesOn: () => false,
    log: (line) => t.diagnostic(line),
  });
  for (const line of stats.lines()) t.diagnostic(line);
  assert.deepEqual(stats.shortcomings(), []);
});

test(
  "acknowledged changes of users and roles survive a power loss of all nodes",
  LIMIT,
  async (t) => {
    const site = new Site({ hasPowerLoss: true });
    t.after(() => site.destroy());
    await site.form();
    const { cluster } = site;
    const { admin } = cluster.client();
    const { password, hash } = await generatePassword();
    const permissions = [{ key: "app/", prefix: true, verbs: ["read" as const] }];
    const logIns = (name: string) =>
      Promise.all(
        cluster.nodes.map(async ({ clientAddress }) => {
          const response = await fetch(`${clientAddress}/v1/login`, {
            method: "POST",
            headers: { "content-type": "application/json", connection: "close" },
            body: JSON.stringify({ name, password }),
          });
          await response.arrayBuffer();
          return response.status;
        }),
      );
    await admin.putRole("reader", { permissions });
    await admin.putUser("removed", { passwords: [hash], roles: ["reader"] });
    const kept = await admin.putUser("kept", { passwords: [hash], roles: ["reader"] });
    await admin.deleteUser("removed");
    await site.losePower(cluster.nodes);
    await cluster.isComplete();
    await hashesAgree(cluster);
    assert.deepEqual(await admin.users(), [kept]);
    assert.deepEqual((await admin.role("reader")).permissions, permissions);
    assert.deepEqual(await logIns("kept"), [200, 200, 200]);
    assert.deepEqual(await logIns("removed"), [401, 401, 401]);
    cluster.assertNoUnexpectedEnd();
  },
);
