/**
 * Makes a blank node the first member of a new cluster, with the data of a backup or a stopped
 * member (like `etcdutl snapshot restore`).
 */

import { isSharded, type Revision, type ShardState, TAG_KEY, toRevision } from "../../kv/index.ts";
import {
  checkState,
  type Engine,
  forceNewCluster,
  type NewCluster,
  SnapshotImport,
  StateMachine,
} from "../../mvcc/index.ts";
import { type LogIndex, type Member, toClusterId, toNodeId } from "../../raft/index.ts";
import type { Identity, StateSummary } from "../../replica/index.ts";
import {
  type BootstrapAddresses,
  type BootstrapRequest,
  type DataDir,
  ROCKS_DEFAULTS,
  RocksEngine,
  type Salvaged,
  type SalvageSource,
} from "../../storage/index.ts";
import { BackupError, isRestored, readBackup, sealedValueOf } from "./backup-reader.ts";
import { chooseShard, restoreOnlyShard, type ShardChoice } from "./restore-shard.ts";

/** The data to restore, and the addresses of the node that it's restored to. */
export interface RestoreSource extends BootstrapAddresses {
  readonly from: StateSource;
  /** Picks the restored cluster's first revision from the backup's revision and a minimum. */
  readonly revisionAfter: (revision: number, revisionMin?: number) => number;
  /** Called with each key and its encrypted value. Throwing an error aborts the restore. */
  readonly onValue: (key: Uint8Array, sealed: Uint8Array) => void;
  /** Called after the data is restored, but before the node gets its cluster identity. */
  readonly beforeCommit: () => void;
}

type RestoreRequest = RestoreSource & BootstrapRequest;

/** A state that was built from an archive. The restore closes its engine. */
export interface BuiltState extends Pick<NewCluster, "origin" | "isReadOnly"> {
  readonly engine: Engine;
  /** The restored shard's sharding state, such as the key ranges that it owns. */
  readonly sharding: ShardState | undefined;
}

/** The data to restore: an archive, the bytes of a backup file, or a stopped member's directory. */
export type StateSource =
  | { readonly type: "archive"; readonly build: (path: string) => Promise<BuiltState> }
  | {
      readonly type: "backup";
      readonly bytes: AsyncIterable<Uint8Array>;
      readonly choice?: ShardChoice;
    }
  | { readonly type: "member"; readonly member: SalvageSource };

export interface Restored {
  readonly identity: Identity;
  readonly keys: number;
  readonly revision: Revision;
  /** Details of the recovered data. Set only if it was read from a stopped member's directory. */
  readonly salvaged?: Salvaged;
}

/**
 * Fills an empty node from a backup.
 * @throws BackupError, StorageError: the node stays empty
 */
export function restoreMember(directory: DataDir, source: RestoreSource): Promise<Restored> {
  return directory.restore(source, async (path, cluster) => {
    const { state, ...origin } = await restoreState(path, { ...source, ...cluster }, source.from);
    const { appliedIndex: index, appliedTerm: term, keys, revision } = state;
    const { incarnation, name } = cluster;
    const sharding = source.from.type === "member" ? undefined : state.settings.sharding;
    const clusterId = toClusterId((sharding?.map.shards[sharding.shard] ?? cluster).clusterId);
    const identity = { clusterId, nodeId: toNodeId(index), incarnation, name };
    source.beforeCommit();
    return { identity, base: { index, term }, keys, revision, ...origin };
  });
}

type BackupSource = Extract<StateSource, { readonly type: "backup" }>;

interface RestoredState {
  readonly state: StateSummary;
  /** The number of keys, excluding copies of other shards' keys, which are purged later. */
  readonly keys?: number;
  readonly salvaged?: Salvaged;
}

async function restoreState(
  path: string,
  request: RestoreRequest,
  source: StateSource,
): Promise<RestoredState> {
  if (source.type === "backup") return await fromBackup(path, request, source);
  if (source.type === "member") return await fromMember(path, request, source.member);
  const { engine, sharding: chosen, ...lineage } = await source.build(path);
  try {
    const { summary } = StateMachine.open(engine);
    const sharding = chosen ?? restoreOnlyShard(summary.settings.sharding, request);
    return { state: found(engine, request, { ...summary, sharding, lineage }) };
  } finally {
    await engine.close();
  }
}

async function fromBackup(
  path: string,
  request: RestoreRequest,
  backup: BackupSource,
): Promise<RestoredState> {
  const engine = await RocksEngine.open(path, ROCKS_DEFAULTS);
  try {
    return await importState(engine, request, backup);
  } finally {
    await engine.close();
  }
}

/** Restores from a stopped member's data, which is copied once, straight into the new state. */
function fromMember(
  path: string,
  request: RestoreRequest,
  member: SalvageSource,
): Promise<RestoredState> {
  return member.salvage(path, async (engine, salvaged) => {
    const summary = await checkState(engine, request.onValue);
    const sharding = salvageShard(summary, request);
    const lineage = { ...recoveryOf(salvaged), keepsLedger: isSharded(sharding) };
    return { state: found(engine, request, { ...summary, sharding, lineage }), salvaged };
  });
}

interface Lineage extends Pick<NewCluster, "origin" | "isReadOnly" | "keepsLedger"> {
  readonly revisionMin?: number;
}

function recoveryOf({ firstRevision = 0, isReadOnly = false }: Salvaged): Lineage {
  return { origin: "recovery", isReadOnly, revisionMin: firstRevision };
}

/**
 * Returns the sharding state for a shard that is rebuilt from one member's data. The shard serves
 * no keys until the shard map lists its new cluster ID.
 */
function salvageShard(
  { settings: { sharding } }: StateSummary,
  request: RestoreRequest,
): ShardState | undefined {
  return isSharded(sharding) ? sharding : restoreOnlyShard(sharding, request);
}

function found(
  engine: Engine,
  request: RestoreRequest,
  old: StateSummary & {
    readonly sharding: ShardState | undefined;
    readonly lineage: Lineage;
  },
): StateSummary {
  return forceNewCluster(engine, {
    configuration: { members: [onlyMember(request, old.appliedIndex)] },
    revision: toRevision(request.revisionAfter(old.revision, old.lineage.revisionMin)),
    sharding: old.sharding,
    ...old.lineage,
  });
}

async function importState(
  engine: RocksEngine,
  request: RestoreRequest,
  { bytes, choice }: BackupSource,
): Promise<RestoredState> {
  const { header, chunks } = await readBackup(bytes);
  const { shards, salvage } = header;
  const lineage = salvage === null ? {} : recoveryOf(salvage);
  const revision = toRevision(
    shards === null ? 0 : request.revisionAfter(shards.revision, lineage.revisionMin),
  );
  const chosen = chooseShard(header, choice, revision);
  let keys = 0;
  const state = new SnapshotImport(engine, null, (row) => {
    if (row.key[0] === TAG_KEY && isRestored(chosen, row.key.subarray(1))) keys += 1;
    const value = sealedValueOf(row);
    if (value !== null && isRestored(chosen, value.key)) request.onValue(value.key, value.sealed);
  });
  for await (const { shard, chunk } of chunks) {
    if (shard !== (chosen?.shard ?? 0) || state.write(chunk)) continue;
    throw new BackupError("the backup is damaged");
  }
  const summary = state.finish();
  if (summary === null) throw new BackupError("the backup's snapshot is incomplete");
  if (chosen === undefined) {
    const sharding = restoreOnlyShard(summary.settings.sharding, request);
    return { state: found(engine, request, { ...summary, sharding, lineage }) };
  }
  const configuration = { members: [onlyMember(request, summary.appliedIndex)] };
  const sharding = chosen;
  return {
    state: forceNewCluster(engine, { configuration, revision, sharding, ...lineage }),
    keys,
  };
}

/** Returns the restored cluster's only member, whose ID is the log index that added it. */
function onlyMember(request: BootstrapRequest, index: LogIndex): Member {
  if (index === 0) throw new BackupError("the backup was taken from a node without data");
  const { incarnation, name, peerAddress, clientAddress } = request;
  const id = toNodeId(index);
  return { id, incarnation, name, peerAddress, clientAddress, role: "voter" };
}
