/**
 * Keeps a node on a copied volume away from the original store. A copy in another Kubernetes
 * namespace has the original's secrets and its members' addresses, and its pods may start before the
 * operator sees them. Only its advertised address differs, as that has the pod's own namespace.
 */
import { lookup } from "node:dns";
import type { LookupFunction } from "node:net";
import { namespaceOfPeer } from "@kvcluster/protocol";

/** Reports whether the operator has assigned two peer addresses in different namespaces. */
export function isInOtherNamespace(ownAddress: string, address: string): boolean {
  const [own, other] = [namespaceOfPeer(ownAddress), namespaceOfPeer(address)];
  return own !== undefined && other !== undefined && own !== other;
}

/** Returns a resolver that fails for the peers in other namespaces. */
export function lookupWithinNamespace(ownAddress: string): LookupFunction {
  return (host, options, done) => {
    if (isInOtherNamespace(ownAddress, host)) {
      const error = new Error(`${host} is in another namespace, so this node's volume is a copy`);
      process.nextTick(done, error, []);
    } else lookup(host, options, done);
  };
}
