/**
 * Members are reached by the names that the headless Service gives their pods. Data that come from
 * a KVCluster of another namespace or name are taken along by changing the addresses.
 */
import { memberAddresses, ordinalOf } from "../../names.ts";
import { event, type Step } from "./step.ts";

export const addresses: Step = ({ leaderView, members, cluster }) => {
  if (leaderView === null) return null;
  const { name: clusterName } = cluster.metadata;
  for (const { name, nodeId, instance, addresses: known } of members) {
    // What its port speaks is known of a pod that is there.
    if (ordinalOf(clusterName, name) === null || known === null || instance?.pod == null) continue;
    const { scheme = "http" } = instance.pod;
    const { peerAddress, clientAddress } = memberAddresses(cluster.metadata, name, scheme);
    if (known.peer === peerAddress && known.client === clientAddress) continue;
    const [from, to] =
      known.peer === peerAddress ? [known.client, clientAddress] : [known.peer, peerAddress];
    const message = `${name} (node ${nodeId}) moves from ${from} to ${to}`;
    return {
      type: "act",
      reason: "Repairing",
      message,
      actions: [{ type: "updateAddresses", member: name, nodeId }],
      events: [event("ReaddressingMember", message)],
    };
  }
  return null;
};
