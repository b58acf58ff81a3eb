/**
 * The NetworkPolicy that limits who may connect to the nodes. The peer port is open only to the
 * cluster's own pods. Outgoing connections are restricted only if the spec has egress rules.
 * Kubelet probes are always allowed.
 */

import type { KVCluster } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import { ARCHIVE_LABEL, ports } from "../names.ts";
import type { OperatorDefaults } from "../observed.ts";
import { namesOf, storeLabels } from "../store.ts";
import type { DesiredInputs } from "./inputs.ts";
import type { JsonObject } from "./json.ts";
import { childMetadata } from "./metadata.ts";

function tcp(port: number): JsonObject {
  return { protocol: "TCP", port };
}

/** The ports that the cluster's own pods may use to reach each other. */
const ownPorts = [tcp(ports.peer), tcp(ports.http)];

/** A NetworkPolicy peer that matches every pod in every namespace. */
const everyPod = { namespaceSelector: {} };

/** Returns the sources that may connect to the client port, or null for any source. */
function clientPeers({ spec }: KVCluster): readonly JsonObject[] | null {
  if (spec.networkPolicy.clients.length > 0) return spec.networkPolicy.clients;
  // Traffic through a load balancer or a NodePort doesn't come from a pod, so allow any source.
  return spec.service.type === "ClusterIP" ? [everyPod] : null;
}

function operatorPeer(defaults: OperatorDefaults): JsonObject {
  return {
    namespaceSelector: {
      matchLabels: { "kubernetes.io/metadata.name": defaults.operatorNamespace },
    },
    podSelector: { matchLabels: defaults.operatorLabels },
  };
}

/** DNS ports. Policies see the DNS pods' own port, which is 5353 on OpenShift. */
const dnsPorts = [53, 5353].flatMap((port) => [tcp(port), { protocol: "UDP", port }]);

function egressRules({ spec }: KVCluster, podSelector: JsonObject): readonly JsonObject[] | null {
  const { egress } = spec.networkPolicy;
  if (egress === undefined) return null;
  return [{ ports: ownPorts, to: [{ podSelector }] }, { ports: dnsPorts }, ...egress];
}

export function buildNetworkPolicy({ cluster, defaults }: DesiredInputs): KubeObject {
  const podSelector = { matchLabels: storeLabels(cluster) };
  const clients = clientPeers(cluster);
  const egress = egressRules(cluster, podSelector);
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: childMetadata(cluster, namesOf(cluster).networkPolicy),
    spec: {
      podSelector,
      policyTypes: ["Ingress", ...(egress === null ? [] : ["Egress"])],
      ingress: [
        {
          ports: [tcp(ports.http), ...(cluster.spec.etcd.enabled ? [tcp(ports.etcd)] : [])],
          ...(clients === null ? {} : { from: [...clients, operatorPeer(defaults)] }),
        },
        { ports: ownPorts, from: [{ podSelector }] },
        { ports: [tcp(ports.metrics)], from: [everyPod] },
      ],
      ...(egress === null ? {} : { egress }),
    },
  };
}

/** Gives the pods that restore or test an archive the same egress to the bucket as the nodes. */
export function archiveNetworkPolicies({ cluster }: DesiredInputs): readonly KubeObject[] {
  const { backup, bootstrap, networkPolicy } = cluster.spec;
  const { enabled, egress } = networkPolicy;
  if (!enabled || egress === undefined || (backup ?? bootstrap.restore?.archive) === undefined)
    return [];
  const podSelector = { matchLabels: { [ARCHIVE_LABEL]: cluster.metadata.name } };
  return [
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: childMetadata(cluster, namesOf(cluster).archiveNetworkPolicy),
      spec: { podSelector, policyTypes: ["Egress"], egress: [{ ports: dnsPorts }, ...egress] },
    },
  ];
}
