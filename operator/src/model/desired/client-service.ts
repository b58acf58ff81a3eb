/** Service NAME: balances clients over the nodes that are ready. No metrics. */
import { childNames, ports, SERVICE_LABEL, selectorLabels } from "../names.ts";
import type { KubeObject } from "../observed.ts";
import { childMetadata } from "./child-metadata.ts";
import type { DesiredInputs } from "./inputs.ts";

export function buildClientService({ cluster }: DesiredInputs): KubeObject {
  // What is left has the names of `ServiceSpec`. Consent to plain HTTP is the schema's business.
  const { labels, annotations, allowPlainHttp: _, nodePort, ...spec } = cluster.spec.service;
  const http = { name: "http", port: ports.http, targetPort: "http", protocol: "TCP" };
  const etcd = { name: "etcd", port: ports.etcd, targetPort: "etcd", protocol: "TCP" };
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: childMetadata(cluster, childNames(cluster.metadata.name).clientService, {
      labels: { ...labels, [SERVICE_LABEL]: "client" },
      annotations,
    }),
    spec: {
      ...spec,
      sessionAffinity: "None",
      selector: selectorLabels(cluster.metadata.name),
      ports: [
        { ...http, ...(nodePort === undefined ? {} : { nodePort }) },
        ...(cluster.spec.etcd.enabled ? [etcd] : []),
      ],
    },
  };
}
