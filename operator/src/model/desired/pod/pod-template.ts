/**
 * The pod template. Any change restarts the pods of every cluster, so nothing in it may depend on
 * the operator's version, and a cosmetic change isn't worth it.
 *
 * Pods prefer different Kubernetes nodes and zones. That is never required, so a single Kubernetes
 * node works too. `spec.podTemplate` can replace these rules.
 */
import type { KVCluster } from "../../api/types.ts";
import {
  CONFIG_ANNOTATION,
  childLabels,
  childNames,
  RESTART_ANNOTATION,
  SCHEME_ANNOTATION,
  selectorLabels,
} from "../../names.ts";
import { nodeConfig } from "../config/node-config.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { stableHash } from "../stable-hash.ts";
import { schemeOf } from "../tls.ts";
import { buildNodeContainer } from "./node-container.ts";
import { volumes, withCurrentVolume } from "./volumes.ts";

/** User and group of the images. */
const USER_ID = 10_001;

/**
 * preStop hands leadership over and ends within 12 s, then the node drains once more, finishes
 * what is in flight (`timeouts.shutdownGraceMs`, 10 s) and closes the store. A node that is done is
 * gone at once; the rest is for a slow disk.
 */
const TERMINATION_GRACE_SECONDS = 60;

const defaultSecurityContext: JsonObject = {
  runAsNonRoot: true,
  runAsUser: USER_ID,
  runAsGroup: USER_ID,
  fsGroup: USER_ID,
  // A full volume is not walked through at every start.
  fsGroupChangePolicy: "OnRootMismatch",
  seccompProfile: { type: "RuntimeDefault" },
};

/** Replaced as a whole: platforms that choose the IDs reject some of the fields. */
export function podSecurityContext({ spec }: KVCluster): JsonObject {
  return spec.podTemplate.securityContext ?? defaultSecurityContext;
}

/** What every pod of ours has, whatever runs in it. */
export function basePodSpec(cluster: KVCluster): JsonObject {
  const { imagePullSecrets } = cluster.spec.podTemplate;
  return {
    serviceAccountName: childNames(cluster.metadata.name).serviceAccount,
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
  return {
    metadata: {
      labels: { ...labels, ...childLabels(cluster.metadata.name) },
      annotations: {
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

/** The fields of the pod's spec that decide where it runs. */
export function placement({ metadata, spec }: KVCluster): JsonObject {
  const { affinity, topologySpreadConstraints, nodeSelector, tolerations, priorityClassName } =
    spec.podTemplate;
  return {
    affinity: affinity ?? defaultAffinity(metadata.name),
    topologySpreadConstraints: topologySpreadConstraints ?? defaultConstraints(metadata.name),
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
    ...(tolerations === undefined ? {} : { tolerations }),
    ...(priorityClassName === undefined ? {} : { priorityClassName }),
  };
}
