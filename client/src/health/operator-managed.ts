/** Detects whether the operator manages a cluster's members. Pure. */
import type { ClusterMember } from "@kvcluster/protocol";

/** A KVCluster object on Kubernetes. */
export interface Operated {
  readonly name: string;
  readonly namespace: string;
}

/** Matches the peer addresses that the operator assigns: `store-0.store-peers.shop.svc:5100`. */
const POD_ADDRESS = /^(.+)-\d+\.\1-peers\.([^.]+)\.svc:\d+$/;

/** Returns the KVCluster that manages these members, or null if they're managed by hand. */
export function operatedBy(members: readonly ClusterMember[]): Operated | null {
  const [, name, namespace] = POD_ADDRESS.exec(members[0]?.peerAddress ?? "") ?? [];
  return name === undefined || namespace === undefined ? null : { name, namespace };
}
