/**
 * Recognizes volumes that were copied from a store in another namespace. They have its cluster ID
 * and its members' addresses, so their nodes would join it and write to its archive. No node runs
 * on them until a recovery has made them a store of their own.
 */
import { namespaceOfPeer } from "@kvcluster/protocol";
import type { Observed } from "../../observed.ts";
import { hasSharding, isShard, namesOf } from "../../store.ts";
import { isBeingDeleted, mayUseVolumes } from "./store-views.ts";

interface Origin {
  readonly clusterId: string;
  readonly namespace?: string | undefined;
}

/** Claims that a person made from snapshots have no saved status, so only their nodes can tell. */
function reportedOrigins({ nodes }: Observed): readonly Origin[] {
  return nodes.flatMap((node) => {
    if (node.type !== "responded" || node.status === null) return [];
    const { clusterId, members } = node.status;
    return members.map(({ peerAddress }) => ({
      clusterId,
      namespace: namespaceOfPeer(peerAddress),
    }));
  });
}

/** Sets `status.copyOf` if the volumes are a copy, and the cluster ID that a KVRestore needs. */
export function withCopyStatus(observed: Observed): Observed {
  const { cluster, claims } = observed;
  const { status = {}, metadata } = cluster;
  const isNew = status.clusterId === undefined;
  if (isNew && !mayUseVolumes(observed)) return observed;
  const saved = claims.flatMap((claim) => (isBeingDeleted(claim) ? [] : (claim.savedStatus ?? [])));
  const origin = [...saved, ...(isNew ? reportedOrigins(observed) : [])].find(
    ({ clusterId, namespace = metadata.namespace }) =>
      namespace !== metadata.namespace && (isNew || clusterId === status.clusterId),
  );
  if (origin?.namespace === undefined) return observed;
  const copy = { ...status, clusterId: origin.clusterId, copyOf: origin.namespace };
  return { ...observed, cluster: { ...cluster, status: copy } };
}

/** Lists how a copy would still reach its original after a recovery, with the remedies. */
export function whyCopyIsAttached({ cluster, secrets }: Observed): readonly string[] {
  if (cluster.status?.copyOf === undefined) return [];
  const { peerSecret } = namesOf(cluster);
  // A recovered shard keeps the shard map, with the addresses of the original's other shards.
  const isSharded = hasSharding(cluster) || isShard(cluster);
  const sharesSecret = isSharded && secrets.get(peerSecret)?.isGeneratedHere !== true;
  const archive = "remove spec.backup, and give the copy an archive of its own afterwards";
  const deletion = `kubectl -n ${cluster.metadata.namespace} delete secret ${peerSecret}`;
  return [
    ...(cluster.spec.backup === undefined ? [] : [archive]),
    ...(sharesSecret ? [`replace the original's peer secret: ${deletion}`] : []),
  ];
}
