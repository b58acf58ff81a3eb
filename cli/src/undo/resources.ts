/** Maps kubectl's names of resources to the directories in which the API server stores them. */

export interface Resource {
  readonly kind: string;
  readonly directory: string;
  readonly isNamespaced: boolean;
  readonly group: string;
  /** The names that kubectl accepts, in lower case and without the group. */
  readonly names: readonly string[];
}

export const NAMESPACES = "namespaces";
export const SERVICES = "services/specs";
export const ENDPOINTS = "services/endpoints";
export const CLAIMS = "persistentvolumeclaims";
export const VOLUMES = "persistentvolumes";
export const ADDRESSES = "ipaddresses";
export const DEFINITIONS = "apiextensions.k8s.io/customresourcedefinitions";

/** Kubernetes' own kinds by API group, each with its short name if it has one. */
const NAMESPACED: Readonly<Record<string, string>> = {
  "": `ConfigMap:cm Endpoints:ep Event:ev LimitRange:limits PersistentVolumeClaim:pvc Pod:po
    PodTemplate ReplicationController:rc ResourceQuota:quota Secret Service:svc ServiceAccount:sa`,
  apps: "ControllerRevision DaemonSet:ds Deployment:deploy ReplicaSet:rs StatefulSet:sts",
  autoscaling: "HorizontalPodAutoscaler:hpa",
  batch: "CronJob:cj Job",
  "coordination.k8s.io": "Lease LeaseCandidate",
  "discovery.k8s.io": "EndpointSlice",
  "networking.k8s.io": "Ingress:ing NetworkPolicy:netpol",
  policy: "PodDisruptionBudget:pdb",
  "rbac.authorization.k8s.io": "Role RoleBinding",
  "resource.k8s.io": "ResourceClaim ResourceClaimTemplate",
  "storage.k8s.io": "CSIStorageCapacity",
};
const CLUSTER_SCOPED: Readonly<Record<string, string>> = {
  "": "Namespace:ns Node:no PersistentVolume:pv",
  "admissionregistration.k8s.io": `MutatingAdmissionPolicy MutatingAdmissionPolicyBinding
    MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
    ValidatingWebhookConfiguration`,
  "apiextensions.k8s.io": "CustomResourceDefinition:crd:crds",
  "apiregistration.k8s.io": "APIService",
  "flowcontrol.apiserver.k8s.io": "FlowSchema PriorityLevelConfiguration",
  "networking.k8s.io": "IngressClass ServiceCIDR",
  "node.k8s.io": "RuntimeClass",
  "rbac.authorization.k8s.io": "ClusterRole ClusterRoleBinding",
  "resource.k8s.io": "DeviceClass",
  "scheduling.k8s.io": "PriorityClass:pc",
  "storage.k8s.io": "CSIDriver StorageClass:sc VolumeAttributesClass:vac",
};

/** The kinds whose directory isn't their plural (`SpecialDefaultResourcePrefixes` in Go). */
const DIRECTORIES: Readonly<Record<string, string>> = {
  APIService: "apiregistration.k8s.io/apiservices",
  CustomResourceDefinition: DEFINITIONS,
  Endpoints: ENDPOINTS,
  Ingress: "ingress",
  Node: "minions",
  ReplicationController: "controllers",
  Service: SERVICES,
};

function pluralOf(singular: string): string {
  if (singular === "endpoints") return singular;
  return singular.endsWith("s") ? `${singular}es` : `${singular.replace(/y$/, "ie")}s`;
}

function parseTable(table: typeof NAMESPACED, isNamespaced: boolean): readonly Resource[] {
  return Object.entries(table).flatMap(([group, words]) =>
    words.split(/\s+/).map((word) => {
      const [kind = "", ...shortNames] = word.split(":");
      const plural = pluralOf(kind.toLowerCase());
      const names = [plural, kind.toLowerCase(), ...shortNames];
      return { kind, directory: DIRECTORIES[kind] ?? plural, isNamespaced, group, names };
    }),
  );
}

export const builtInResources: readonly Resource[] = [
  ...parseTable(NAMESPACED, true),
  ...parseTable(CLUSTER_SCOPED, false),
];

const kinds = new Map(builtInResources.map(({ directory, kind }) => [directory, kind]));

/** Returns the kind of the objects in a directory, or null if it isn't one of Kubernetes' own. */
export function kindOfDirectory(directory: string): string | null {
  return kinds.get(directory) ?? null;
}

/** Returns the resources that a name such as `deploy` or `widgets.example.com` may mean. */
export function resourcesNamed(text: string, resources: readonly Resource[]): readonly Resource[] {
  const [name = "", ...groupParts] = text.toLowerCase().split(".");
  const group = groupParts.join(".");
  return resources.filter((one) => one.names.includes(name) && [one.group, ""].includes(group));
}

/** Returns the name of the CustomResourceDefinition for a directory such as `a.com/widgets`. */
export function definitionNameOf(directory: string): string {
  return directory.split("/").reverse().join(".");
}
