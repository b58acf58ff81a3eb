/** Brings the store's shard map in line with the spec. The store moves the data by itself. */

import type { ShardAddress, ShardingRequest, ShardsResponse } from "@kvcluster/protocol";
import type { KVCluster } from "../../api/types.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import { memberAddresses } from "../../names.ts";
import type { StoreAction } from "../action.ts";
import type { Parent } from "./children.ts";
import { isJoined, isTransient } from "./facts.ts";
import { isCleared, joiningShards } from "./joining.ts";

export type MapAction = Extract<
  StoreAction,
  { readonly type: "configureShards" | "recoverShards" }
>;

export function planMap(parent: Parent): MapAction | null {
  return planRejoin(parent) ?? planConfiguration(parent);
}

/** Returns a shard's address for the shard map, or null unless it has a leader. */
function addressOf(cluster: KVCluster | null): ShardAddress | null {
  const { clusterId, leader, members = [] } = cluster?.status ?? {};
  if (cluster === null || clusterId === undefined || leader === undefined) return null;
  const toMember = ({ name }: { readonly name: string }): ShardAddress["members"][number] => ({
    name,
    peerAddress: memberAddresses(cluster.metadata, name, "http").peerAddress,
  });
  return { clusterId, members: members.map(toMember) };
}

/** Plans writing recovered shards' new cluster IDs to the shard map, once all have a leader. */
function planRejoin({ facts, sharding }: Parent): MapAction | null {
  const { reported, map, shards: others } = sharding;
  // If the shard map is unknown, send every shard's address. The store ignores unknown shards.
  const candidates = others.filter(
    (shard, at) => shard.number === at + 1 && (map === null || isJoined(shard)),
  );
  const clusters = [facts.cluster, ...candidates.map(({ cluster }) => cluster)];
  const hasForgottenShards = map === null && reported?.confirmed === true;
  const recovered = clusters.flatMap((cluster, number) => {
    // Detect recovered shards by their volume generation, which outlives a recreated KVCluster.
    const { volumeGeneration = 1, clusterId } = cluster?.status ?? {};
    const known = reported?.shards[number]?.clusterId ?? clusterId;
    return volumeGeneration > 1 && (known !== clusterId || hasForgottenShards) ? number : [];
  });
  const shards: ShardAddress[] = [];
  for (const address of clusters.map(addressOf)) {
    if (address === null) break;
    shards.push(address);
  }
  const needed = 1 + (others.findLast(isJoined)?.number ?? 1);
  if (recovered.length === 0 || shards.length < needed) return null;
  return {
    type: "recoverShards",
    shards,
    why: `rejoining recovered shard ${recovered.join(", ")}`,
  };
}

function planConfiguration({ facts, sharding, isSettled }: Parent): MapAction | null {
  const { map, wanted } = sharding;
  // The first shard map must wait until every member of shard 0 has restarted with sharding on.
  if (map === null || (map.shards.length === 1 && !isSettled)) return null;
  const current = requestOf(map);
  // Record a change before requesting it, so that a rollback of shard 0 can't look like a removal.
  if (map.shards.some((_, at) => at >= wanted && !isTransient(facts.cluster, at))) return null;
  const joining = joiningShards(sharding, isSettled);
  const added = joining.every(isCleared) ? joining : [];
  const shards = [
    ...map.shards.slice(1, wanted).map(toAddress),
    ...added.flatMap(({ cluster }) => addressOf(cluster) ?? []),
  ];
  const { sharding: spec } = facts.cluster.spec;
  const settings = spec && {
    // Without hints in the spec, keep those that an administrator has set through the API.
    ...(spec.prefixes && { prefixes: spec.prefixes.toSorted() }),
    balance: spec.balance,
    retainMs: spec.retainSeconds * 1000,
  };
  const request = { ...settings, shards };
  if (canonicalJson({ ...current, ...request }) === canonicalJson(current)) return null;
  const [from, to] = [current.shards.length + 1, shards.length + 1];
  const why =
    from === to
      ? "applying the settings of spec.sharding"
      : `changing the number of shards from ${from} to ${to}`;
  return { type: "configureShards", request, why };
}

/** Converts the current shard map to a request that would configure exactly that map. */
function requestOf(map: ShardsResponse): Required<Omit<ShardingRequest, "clearLosses">> {
  const { prefixes, balance, retainMs } = map;
  const staying = map.shards.slice(1).filter(({ phase }) => phase !== "draining");
  const shards = staying.map(toAddress);
  return { shards, prefixes: prefixes.toSorted(), balance, retainMs };
}

function toAddress({ clusterId, members }: ShardAddress): ShardAddress {
  return { clusterId, members };
}
