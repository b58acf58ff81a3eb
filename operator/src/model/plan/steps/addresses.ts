/**
 * Keeps each member's addresses equal to its pod's name in the headless Service. They differ after
 * data was moved from a KVCluster in another namespace, or after TLS was switched.
 */
import { memberAddresses, ordinalOf } from "../../names.ts";
import { event, type Step } from "./step.ts";

export const addresses: Step = ({ leaderView, members, cluster }) => {
  if (leaderView === null) return null;
  const { name: clusterName } = cluster.metadata;
  for (const { name, nodeId, instance, addresses: known } of members) {
    // Skip members without a pod, because only the pod shows whether its port uses TLS.
    if (ordinalOf(clusterName, name) === null || known === null || instance?.pod == null) continue;
    const { scheme = "http" } = instance.pod;
    const { peerAddress, clientAddress } = memberAddresses(cluster.metadata, name, scheme);
    if (known.peer === peerAddress && known.client === clientAddress) continue;
    const [from, to] =
      known.peer === peerAddress ? [known.client, clientAddress] : [known.peer, peerAddress];
    const message = `${name} (node ${nodeId}) changes its address from ${from} to ${to}`;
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
