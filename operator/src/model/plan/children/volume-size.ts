/**
 * Chooses the size of new volumes. An increase of `spec.storage.size` can be reverted if the
 * storage class rejected it or it was a typo. Volumes that have grown never shrink, and a new one
 * must be as large as they are.
 */
import type { KVCluster } from "../../api/types.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import { compareQuantities } from "../../quantity.ts";
import { isBeingDeleted } from "../facts/store-views.ts";

function isLess(a: string, b: string): boolean {
  return (compareQuantities(a, b) ?? 0) < 0;
}

/**
 * Returns the smaller of a claim's request and its capacity. Providers may round the capacity up,
 * and a pending expansion raises only the request.
 */
function grantedTo({ requested, capacity }: ObservedClaim): string {
  return capacity !== null && isLess(capacity, requested) ? capacity : requested;
}

/** The claim with the largest volume, if that is larger than the spec says. */
function findLarger({ cluster, claims }: Observed): ObservedClaim | null {
  let largest: ObservedClaim | null = null;
  for (const claim of claims) {
    if (claim.phase !== "Bound" || isBeingDeleted(claim)) continue;
    const least = largest === null ? cluster.spec.storage.size : grantedTo(largest);
    if (isLess(least, grantedTo(claim))) largest = claim;
  }
  return largest;
}

/** Returns the KVCluster with its storage size raised to that of the largest existing volume. */
export function withVolumeSize(observed: Observed): KVCluster {
  const { cluster } = observed;
  const larger = findLarger(observed);
  if (larger === null) return cluster;
  const storage = { ...cluster.spec.storage, size: grantedTo(larger) };
  return { ...cluster, spec: { ...cluster.spec, storage } };
}

/** Returns an error with a fix if `spec.storage.size` is smaller than an existing volume. */
export function sizeErrors(observed: Observed): readonly string[] {
  const larger = findLarger(observed);
  if (larger === null) return [];
  const { size } = observed.cluster.spec.storage;
  const least = grantedTo(larger);
  return [
    `spec.storage.size is ${size}, but the volume of ${larger.name} has ${least} and can't ` +
      `shrink: set ${least} or more (new volumes get ${least})`,
  ];
}
