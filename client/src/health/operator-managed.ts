/** Whether an operator decides which members there are. Pure. */
import type { ClusterMember } from "@kvcluster/protocol";

/** A KVCluster object on Kubernetes. */
export interface Operated {
  readonly name: string;
  readonly namespace: string;
}

/** `store-0.store-peers.shop.svc:5100`, as the operator names its pods and their Service. */
const POD_ADDRESS = /^(.+)-\d+\.\1-peers\.([^.]+)\.svc:\d+$/;

/** null: people add and remove the members themselves. */
export function operatedBy(members: readonly ClusterMember[]): Operated | null {
  const [, name, namespace] = POD_ADDRESS.exec(members[0]?.peerAddress ?? "") ?? [];
  return name === undefined || namespace === undefined ? null : { name, namespace };
}
