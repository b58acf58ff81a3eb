/** Builds the client Service and the headless Service of a KVCluster. */

import type { KubeObject } from "../kube-object.ts";
import { ports, SERVICE_LABEL, selectorLabels } from "../names.ts";
import { namesOf, storeLabels } from "../store.ts";
import type { DesiredInputs } from "./inputs.ts";
import { childMetadata } from "./metadata.ts";

/** Service NAME: balances clients over the ready nodes of all shards. It doesn't expose metrics. */
export function buildClientService({ cluster }: DesiredInputs): KubeObject {
  // Copy `spec.service` into the Service's spec, except for the fields that don't belong there.
  const { labels, annotations, allowPlainHttp: _, nodePort, ...spec } = cluster.spec.service;
  const http = { name: "http", port: ports.http, targetPort: "http", protocol: "TCP" };
  const etcd = { name: "etcd", port: ports.etcd, targetPort: "etcd", protocol: "TCP" };
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: childMetadata(cluster, namesOf(cluster).clientService, {
      labels: { ...labels, [SERVICE_LABEL]: "client" },
      annotations,
    }),
    spec: {
      ...spec,
      sessionAffinity: "None",
      selector: storeLabels(cluster),
      ports: [
        { ...http, ...(nodePort === undefined ? {} : { nodePort }) },
        ...(cluster.spec.etcd.enabled ? [etcd] : []),
      ],
    },
  };
}

/**
 * Headless Service NAME-peers: a DNS name for each pod, even before it is ready, because nodes need
 * each other to become ready. Prometheus finds the metrics port here.
 */
export function buildHeadlessService({ cluster }: DesiredInputs): KubeObject {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: childMetadata(cluster, namesOf(cluster).headlessService, {
      labels: { ...storeLabels(cluster), [SERVICE_LABEL]: "peers" },
    }),
    spec: {
      type: "ClusterIP",
      clusterIP: "None",
      publishNotReadyAddresses: true,
      selector: selectorLabels(cluster.metadata.name),
      ports: [
        { name: "http", port: ports.http, targetPort: "http", protocol: "TCP" },
        { name: "peer", port: ports.peer, targetPort: "peer", protocol: "TCP" },
        { name: "metrics", port: ports.metrics, targetPort: "metrics", protocol: "TCP" },
      ],
    },
  };
}
