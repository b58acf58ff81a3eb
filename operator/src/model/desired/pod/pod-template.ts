/**
 * The pod template. A change of anything in it rolls every cluster, so nothing in it may come from
 * the operator's own version, and what only tidies up is not worth a change.
 */
import type { KVCluster } from "../../api/types.ts";
import {
  CONFIG_ANNOTATION,
  childLabels,
  childNames,
  RESTART_ANNOTATION,
  SCHEME_ANNOTATION,
} from "../../names.ts";
import { nodeConfig } from "../config/node-config.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { stableHash } from "../stable-hash.ts";
import { schemeOf } from "../tls.ts";
import { buildNodeContainer } from "./node-container.ts";
import { placement } from "./spread.ts";
import { volumes, withCurrentVolume } from "./volumes.ts";

/** User and group of the images. */
const USER_ID = 10_001;

/**
 * preStop hands leadership over and ends within 12 s, then the node drains once more, finishes
 * what is in flight (`timeouts.shutdownGraceMs`, 10 s) and closes the store. A node that is done is
 * gone at once; the rest is for a slow disk.
 */
export const TERMINATION_GRACE_SECONDS = 60;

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
