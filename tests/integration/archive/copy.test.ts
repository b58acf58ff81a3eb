/** Tests a node whose volume and pod were copied to another Kubernetes namespace. */
import assert from "node:assert/strict";
import { eventually } from "../harness/polling.test-kit.ts";
import { scenario } from "./archive.test-kit.ts";

function addressIn(namespace: string, ordinal = 0): { readonly peerAddress: string } {
  return { peerAddress: `store-${ordinal}.store-peers.${namespace}.svc:5100` };
}

scenario("a copy uses neither the original's archive nor its members", async (archive) => {
  const site = await archive.start();
  const { admin } = site.client;
  await admin.updateMember(site.node.name, addressIn("shop"));
  await site.restart({ advertise: addressIn("shop") });
  await site.save("the original archives");

  await site.restart({ advertise: addressIn("drill") });
  await assert.rejects(admin.startFullBackup(), { code: "BACKUP_DISABLED" });
  const peer = await site.cluster.addProcess();
  await site.cluster.admit(peer);
  await site.cluster.isComplete();
  await admin.updateMember(peer.name, addressIn("shop", 1));
  await eventually("the copy doesn't connect", () => {
    return site.node.log().includes("store-1.store-peers.shop.svc is in another namespace");
  });
});
