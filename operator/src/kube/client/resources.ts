/** The kinds that the operator reads and writes, and the paths under which the API serves them. */
import { API_GROUP, API_VERSION } from "../../model/index.ts";

export interface Resource {
  readonly apiVersion: string;
  readonly kind: string;
  readonly plural: string;
}

function resource(apiVersion: string, kind: string, plural: string): Resource {
  return {
    apiVersion,
    kind,
    plural,
  };
}

export const MONITORING_GROUP_VERSION = "monitoring.coreos.com/v1";
const CERT_MANAGER_GROUP_VERSION = "cert-manager.io/v1";

export type ResourceName =
  | "kvCluster"
  | "kvRestore"
  | "kvUser"
  | "statefulSet"
  | "pod"
  | "resourceQuota"
  | "claim"
  | "service"
  | "configMap"
  | "secret"
  | "serviceAccount"
  | "podDisruptionBudget"
  | "networkPolicy"
  | "cronJob"
  | "serviceMonitor"
  | "prometheusRule"
  | "certificate"
  | "event"
  | "lease";

export const resources: Readonly<Record<ResourceName, Resource>> = {
  kvCluster: resource(`${API_GROUP}/${API_VERSION}`, "KVCluster", "kvclusters"),
  kvRestore: resource(`${API_GROUP}/${API_VERSION}`, "KVRestore", "kvrestores"),
  kvUser: resource(`${API_GROUP}/${API_VERSION}`, "KVUser", "kvusers"),
  statefulSet: resource("apps/v1", "StatefulSet", "statefulsets"),
  pod: resource("v1", "Pod", "pods"),
  resourceQuota: resource("v1", "ResourceQuota", "resourcequotas"),
  claim: resource("v1", "PersistentVolumeClaim", "persistentvolumeclaims"),
  service: resource("v1", "Service", "services"),
  configMap: resource("v1", "ConfigMap", "configmaps"),
  secret: resource("v1", "Secret", "secrets"),
  serviceAccount: resource("v1", "ServiceAccount", "serviceaccounts"),
  podDisruptionBudget: resource("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets"),
  networkPolicy: resource("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies"),
  cronJob: resource("batch/v1", "CronJob", "cronjobs"),
  serviceMonitor: resource(MONITORING_GROUP_VERSION, "ServiceMonitor", "servicemonitors"),
  prometheusRule: resource(MONITORING_GROUP_VERSION, "PrometheusRule", "prometheusrules"),
  certificate: resource(CERT_MANAGER_GROUP_VERSION, "Certificate", "certificates"),
  event: resource("events.k8s.io/v1", "Event", "events"),
  lease: resource("coordination.k8s.io/v1", "Lease", "leases"),
};

/**
 * Returns the API resource of an object to write.
 * @throws TypeError for an unknown kind
 */
export function resourceOf(type: { readonly apiVersion: string; readonly kind: string }): Resource {
  const found = Object.values(resources).find(
    (candidate) => candidate.kind === type.kind && candidate.apiVersion === type.apiVersion,
  );
  if (found === undefined) {
    throw new TypeError(`the operator does not write ${type.apiVersion} ${type.kind}`);
  }
  return found;
}

export interface ObjectAddress {
  /** The namespace, or null for all namespaces (lists and watches only). */
  readonly namespace: string | null;
  readonly name?: string;
  readonly subresource?: "status" | "eviction";
}

/** The path of a collection or, with a name, of an object. */
export function pathOf(resource: Resource, address: ObjectAddress): string {
  const group = resource.apiVersion.includes("/") ? "/apis" : "/api";
  const { namespace, name, subresource } = address;
  return [
    `${group}/${resource.apiVersion}`,
    ...(namespace === null ? [] : ["namespaces", encodeURIComponent(namespace)]),
    resource.plural,
    ...(name === undefined ? [] : [encodeURIComponent(name)]),
    ...(subresource === undefined ? [] : [subresource]),
  ].join("/");
}

/** Returns the resource's plural name in a path from `pathOf`. Other paths are returned as is. */
export function resourceIn(path: string): string {
  const [, plural] =
    /^\/apis?(?:\/[^/]+){1,2}?\/(?:namespaces\/[^/]+\/)?([a-z]+)(?:\/|$)/.exec(path) ?? [];
  return plural ?? path;
}
