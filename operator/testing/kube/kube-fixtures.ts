/** Test objects in the form in which the API server returns them. */

import { decodeObject, type LiveObject } from "../../src/kube/client/decode-json.ts";
import type { Resource } from "../../src/kube/client/resources.ts";
import { decodeKVCluster, type KVCluster } from "../../src/model/index.ts";

export const CLUSTER_UID = "uid-store";

/** Returns the KVCluster `shop/store` as the API server sends it. */
export function wireCluster(version = "100", spec: object = {}): object {
  return {
    apiVersion: "kvcluster.io/v1alpha1",
    kind: "KVCluster",
    metadata: {
      ...{ namespace: "shop", name: "store", uid: CLUSTER_UID, resourceVersion: version },
      generation: 1,
      creationTimestamp: "2026-01-01T00:00:00Z",
    },
    spec: { storage: { size: "1Gi" }, tls: { mode: "Disabled" }, ...spec },
  };
}

export function clusterWith(spec: object = {}): KVCluster {
  const decoded = decodeKVCluster(wireCluster("100", spec));
  if (decoded.type === "invalid") throw new Error(decoded.why);
  return decoded.cluster;
}

/** Builds the object `shop/NAME` with UID `uid-NAME` at version 1. `metadata` overrides these. */
export function live(
  resource: Resource,
  name: string,
  {
    metadata = {},
    ...rest
  }: { readonly metadata?: object; readonly [field: string]: unknown } = {},
): LiveObject {
  const key = { namespace: "shop", name, uid: `uid-${name}`, resourceVersion: "1" };
  const creationTimestamp = "2026-01-01T00:00:00Z";
  return decodeObject({ ...rest, metadata: { ...key, creationTimestamp, ...metadata } }, resource);
}

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
