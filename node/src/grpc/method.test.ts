import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaseGrantRequest, LeaseGrantResponse } from "@kvcluster/protocol/etcd";
import { makeEtcd } from "../../testing/grpc/etcd.ts";
import { ReplicaError } from "../replica/index.ts";

test("a write waits until its deadline for a new cluster to enable its features", async (t) => {
  await using etcd = await makeEtcd("--timeouts.requestDefaultMs=1000");
  const grant = () => {
    const call = etcd.call("etcdserverpb.Lease/LeaseGrant", [
      LeaseGrantRequest,
      LeaseGrantResponse,
    ]);
    return etcd.ask(call, { ID: 0n, TTL: 60n });
  };
  const pending = () => Promise.reject(new ReplicaError("UPGRADE_PENDING", "not yet"));
  const proposals = t.mock.method(etcd.node.memory, "propose").mock;
  proposals.mockImplementationOnce(pending);
  assert.equal((await grant()).TTL, 60n);
  proposals.mockImplementation(pending);
  await assert.rejects(grant(), /UPGRADE_PENDING/);
  proposals.mockImplementationOnce(() => Promise.reject(new ReplicaError("OUTCOME_UNKNOWN", "")));
  await assert.rejects(grant(), /request timed out/, "no other failure is repeated");
});
