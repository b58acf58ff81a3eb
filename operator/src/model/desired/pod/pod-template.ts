/**
 * The pod template. Any change restarts the pods of every cluster, so nothing in it may depend on
 * the operator's version, and a cosmetic change isn't worth it.
 *
 * Pods prefer different Kubernetes nodes and zones. That is never required, so a single Kubernetes
 * node works too. `spec.podTemplate` can replace these rules.
 */

import type { KVCluster } from "../../api/types.ts";
import {
  CLUSTER_LABEL,
  CONFIG_ANNOTATION,
  childLabels,
  INSTANCE_LABEL,
  PARENT_RESTART_ANNOTATION,
  RESTART_ANNOTATION,
  SCHEME_ANNOTATION,
  SHARD_LABEL,
  selectorLabels,
} from "../../names.ts";
import { isShard, namesOf, shardNumberOf, storeLabels, storeOf } from "../../store.ts";
import { nodeConfig } from "../config/node-config.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { isJsonObject } from "../json.ts";
import { stableHash } from "../stable-hash.ts";
import { schemeOf } from "../tls.ts";
import { buildNodeContainer } from "./node-container.ts";
import { volumes, withCurrentVolume } from "./volumes.ts";

/** The user and group ID that the images run as. */
const USER_ID = 10_001;

/**
 * The pod's grace period. The preStop hook transfers leadership within 12 s. Then the node drains
 * again, finishes its requests (`timeouts.shutdownGraceMs`, 10 s), closes the store and exits. The
 * remaining time is a margin for a slow disk.
 */
const TERMINATION_GRACE_SECONDS = 60;

const defaultSecurityContext: JsonObject = {
  runAsNonRoot: true,
  runAsUser: USER_ID,
  runAsGroup: USER_ID,
  fsGroup: USER_ID,
  // Avoid recursively changing the ownership of a large volume at every start.
  fsGroupChangePolicy: "OnRootMismatch",
  seccompProfile: { type: "RuntimeDefault" },
};

/** The spec's security context fully replaces the default, which some platforms reject in part. */
export function podSecurityContext({ spec }: KVCluster): JsonObject {
  return spec.podTemplate.securityContext ?? defaultSecurityContext;
}

/** Returns the pod spec fields that all of the operator's pods share. */
export function basePodSpec(cluster: KVCluster): JsonObject {
  const { imagePullSecrets } = cluster.spec.podTemplate;
  return {
    serviceAccountName: namesOf(cluster).serviceAccount,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityContext(cluster),
    ...(imagePullSecrets === undefined ? {} : { imagePullSecrets }),
    ...placement(cluster),
  };
}

export function buildPodTemplate(inputs: DesiredInputs): JsonObject {
  const { cluster, issuer, restartedAt } = inputs;
  const { labels, annotations, initContainers, containers = [] } = cluster.spec.podTemplate;
  const adapt = (container: JsonObject): JsonObject => withCurrentVolume(cluster, container);
  const shard = shardNumberOf(cluster);
  const { restartedAt: parentRestart } = cluster.spec.shardOf ?? {};
  return {
    metadata: {
      labels: {
        ...labels,
        ...childLabels(cluster.metadata.name),
        ...storeLabels(cluster),
        ...(shard === null ? {} : { [SHARD_LABEL]: String(shard) }),
      },
      annotations: {
        ...(parentRestart === undefined ? {} : { [PARENT_RESTART_ANNOTATION]: parentRestart }),
        ...(restartedAt === undefined ? {} : { [RESTART_ANNOTATION]: restartedAt }),
        ...annotations,
        [CONFIG_ANNOTATION]: stableHash(nodeConfig(cluster, issuer)),
        ...(schemeOf(cluster) === "https" ? { [SCHEME_ANNOTATION]: "https" } : {}),
      },
    },
    spec: {
      ...basePodSpec(cluster),
      terminationGracePeriodSeconds: TERMINATION_GRACE_SECONDS,
      ...(initContainers === undefined ? {} : { initContainers: initContainers.map(adapt) }),
      containers: [buildNodeContainer(inputs), ...containers.map(adapt)],
      volumes: volumes(inputs),
    },
  };
}

const HOSTNAME = "kubernetes.io/hostname";
const ZONE = "topology.kubernetes.io/zone";

function defaultAffinity(name: string): JsonObject {
  const podAffinityTerm = {
    topologyKey: HOSTNAME,
    labelSelector: { matchLabels: selectorLabels(name) },
  };
  return {
    podAntiAffinity: {
      preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }],
    },
  };
}

function defaultConstraints(name: string): readonly JsonObject[] {
  return [HOSTNAME, ZONE].map((topologyKey) => ({
    maxSkew: 1,
    topologyKey,
    whenUnsatisfiable: "ScheduleAnyway",
    labelSelector: { matchLabels: selectorLabels(name) },
  }));
}

/** Rewrites scheduling rules that select the parent cluster's pods to select a shard's pods. */
function forOwnPods(cluster: KVCluster, rules: unknown): unknown {
  if (!isShard(cluster)) return rules;
  if (Array.isArray(rules)) return rules.map((rule) => forOwnPods(cluster, rule));
  if (!isJsonObject(rules)) return rules;
  const namesCluster = (key: unknown): boolean => key === INSTANCE_LABEL || key === CLUSTER_LABEL;
  const rename = (name: unknown): unknown =>
    name === storeOf(cluster).name ? cluster.metadata.name : name;
  const { key, values } = rules;
  if (namesCluster(key) && Array.isArray(values)) return { ...rules, values: values.map(rename) };
  const fields = Object.entries(rules).map(([field, value]) => [
    field,
    namesCluster(field) ? rename(value) : forOwnPods(cluster, value),
  ]);
  return Object.fromEntries(fields);
}

/** The fields of the pod's spec that decide where it runs. */
export function placement(cluster: KVCluster): JsonObject {
  const { metadata, spec } = cluster;
  const { affinity, topologySpreadConstraints, nodeSelector, tolerations, priorityClassName } =
    spec.podTemplate;
  return {
    affinity: forOwnPods(cluster, affinity) ?? defaultAffinity(metadata.name),
    topologySpreadConstraints:
      forOwnPods(cluster, topologySpreadConstraints) ?? defaultConstraints(metadata.name),
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
    ...(tolerations === undefined ? {} : { tolerations }),
    ...(priorityClassName === undefined ? {} : { priorityClassName }),
  };
}
