/**
 * Builds the KVCluster of a shard other than 0. The spec that the parent KVCluster last assigned to
 * the shard is copied to an annotation, so that manual edits can be ignored and reverted.
 */
import { decodeKVCluster } from "../api/decode.ts";
import type { KVCluster, KVClusterSpec } from "../api/types.ts";
import type { KubeObject } from "../kube-object.ts";
import { API_GROUP, API_VERSION, SPEC_ANNOTATION } from "../names.ts";
import { storeLabels } from "../store.ts";
import { controllerRef } from "./metadata.ts";
import { canonicalJson } from "./stable-hash.ts";

/** The fields of a shard's spec that aren't inherited from its parent. */
export type ShardIdentity = Required<Pick<KVClusterSpec, "shardOf" | "bootstrap" | "image">>;

/** Fills in the defaults. Returns null for an invalid spec. */
function complete({ metadata }: KVCluster, spec: unknown): KVClusterSpec | null {
  const decoded = decodeKVCluster({ metadata, spec });
  return decoded.type === "cluster" ? decoded.cluster.spec : null;
}

/** Returns a shard's spec: the parent's, without the fields of objects that all shards share. */
export function shardSpec(parent: KVCluster, identity: ShardIdentity): KVClusterSpec {
  const { sharding: _h, service: _s, monitoring, networkPolicy: _n, ...own } = parent.spec;
  const { rotateEvery: _r, deleteOldKeysAfter: _d, ...encryption } = own.encryption;
  const { userNamespaces: _u, ...auth } = own.auth;
  const operatorClass = own.operatorClass ?? parent.status?.operatorClass;
  const spec = complete(parent, {
    ...own,
    ...identity,
    ...(operatorClass === undefined ? {} : { operatorClass }),
    auth: { ...auth, policies: [], users: [], quotas: [] },
    encryption,
    ...(monitoring.tracing && { monitoring: { tracing: monitoring.tracing } }),
    paused: false,
  });
  if (spec === null) throw new Error(`${parent.metadata.name} yields an invalid spec for a shard`);
  return spec;
}

/** Returns the spec for a shard that awaits its turn to update: only non-disruptive changes. */
export function waitingSpec(given: KVClusterSpec, wanted: KVClusterSpec): KVClusterSpec {
  const { operatorClass, bootstrap, repair, storage, shardOf } = wanted;
  const { size, retention } = storage;

  return {
    ...given,
    ...(operatorClass === undefined ? {} : { operatorClass }),
    ...(given.shardOf &&
      shardOf && { shardOf: { ...given.shardOf, uid: shardOf.uid, joined: shardOf.joined } }),
    bootstrap,
    repair,
    storage: { ...given.storage, size, retention },
    updatePolicy: { pause: given.updatePolicy.pause || wanted.updatePolicy.pause },
  };
}

/** The spec that the parent has last given a shard. Null if the annotation is gone or invalid. */
export function givenSpec(shard: KVCluster): KVClusterSpec | null {
  const text = shard.metadata.annotations?.[SPEC_ANNOTATION] ?? "";
  // Skip the slow parsing of the spec in the annotation if it equals the shard's live spec.
  if (text === canonicalJson(shard.spec)) return shard.spec;
  try {
    return complete(shard, JSON.parse(text));
  } catch {
    return null;
  }
}

/** Whether somebody other than the parent has changed a shard's spec. */
export function isEdited(shard: KVCluster): boolean {
  const given = givenSpec(shard);
  return given !== shard.spec && canonicalJson(given) !== canonicalJson(shard.spec);
}

export function buildShard(parent: KVCluster, name: string, spec: KVClusterSpec): KubeObject {
  return {
    apiVersion: `${API_GROUP}/${API_VERSION}`,
    kind: "KVCluster",
    metadata: {
      name,
      namespace: parent.metadata.namespace,
      labels: storeLabels(parent),
      annotations: { [SPEC_ANNOTATION]: canonicalJson(spec) },
      ownerReferences: [controllerRef(parent)],
    },
    spec,
  };
}
