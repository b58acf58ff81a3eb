/** ServiceMonitor NAME: Prometheus scrapes every node, ready or not, by the headless Service. */
import type { KVCluster } from "../../api/types.ts";
import type { KubeObject } from "../../kube-object.ts";
import { childNames, SERVICE_LABEL, STORE_LABEL } from "../../names.ts";
import { childMetadata } from "../metadata.ts";
import { CLUSTER_SERIES_LABEL } from "./series.ts";

export function buildServiceMonitor(cluster: KVCluster): KubeObject {
  const { name } = cluster.metadata;
  const { interval, labels } = cluster.spec.monitoring.serviceMonitor;
  return {
    apiVersion: "monitoring.coreos.com/v1",
    kind: "ServiceMonitor",
    metadata: childMetadata(cluster, childNames(name).serviceMonitor, { labels }),
    spec: {
      selector: { matchLabels: { [STORE_LABEL]: name, [SERVICE_LABEL]: "peers" } },
      endpoints: [
        {
          port: "metrics",
          path: "/metrics",
          interval,
          relabelings: [
            { action: "replace", targetLabel: CLUSTER_SERIES_LABEL, replacement: name },
          ],
        },
      ],
    },
  };
}
