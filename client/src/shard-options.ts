/** The option that directs a call about members to one shard. */
import { callOptionsOf } from "./argument-checks.ts";
import type { CallOptions } from "./options.ts";
import type { Call } from "./requester.ts";

/** Options of a call about the members or the leader. Each shard has its own. */
export interface ShardOptions extends CallOptions {
  /** The shard that the call is about. By default, it's the shard of the node that responds. */
  readonly shard?: number;
}

export function shardRule(shard: unknown): string | null {
  return Number.isSafeInteger(shard) && Number(shard) >= 0 ? null : "the number of a shard";
}

/** Returns the arguments of `Requester.send`, with the shard in the query. */
export function toShard(call: Call, options: ShardOptions): readonly [Call, CallOptions] {
  const rest = callOptionsOf(options, { shard: shardRule });
  if (options.shard === undefined) return [call, rest];
  const separator = call.path.includes("?") ? "&" : "?";
  return [{ ...call, path: `${call.path}${separator}shard=${options.shard}` }, rest];
}
