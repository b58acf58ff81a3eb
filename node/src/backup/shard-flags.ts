/** The flags with which `kv snapshot restore` restores one shard of a sharded backup. */
import type { Config } from "../config/index.ts";
import type { ShardChoice } from "./restore/restore-shard.ts";

/** Allowed age of `--restore-time`. New cluster IDs derive from it, so an old one risks reuse. */
const AGE_MS = { min: -300_000, max: 86_400_000 };

/**
 * Parses the shard flags.
 * @returns null if unsharded, or an error message if they're wrong
 */
export function readShardChoice(
  { shards, "restore-time": time }: { readonly shards?: string; readonly "restore-time"?: string },
  config: Config,
  nowMs: number,
): ShardChoice | null | string {
  const { shard } = config.sharding;
  if (shards === undefined && time === undefined && shard <= 0) return null;
  if (shards === undefined || time === undefined || shard < 0)
    return "restoring a shard needs --shards, --restore-time and the setting sharding.shard";
  const timeMs = /^\d{4}-.*T.*Z$/.test(time) ? Date.parse(time) : Number.NaN;
  if (!(nowMs - timeMs >= AGE_MS.min && nowMs - timeMs <= AGE_MS.max))
    return `--restore-time must be within the last day, like ${new Date(nowMs).toISOString()}`;
  const firstMembers = readFirstMembers(shards, config);
  return typeof firstMembers === "string" ? firstMembers : { shard, firstMembers, timeMs };
}

/**
 * Parses `--shards`.
 * @returns an error message if the value is invalid
 */
export function readFirstMembers(
  shards: string,
  { name, advertise, sharding: { shard } }: Config,
): ShardChoice["firstMembers"] | string {
  const firstMembers = [];
  for (const entry of shards.split(",")) {
    const [, member, peerAddress] = /^([^=\s]+)=([^=\s]+:\d+)$/.exec(entry) ?? [];
    if (member === undefined || peerAddress === undefined)
      return `--shards needs NAME=HOST:PORT for each shard, not ${JSON.stringify(entry)}`;
    firstMembers.push({ name: member, peerAddress });
  }
  const own = firstMembers[shard];
  if (own?.name !== name || own.peerAddress !== advertise.peerAddress)
    return `--shards must name this node, ${name}=${advertise.peerAddress}, for shard ${shard}`;
  return firstMembers;
}
