/** PrometheusRule NAME: the alerts of one KVCluster. */
import type { Json } from "../../api/json.ts";
import type { KVCluster } from "../../api/types.ts";
import type { KubeObject } from "../../kube-object.ts";
import { childNames } from "../../names.ts";
import type { DesiredInputs } from "../inputs.ts";
import { childMetadata } from "../metadata.ts";
import { type Alert, ruleGroups } from "./alert.ts";
import { backupAlerts } from "./backup-alerts.ts";
import {
  ABSENCE_ALERT,
  auditAlerts,
  consensusAlerts,
  keyAlerts,
  shardAlerts,
  storageAlerts,
} from "./cluster-alerts.ts";

/** The alerts of a KVCluster, by group. */
export function clusterAlerts(cluster: KVCluster): Readonly<Record<string, readonly Alert[]>> {
  return {
    "kvcluster-consensus": consensusAlerts(cluster),
    "kvcluster-storage": storageAlerts(cluster),
    "kvcluster-keys": keyAlerts(cluster),
    "kvcluster-audit": auditAlerts(cluster),
    "kvcluster-shards": shardAlerts(cluster),
    ...(cluster.spec.backup && { "kvcluster-backups": backupAlerts(cluster) }),
  };
}

function isScraped({ cluster, capabilities }: DesiredInputs): boolean {
  return cluster.spec.monitoring.serviceMonitor.enabled && capabilities.serviceMonitor;
}

/**
 * Whether the KVCluster should have a PrometheusRule. A hibernated store or a standby has no nodes
 * and so no alerts. Its rule is deleted, because server-side apply can't empty `spec.groups`.
 */
export function hasAlerts({ spec, status }: KVCluster): boolean {
  const isStopped = spec.replicas === 0 || status?.restore?.mode === "Follow";
  return spec.monitoring.prometheusRule.enabled && !isStopped;
}

export function clusterRuleGroups(inputs: DesiredInputs): readonly Json[] {
  const { cluster, defaults } = inputs;
  const groups = Object.entries(clusterAlerts(cluster)).map(([name, alerts]) => [
    name,
    alerts.filter((alert) => isScraped(inputs) || alert.name !== ABSENCE_ALERT),
  ]);
  return ruleGroups(Object.fromEntries(groups), defaults.runbookBaseUrl);
}

export function buildPrometheusRule(inputs: DesiredInputs): KubeObject {
  const { metadata, spec } = inputs.cluster;
  const { labels } = spec.monitoring.prometheusRule;
  return {
    apiVersion: "monitoring.coreos.com/v1",
    kind: "PrometheusRule",
    metadata: childMetadata(inputs.cluster, childNames(metadata.name).prometheusRule, { labels }),
    spec: { groups: clusterRuleGroups(inputs) },
  };
}
