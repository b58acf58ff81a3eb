/** `kv check` and `kv encryption status` against real nodes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Finding } from "@kvcluster/client/health";
import { kv } from "../../../cli/testing/cli.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

/** Ignore alerts about disks, which depend on this machine and aren't under test. */
const ABOUT_DISKS = /^KVCluster(SlowDisk|DiskAlmostFull)$/;

test(
  "kv check passes on a healthy cluster, then reports a dead member, then a lost quorum",
  DEADLINE,
  onCluster(async (cluster) => {
    const leader = await cluster.leader();
    const env = {
      KV_ENDPOINTS: leader.clientAddress,
      KV_SECRET_FILE: cluster.secrets.tokenSecret,
    };
    const finds = (...expected: readonly string[]): Promise<void> =>
      eventually(`kv check finds [${expected}]`, async () => {
        const { out, err } = await kv(["check", "--json"], { env });
        assert.notEqual(out, "", err);
        const findings: readonly Finding[] = JSON.parse(out);
        const found = findings.map(({ runbook, message }) => runbook ?? message);
        assert.deepEqual(
          found.filter((name) => !ABOUT_DISKS.test(name)),
          expected,
        );
      });
    await finds();
    assert.match((await kv(["encryption", "status"], { env })).out, /encrypts new values/);

    const [first, second] = cluster.others(leader);
    assert.ok(first !== undefined && second !== undefined);
    const unreachable = "KVClusterMemberUnreachable";
    await first.kill();
    await finds("KVClusterQuorumAtRisk", unreachable);
    await second.kill();
    await finds("KVClusterNoLeader", unreachable, unreachable, "Some members couldn't be checked");
  }),
);
