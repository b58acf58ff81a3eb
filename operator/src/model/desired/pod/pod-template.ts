/**
 * The pod template. Any change restarts the pods of every cluster, so nothing in it may depend on
 * the operator's version, and a cosmetic change isn't worth it.
 */

import type { KVCluster } from "../../api/types.ts";
import {
  CONFIG_ANNOTATION,
  childLabels,
  PARENT_RESTART_ANNOTATION,
  RESTART_ANNOTATION,
  SCHEME_ANNOTATION,
  SHARD_LABEL,
} from "../../names.ts";
import { namesOf, shardNumberOf, storeLabels } from "../../store.ts";
import { nodeConfig } from "../config/node-config.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { stableHash } from "../stable-hash.ts";
import { schemeOf } from "../tls.ts";
import { buildNodeContainer } from "./node-container.ts";
import { podPatch } from "./patch.ts";
import { placement } from "./placement.ts";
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
    ...podPatch(cluster),
    serviceAccountName: namesOf(cluster).serviceAccount,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    securityContext: podSecurityContext(cluster),
    ...(imagePullSecrets === undefined ? {} : { imagePullSecrets }),
  };
}

export function memberLabels(cluster: KVCluster): Readonly<Record<string, string>> {
  const shard = shardNumberOf(cluster);
  return {
    ...cluster.spec.podTemplate.labels,
    ...childLabels(cluster.metadata.name),
    ...storeLabels(cluster),
    ...(shard === null ? {} : { [SHARD_LABEL]: String(shard) }),
  };
}

export function buildPodTemplate(inputs: DesiredInputs): JsonObject {
  const { cluster, issuer, restartedAt } = inputs;
  const { annotations, initContainers, containers = [] } = cluster.spec.podTemplate;
  const adapt = (container: JsonObject): JsonObject => withCurrentVolume(cluster, container);
  const { restartedAt: parentRestart } = cluster.spec.shardOf ?? {};
  return {
    metadata: {
      labels: memberLabels(cluster),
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
      ...placement(cluster),
      terminationGracePeriodSeconds: TERMINATION_GRACE_SECONDS,
      ...(initContainers === undefined ? {} : { initContainers: initContainers.map(adapt) }),
      containers: [buildNodeContainer(inputs), ...containers.map(adapt)],
      volumes: volumes(inputs),
    },
  };
}
