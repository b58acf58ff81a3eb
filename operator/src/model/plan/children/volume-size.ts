/**
 * The size of new volumes. `spec.storage.size` can be corrected: a growth that its storage class
 * rejected, or that was a typing error, is taken back. Volumes that have grown never shrink, and a
 * new one must hold what they hold.
 */
import type { KVCluster } from "../../api/types.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import { compareQuantities } from "../../quantity.ts";
import { isBeingDeleted } from "../facts/store-views.ts";

function isLess(a: string, b: string): boolean {
  return (compareQuantities(a, b) ?? 0) < 0;
}

/**
 * What a claim asked for and has. Providers round up, so its volume may have more; a growth that
 * has not happened is only asked for.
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

/** The KVCluster with a size that new volumes can have. */
export function withVolumeSize(observed: Observed): KVCluster {
  const { cluster } = observed;
  const larger = findLarger(observed);
  if (larger === null) return cluster;
  const storage = { ...cluster.spec.storage, size: grantedTo(larger) };
  return { ...cluster, spec: { ...cluster.spec, storage } };
}

/** What is wrong with the size of the spec, with the remedy. */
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
