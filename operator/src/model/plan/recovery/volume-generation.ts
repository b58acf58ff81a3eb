/**
 * Which volume claims belong to the store. A recovery starts a new generation of claims under new
 * names, so the old volumes are kept and no pod mounts them again.
 *
 * The claims record the generation, and the status only follows them. So it is still known after
 * the status, the StatefulSet or the whole KVCluster was lost.
 */
import type { KVClusterStatus } from "../../api/types.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";

export function generationOf({ generation = 1 }: ObservedClaim): number {
  return generation;
}

/** Returns a lower bound, from one claim, on the volume generation, which recoveries increase. */
function lowerBound(claim: ObservedClaim): number {
  if (claim.isSuperseded === true) return generationOf(claim) + 1;
  const isUncommitted = claim.salvage !== undefined && claim.salvage.recovered === null;
  return isUncommitted ? 1 : generationOf(claim);
}

/** Returns the number of the set of volume claims that the nodes mount. The first set is 1. */
export function currentGeneration({
  cluster,
  statefulSet,
  claims,
}: Pick<Observed, "cluster" | "statefulSet" | "claims">): number {
  return Math.max(
    cluster.status?.volumeGeneration ?? 1,
    statefulSet?.volumeGeneration ?? 1,
    ...claims.map(lowerBound),
  );
}

/**
 * Prepares the observed state for planning. It separates volume claims from before the latest
 * recovery from the current ones, and updates the status if that doesn't show the recovery yet.
 */
export function withCurrentGeneration(observed: Observed): Observed {
  const generation = currentGeneration(observed);
  const claims = observed.claims.filter((claim) => generationOf(claim) === generation);
  const inactiveClaims = observed.claims.filter((claim) => generationOf(claim) !== generation);
  if (generation === 1) return { ...observed, claims, inactiveClaims };
  const { cluster } = observed;
  const status = { ...withRecovery(cluster.status ?? {}, claims), volumeGeneration: generation };
  return { ...observed, cluster: { ...cluster, status }, claims, inactiveClaims };
}

function withRecovery(status: KVClusterStatus, claims: readonly ObservedClaim[]): KVClusterStatus {
  const recovered = claims
    .map(({ salvage }) => salvage?.recovered ?? null)
    .find((ids) => ids !== null && ids.from === status.clusterId);
  if (recovered == null) return status;
  // Drop the status fields that describe the members from before the recovery.
  const { members: _m, leader: _l, replacing: _r, storageMove: _s, ...rest } = status;
  const { history: _h, copyOf: _c, ...kept } = rest;
  return { ...kept, clusterId: recovered.to, recoveredFrom: recovered.from };
}
