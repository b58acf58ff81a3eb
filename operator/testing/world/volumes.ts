/** How the simulated API server treats the sizes and annotations of volume claims. */

import { at, listOf, textOf } from "../../src/kube/client/decode-json.ts";
import type { ObservedClaim, ObservedResize } from "../../src/model/index.ts";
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
  /** The Kubernetes node of a local volume. Null if the volume can follow its pod. */
  nodeName: string | null;
  readonly isLocal: boolean;
  requested: string;
  /** The size of the claim's volume. Null if the claim isn't bound yet. */
  capacity: string | null;
  /** Whether the KVCluster owns the claim, so that both are deleted together. */
  isOwned: boolean;
  /** Identifies the restore that the claim was created for, if any. */
  readonly restoreId?: string;
  readonly restoreSource?: string;
  readonly generation: number;
  isSuperseded?: boolean;
  wasCreatedBlank?: boolean;
  salvage?: NonNullable<ObservedClaim["salvage"]>;
  readonly storageClass?: SimStorageClass;
  /** The annotations that the operator has patched into the claim. */
  annotations?: Readonly<Record<string, string>>;
  /** Whether the claim's PersistentVolume was deleted. A pod that uses it keeps its mount. */
  isLost?: boolean;
  /** What Kubernetes reports about an expansion that hasn't finished. */
  resize?: ObservedResize | undefined;
  disk: Disk | null;
  isDeleting: boolean;
  readonly createdAt: number;
}

/** How the storage class handles a volume expansion. It never finishes unless it's `done`. */
export type VolumeGrowth = "done" | "pending" | "rejected" | ObservedResize;

function isLess(a: string, b: string): boolean {
  return (compareQuantities(a, b) ?? 0) < 0;
}

/** Resizes a volume claim, rejecting the same sizes as Kubernetes 1.32 and later. */
export function resizeClaim(claim: SimClaim, size: string, growth: VolumeGrowth): void {
  if (growth === "rejected") {
    throw new SimKubeError("forbidden", "the storageclass must support resize");
  }
  if (isLess(size, claim.requested) && !isLess(claim.capacity ?? "0", size)) {
    throw new SimKubeError("invalid", "field can not be less than status.capacity");
  }
  claim.requested = size;
  claim.resize = typeof growth === "string" ? undefined : growth;
  if (growth === "done" && claim.capacity !== null) claim.capacity = size;
}

/** Rounds an object's storage size up to thousandths, as the API server stores it. */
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

/** Caches parsed annotations, because a world is observed far more often than it changes. */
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
