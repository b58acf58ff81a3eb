/** How the simulated API server treats the sizes and annotations of volume claims. */

import { at, listOf, textOf } from "../../src/kube/client/decode-json.ts";
import type { ObservedClaim } from "../../src/model/index.ts";
import {
  CLASS_ANNOTATION,
  compareQuantities,
  type KubeObject,
  type KVCluster,
  observeSavedStatus,
  parseQuantity,
} from "../../src/model/index.ts";
import { SimKubeError } from "./error.ts";
import type { Disk } from "./store.ts";

export type SimStorageClass = Pick<ObservedClaim, "storageClassName" | "requestedClass">;

export interface SimClaim {
  readonly name: string;
  readonly ordinal: number;
  readonly uid: string;
  /** A local volume is on this Kubernetes node; null: it follows its pod. */
  nodeName: string | null;
  readonly isLocal: boolean;
  requested: string;
  /** null: it isn't bound to a volume yet. */
  capacity: string | null;
  /** The KVCluster owns it, so it's deleted with the KVCluster. */
  isOwned: boolean;
  /** The current KVCluster, or the current parent, has created it for a restore. */
  isForRestore: boolean;
  readonly generation: number;
  isSuperseded?: boolean;
  salvage?: NonNullable<ObservedClaim["salvage"]>;
  readonly storageClass?: SimStorageClass;
  /** Only those that the operator patches in. */
  annotations?: Readonly<Record<string, string>>;
  /** Its PersistentVolume was deleted. The pod that uses it keeps its mount. */
  isLost?: boolean;
  disk: Disk | null;
  isDeleting: boolean;
  readonly createdAt: number;
}

/** What the storage class does with a larger request. `pending`: it never finishes. */
export type VolumeGrowth = "done" | "pending" | "rejected";

function isLess(a: string, b: string): boolean {
  return (compareQuantities(a, b) ?? 0) < 0;
}

/** Validates and applies a new request as Kubernetes does since 1.32. */
export function resizeClaim(claim: SimClaim, size: string, growth: VolumeGrowth): void {
  if (growth === "rejected") {
    throw new SimKubeError("forbidden", "the storageclass must support resize");
  }
  if (isLess(size, claim.requested) && !isLess(claim.capacity ?? "0", size)) {
    throw new SimKubeError("invalid", "field can not be less than status.capacity");
  }
  claim.requested = size;
  if (growth === "done" && claim.capacity !== null) claim.capacity = size;
}

/** The object as the API server keeps it: no amount is finer than thousandths. */
export function storedQuantity(object: KubeObject): KubeObject {
  const text = JSON.stringify(object).replace(/"storage":"([^"]+)"/, (_, size: string) => {
    const amount = parseQuantity(size) ?? 0n;
    const thousandths = (amount + 999_999n) / 1_000_000n;
    return `"storage":"${thousandths * 1_000_000n === amount ? size : `${thousandths}m`}"`;
  });
  return JSON.parse(text) as KubeObject;
}

/** The class of a claim, or of a StatefulSet's claims. The default class is `standard`. */
export function storageClassOf(object: KubeObject): SimStorageClass {
  const [template = object] = listOf(at(object, "spec", "volumeClaimTemplates"));
  const requestedClass = textOf(at(template, "metadata", "annotations", CLASS_ANNOTATION));
  return {
    storageClassName: textOf(at(template, "spec", "storageClassName")) ?? "standard",
    ...(requestedClass === null ? {} : { requestedClass }),
  };
}

type Observation = ReturnType<typeof observeSavedStatus>;

/** Worlds are observed far more often than a KVCluster changes. */
const observations = new WeakMap<KVCluster, Map<string, Observation>>();

/** What the operator reads from a claim's annotations. */
export function observeAnnotations(cluster: KVCluster, claim: SimClaim): Observation {
  const { name, annotations = {} } = claim;
  const known = observations.get(cluster) ?? new Map<string, Observation>();
  const key = Object.values(annotations).join();
  const metadata = { name, namespace: cluster.metadata.namespace, annotations };
  const object = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
  const observation = known.get(key) ?? observeSavedStatus(cluster, object);
  observations.set(cluster, known.set(key, observation));
  return observation;
}
