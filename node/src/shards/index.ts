/**
 * Sharding (docs/internals/sharding.md): routes requests to the shards that own their keys, and
 * moves ranges between shards. Like the replica, it does I/O only through its ports.
 */

export { findHotspots } from "./balancing/balancer.ts";
export { isSettled } from "./balancing/coordinator.ts";
export { loadIn, type Survey, sizeIn, survey } from "./balancing/survey.ts";
export type {
  AdminHandler,
  Channel,
  ChannelAcceptor,
  ChannelHandlers,
  QuotaUsage,
  Renewal,
  RenewalPage,
  ShardAddress,
  ShardNetwork,
  ShardsOptions,
} from "./ports.ts";
export { Feed } from "./routing/feed.ts";
export type { RoutedRequest } from "./routing/routed-replica.ts";
export { type ShardSet, stateOf, type Topology } from "./routing/topology.ts";
export { usersTag } from "./rpc/calls.ts";
export { Shards, type UsageRefresh } from "./shards.ts";
export type { StoreSnapshot } from "./snapshots/backups.ts";
export { READ_MS } from "./tasks.ts";
