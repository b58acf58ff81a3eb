import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterMember } from "@kvcluster/protocol";
import { operatedBy } from "./operator-managed.ts";

const member: ClusterMember = {
  ...{ id: 1, incarnation: "1".repeat(32), name: "store-0", role: "voter" },
  ...{ peerAddress: "", clientAddress: "" },
};

test("an operator-managed cluster is recognized by its members' addresses", () => {
  for (const [peerAddress, owner] of [
    // These addresses have the form of `memberAddresses` in operator/src/model/names.ts.
    ["store-0.store-peers.shop.svc:5100", { name: "store", namespace: "shop" }],
    ["a-1-12.a-1-peers.b.svc:5100", { name: "a-1", namespace: "b" }],
    ["store-0.other-peers.shop.svc:5100", null],
    ["127.0.0.1:5101", null],
  ] as const) {
    assert.deepEqual(operatedBy([{ ...member, peerAddress }]), owner, peerAddress);
  }
  assert.equal(operatedBy([]), null);
});
