/**
 * Binds a restored shard to its new store. Each shard is restored by a run of its own, possibly on
 * another machine. So the new cluster IDs are derived from what all runs have in common, and shards
 * of the old store, or of another restore, fail the handshake.
 */
import { createHash } from "node:crypto";
import { isSharded, restoreShards, type ShardMember, type ShardState } from "../../kv/index.ts";
import type { BootstrapRequest } from "../../storage/index.ts";
import { BackupError, type BackupHeader, onlyOneShard } from "./backup-reader.ts";

/** Which shard of a sharded backup to restore. */
export interface ShardChoice {
  readonly shard: number;
  /** The node that each shard is restored on, by shard number. The list may be longer. */
  readonly firstMembers: readonly ShardMember[];
  /** The time of the restore, which also serves as the restore's ID. */
  readonly timeMs: number;
}

/**
 * Returns the sharding state of the shard to restore, or undefined for an unsharded backup.
 * @param revision the first revision of the new store
 * @throws BackupError if the backup doesn't have the expected shards
 */
export function chooseShard(
  {
    fields,
    shards,
  }: Pick<BackupHeader, "fields"> & {
    readonly shards: { readonly states: readonly ShardState[] } | null;
  },
  choice: ShardChoice | undefined,
  revision: number,
): ShardState | undefined {
  const count = shards?.states.length ?? 1;
  if (shards === null && (choice?.shard ?? 0) === 0) return undefined;
  if (choice === undefined) {
    throw new BackupError(
      `the backup has ${count} shards, and can't be restored into one cluster: restore each ` +
        "shard with --shards and --restore-time, or set spec.sharding (docs/operations/backup.md)",
    );
  }
  const { shard, firstMembers, timeMs } = choice;
  const state = shards?.states[shard];
  if (state === undefined || count > firstMembers.length) {
    const found = shards === null ? "isn't sharded" : `has ${count} shards`;
    const wanted = state
      ? `--shards names ${firstMembers.length}`
      : `this node is in shard ${shard}`;
    throw new BackupError(`the backup ${found}, but ${wanted}`);
  }
  const restore = createHash("sha256").update(
    JSON.stringify([fields, firstMembers, timeMs, revision]),
  );
  const entries = state.map.shards.map(({ phase }, number) => ({
    phase,
    clusterId: restore.copy().update(String(number)).digest("hex").slice(0, 32),
    members: firstMembers.slice(number, number + 1),
  }));
  return { ...state, map: { ...state.map, shards: entries } };
}

/**
 * Restores the sharding state of a store that has shrunk to one shard, as its leases may need it.
 * @throws BackupError if the state is that of one shard among several
 */
export function restoreOnlyShard(
  old: ShardState | undefined,
  { clusterId, name, peerAddress }: BootstrapRequest,
): ShardState | undefined {
  if (old === undefined) return undefined;
  if (isSharded(old)) throw onlyOneShard(old);
  const shards = [{ clusterId, members: [{ name, peerAddress }], phase: "active" as const }];
  return restoreShards([{ ...old, map: { ...old.map, shards } }]).states[0];
}
