/** All children of a KVCluster, in the order in which they are made: what pods need comes first. */
import { childNames } from "../names.ts";
import type { KubeObject } from "../observed.ts";
import { certificates } from "./certificate.ts";
import { buildClientService } from "./client-service.ts";
import { buildAccessConfigMap } from "./config/access-config-map.ts";
import { caConfigMaps } from "./config/ca-config-map.ts";
import { buildConfigMap } from "./config/config-map.ts";
import { buildHeadlessService } from "./headless-service.ts";
import type { DesiredInputs } from "./inputs.ts";
import { withIntent } from "./intent.ts";
import { buildDashboard } from "./monitoring/dashboard.ts";
import { buildPrometheusRule } from "./monitoring/prometheus-rule.ts";
import { buildServiceMonitor } from "./monitoring/service-monitor.ts";
import { buildNetworkPolicy } from "./network-policy.ts";
import { buildPodDisruptionBudget } from "./pod-disruption-budget.ts";
import { buildServiceAccount } from "./service-account.ts";
import { buildStatefulSet } from "./stateful-set.ts";

/** Everything but Secrets and claims, each with the hash of its intent. */
export function desiredChildren(inputs: DesiredInputs): readonly KubeObject[] {
  const children = [
    buildServiceAccount(inputs),
    buildConfigMap(inputs),
    buildAccessConfigMap(inputs),
    ...caConfigMaps(inputs),
    ...certificates(inputs),
    buildHeadlessService(inputs),
    buildClientService(inputs),
    ...(inputs.cluster.spec.networkPolicy.enabled ? [buildNetworkPolicy(inputs)] : []),
    buildPodDisruptionBudget(inputs),
    buildStatefulSet(inputs),
    ...monitoringChildren(inputs),
  ];
  return children.map(withIntent);
}

/** What the API server does not know is made when it does. */
function monitoringChildren(inputs: DesiredInputs): readonly KubeObject[] {
  const { cluster, capabilities } = inputs;
  const { serviceMonitor, prometheusRule, dashboard } = cluster.spec.monitoring;
  return [
    ...(serviceMonitor.enabled && capabilities.serviceMonitor
      ? [buildServiceMonitor(cluster)]
      : []),
    ...(prometheusRule.enabled && capabilities.prometheusRule ? [buildPrometheusRule(inputs)] : []),
    ...(dashboard.enabled ? [buildDashboard(cluster)] : []),
  ];
}

/** Whether a pod of a node starts only with this child, or finds the others only by it. */
export function isNeededByPods(cluster: string, child: KubeObject): boolean {
  const names = childNames(cluster);
  return [
    `ServiceAccount/${names.serviceAccount}`,
    `ConfigMap/${names.configMap}`,
    `ConfigMap/${names.accessConfigMap}`,
    `Service/${names.headlessService}`,
  ].includes(childKey(child));
}

/** The key of an object in `Observed.children`. */
export function childKey({ kind, metadata }: KubeObject): string {
  return `${kind}/${metadata.name}`;
}
