/**
 * The StatefulSet, which creates pods and claims. The planner decides when a pod is restarted
 * (OnDelete) and when a claim is deleted (Retain), because only it knows the store's members.
 */

import type { KVCluster } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import { CLASS_ANNOTATION, childLabels, selectorLabels } from "../names.ts";
import { namesOf, storeLabels } from "../store.ts";
import type { DesiredInputs } from "./inputs.ts";
import type { JsonObject } from "./json.ts";
import { childMetadata, claimMetadata } from "./metadata.ts";
import { buildPodTemplate } from "./pod/pod-template.ts";
import { dataVolumeName } from "./pod/volumes.ts";

function claimOf(cluster: KVCluster): JsonObject {
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: dataVolumeName(cluster),
      labels: {
        ...claimMetadata(cluster).labels,
        ...childLabels(cluster.metadata.name),
        ...storeLabels(cluster),
      },
      annotations: newClaimAnnotations(cluster),
    },
    spec: claimSpec(cluster),
  };
}

/** The annotations that a claim is created with. */
export function newClaimAnnotations(cluster: KVCluster): Readonly<Record<string, string>> {
  return {
    ...claimMetadata(cluster).annotations,
    [CLASS_ANNOTATION]: requestedClassOf(cluster),
  };
}

/** Returns the spec's storage class for an annotation, or "(default)" or "(none)", never "". */
export function requestedClassOf({ spec }: KVCluster): string {
  return (spec.storage.storageClassName ?? "(default)") || "(none)";
}

/** Returns the spec of each node's volume claim. */
export function claimSpec({ spec }: KVCluster): JsonObject {
  const { size, storageClassName } = spec.storage;
  return {
    accessModes: ["ReadWriteOnce"],
    volumeMode: "Filesystem",
    resources: { requests: { storage: size } },
    ...(storageClassName === undefined ? {} : { storageClassName }),
  };
}

export function buildStatefulSet(inputs: DesiredInputs): KubeObject {
  const { cluster, replicas } = inputs;
  const names = namesOf(cluster);
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: childMetadata(cluster, names.statefulSet),
    spec: {
      replicas,
      serviceName: names.headlessService,
      selector: { matchLabels: selectorLabels(cluster.metadata.name) },
      // Nodes need each other to become ready, so starting them one at a time would deadlock.
      podManagementPolicy: "Parallel",
      updateStrategy: { type: "OnDelete" },
      persistentVolumeClaimRetentionPolicy: { whenDeleted: "Retain", whenScaled: "Retain" },
      template: buildPodTemplate(inputs),
      volumeClaimTemplates: [claimOf(cluster)],
    },
  };
}
