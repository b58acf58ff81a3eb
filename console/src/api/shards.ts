/**
 * The shard whose members a page shows. Every request about members names it, because a balancer
 * sends each one to another node. An unsharded store is its own shard 0.
 */
import type { ShardsResponse } from "@kvcluster/protocol";
import { useRef } from "preact/hooks";
import { route } from "../route.ts";
import { usePolled } from "./polled.ts";

const REFRESH_MS = { sharded: 2_000, unsharded: 30_000 };

export function chosenShard(): number {
  const wanted = route.value.query.get("shard") ?? "";
  return /^\d\d?$/.test(wanted) ? Number(wanted) : 0;
}

export function atShard(path: string): string {
  return `${path}${path.includes("?") ? "&" : "?"}shard=${chosenShard()}`;
}

/** Polls the store's shards. Returns null while loading, and for an unsharded store. */
export function useShards(): ShardsResponse | null {
  const everyMs = useRef(REFRESH_MS.sharded);
  const { value } = usePolled<ShardsResponse>("/v1/shards", everyMs.current);
  const isUnsharded = value?.shards.length === 1;
  everyMs.current = REFRESH_MS[isUnsharded ? "unsharded" : "sharded"];
  return isUnsharded ? null : value;
}
