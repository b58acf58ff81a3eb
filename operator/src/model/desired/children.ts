/** Builds all children of a KVCluster in creation order, with the pods' dependencies first. */

import type { KubeObject } from "../kube-object.ts";
import { childNames, veleroLabels } from "../names.ts";
import { isShard, namesOf } from "../store.ts";
import { restoreTests } from "./archive/pods.ts";
import { certificates } from "./certificate-resource.ts";
import { buildAccessConfigMap } from "./config/access-config-map.ts";
import { caConfigMaps } from "./config/ca-config-map.ts";
import { nodeConfigText } from "./config/node-config.ts";
import type { DesiredInputs } from "./inputs.ts";
import { withIntent } from "./intent.ts";
import { childMetadata } from "./metadata.ts";
import { buildDashboard } from "./monitoring/dashboard.ts";
import { buildPrometheusRule, hasAlerts } from "./monitoring/prometheus-rule.ts";
import { buildServiceMonitor } from "./monitoring/service-monitor.ts";
import { archiveNetworkPolicies, buildNetworkPolicy } from "./network-policy.ts";
import { buildPodDisruptionBudget } from "./pod-disruption-budget.ts";
import { buildClientService, buildHeadlessService } from "./services.ts";
import { buildStatefulSet } from "./stateful-set.ts";

/** Returns all children except Secrets and claims, each with the hash of its desired state. */
export function desiredChildren(inputs: DesiredInputs): readonly KubeObject[] {
  if (isShard(inputs.cluster)) {
    const own = [buildConfigMap, buildHeadlessService, buildPodDisruptionBudget, buildStatefulSet];
    return own.map((build) => withIntent(build(inputs)));
  }
  const children = [
    buildServiceAccount(inputs),
    buildConfigMap(inputs),
    buildAccessConfigMap(inputs),
    ...caConfigMaps(inputs),
    ...certificates(inputs),
    buildHeadlessService(inputs),
    buildClientService(inputs),
    ...(inputs.cluster.spec.networkPolicy.enabled ? [buildNetworkPolicy(inputs)] : []),
    ...archiveNetworkPolicies(inputs),
    buildPodDisruptionBudget(inputs),
    buildStatefulSet(inputs),
    ...restoreTests(inputs),
    ...monitoringChildren(inputs),
  ];
  return children.map(withIntent);
}

/** Returns the monitoring objects. Each is omitted until the API server serves its kind. */
function monitoringChildren(inputs: DesiredInputs): readonly KubeObject[] {
  const { cluster, capabilities } = inputs;
  const { serviceMonitor, dashboard } = cluster.spec.monitoring;
  return [
    ...(serviceMonitor.enabled && capabilities.serviceMonitor
      ? [buildServiceMonitor(cluster)]
      : []),
    ...(hasAlerts(cluster) && capabilities.prometheusRule ? [buildPrometheusRule(inputs)] : []),
    ...(dashboard.enabled ? [buildDashboard(cluster)] : []),
  ];
}

/** Reports whether a pod needs this Kubernetes object to start or to find its peers. */
export function isNeededByPods(cluster: string, child: KubeObject): boolean {
  const names = childNames(cluster);
  return [
    `ServiceAccount/${names.serviceAccount}`,
    `ConfigMap/${names.configMap}`,
    `ConfigMap/${names.accessConfigMap}`,
    `Service/${names.headlessService}`,
  ].includes(childKey(child));
}

/** Returns `KIND/NAME`, by which the operator looks up a KVCluster's Kubernetes objects. */
export function childKey({ kind, metadata }: KubeObject): string {
  return `${kind}/${metadata.name}`;
}

/** The ServiceAccount of the nodes. It has no permissions, and no pod mounts its token. */
function buildServiceAccount({ cluster }: DesiredInputs): KubeObject {
  return {
    apiVersion: "v1",
    kind: "ServiceAccount",
    metadata: childMetadata(cluster, namesOf(cluster).serviceAccount, {
      annotations: cluster.spec.serviceAccount.annotations,
    }),
    automountServiceAccountToken: false,
  };
}

/** ConfigMap NAME-config. The pod template has its hash, so a change restarts the pods. */
function buildConfigMap({ cluster, issuer }: DesiredInputs): KubeObject {
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    // Restored pods then can't start before the operator has checked that they aren't a copy.
    metadata: childMetadata(cluster, namesOf(cluster).configMap, {
      labels: { [veleroLabels.excluded]: "true" },
    }),
    data: { "node.yaml": nodeConfigText(cluster, issuer) },
  };
}
