/**
 * Applies `retention.whenDeleted`: claims and generated Secrets get an owner reference only if they
 * should be deleted with the KVCluster. The same action sets their labels and annotations,
 * including those that exclude them from pruning.
 */

import { whyKept } from "@kvcluster/protocol";
import type { KVCluster, Retention } from "../../api/types.ts";
import { isOwnedByRetention } from "../../desired/metadata.ts";
import { describeMutation, explains } from "../../desired/webhook-changes.ts";
import type { Observed, ObservedClaim, ObservedOwnership, ObservedShard } from "../../observed.ts";
import { isShard } from "../../store.ts";
import type { KubeAction } from "../action.ts";
import { isBeingDeleted } from "../facts/store-views.ts";
import { isForeignClaim, isUnusedRestore } from "../facts/volumes.ts";
import { neededSecrets } from "../secrets/secrets.ts";

/**
 * Returns the retention policy in effect: `Retain` only once no claim or Secret has an owner left.
 * Deleting a KVCluster waits for this (charts/kvcluster-operator/templates/retention-policy.yaml).
 */
export function appliedRetention(observed: Observed): Retention {
  const { cluster, claims } = observed;
  const owned = [...claims, ...generatedSecrets(observed)]
    .filter(({ isOwned, hasDeletedOwner }) => isOwned || hasDeletedOwner === true)
    .map(({ name }) => name);
  const isLeft = planOwnership(observed).some(
    (action) => action.type === "setOwned" && !action.isOwned && owned.includes(action.name),
  );
  return isLeft || observed.shards?.some((shard) => mayOwnClaims(cluster, shard))
    ? "Delete"
    : cluster.spec.storage.retention.whenDeleted;
}

/** Reports whether deleting a sharded store's KVCluster might delete this shard's volume claims. */
function mayOwnClaims(parent: KVCluster, { cluster, claims }: ObservedShard): boolean {
  const wasRetained = parent.status?.whenDeleted === "Retain";
  // If volumes are retained, ignore a restore's claim: it has an owner under either policy.
  if (claims.some(({ isOwned, isForRestore }) => isOwned && !(isForRestore && wasRetained)))
    return true;
  if (cluster?.spec.shardOf?.uid !== parent.metadata.uid) return false;
  const { whenDeleted, observedGeneration } = cluster.status ?? {};
  const isBehind = !wasRetained && observedGeneration !== cluster.metadata.generation;
  return isOwnedByRetention(cluster) || whenDeleted === "Delete" || isBehind;
}

export function planOwnership(observed: Observed): readonly KubeAction[] {
  const { cluster, claims } = observed;
  const isOwned = isOwnedByRetention(cluster);
  return [
    ...generatedSecrets(observed)
      .filter((live) => {
        const isCurrent = live.isOwned === isOwned && live.hasDeletedOwner !== true;
        return !isCurrent || lacksMetadata(observed, "Secret", live);
      })
      .map(({ name }) => ({ type: "setOwned", kind: "Secret", name, isOwned }) as const),
    ...claims
      .filter((claim) => !isBeingDeleted(claim))
      .filter(
        (claim) =>
          claim.isOwned !== isClaimOwned(observed, claim) ||
          lacksMetadata(observed, "PersistentVolumeClaim", claim),
      )
      .map((claim) => patchClaim(observed, claim)),
  ];
}

/** Updates the copy of the status on the claims (api/saved-status.ts). */
export function planSavedStatus(observed: Observed): readonly KubeAction[] {
  return observed.claims
    .filter((claim) => !isBeingDeleted(claim))
    .filter(({ name, unsaved = [] }) =>
      lacksMetadata(observed, "PersistentVolumeClaim", { name, lacks: unsaved }),
    )
    .map((claim) => patchClaim(observed, claim));
}

/** The existing Secrets that the operator generated, including those with certificates. */
function generatedSecrets({
  cluster,
  secrets,
  certificates,
  passwords,
}: Observed): readonly ObservedOwnership[] {
  if (isShard(cluster)) return [];
  return [
    ...neededSecrets(cluster).flatMap(({ name, contents }) =>
      contents === null ? [] : (secrets.get(name) ?? []),
    ),
    ...(certificates?.secrets ?? []),
    ...Array.from(passwords?.values() ?? []).filter((live) => live !== "unmanaged"),
  ];
}

/** Whether a volume claim is deleted with the KVCluster, as it always is in mid-restore. */
function isClaimOwned(observed: Observed, claim: ObservedClaim): boolean {
  const { cluster } = observed;
  // Treat a shard as restored once its spec requests no restore, even without a cluster ID.
  const isRestored = isShard(cluster) && cluster.spec.bootstrap.restore === undefined;
  const holds = isUnusedRestore(observed, claim) && !isRestored ? "backup" : "unknown";
  // `whenDeleted: Delete` names this store's volumes, but not those that another one left behind.
  const isNamed = isOwnedByRetention(cluster) && !isForeignClaim(cluster, claim);
  return whyKept({ type: "volume", holds, isNamed }) === null;
}

function patchClaim(observed: Observed, claim: ObservedClaim): KubeAction {
  return {
    type: "setOwned",
    kind: "PersistentVolumeClaim",
    name: claim.name,
    isOwned: isClaimOwned(observed, claim),
  };
}

/** Finds the volume claims whose labels or annotations an admission webhook has changed. */
export function mutatedClaims({ claims, mutations }: Observed): readonly string[] {
  return claims.flatMap(({ name, lacks = [] }) => {
    const kind = "PersistentVolumeClaim";
    const mutation = mutations.get(`${kind}/${name}`);
    if (mutation === undefined || lacks.length === 0) return [];
    return explains(mutation, lacks)
      ? [describeMutation({ kind, metadata: { name } }, mutation)]
      : [];
  });
}

/** Whether an object lacks labels or annotations, other than those that a webhook removes. */
function lacksMetadata(
  { mutations }: Observed,
  kind: "PersistentVolumeClaim" | "Secret",
  { name, lacks = [] }: Pick<ObservedClaim, "name" | "lacks">,
): boolean {
  return lacks.length > 0 && !explains(mutations.get(`${kind}/${name}`), lacks);
}
