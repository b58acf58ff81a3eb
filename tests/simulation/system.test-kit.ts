/**
 * The code under simulation, loaded from a directory: the shipped one, or a mutant's copy of it.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";

export type KvModule = typeof import("../../node/src/kv/index.ts");
type ArchiveModule = typeof import("../../node/src/archive/index.ts");
type ArchivedStateModule = typeof import("../../node/src/backup/restore/archived-state.ts");
type MvccModule = typeof import("../../node/src/mvcc/index.ts");
type RaftModule = typeof import("../../node/src/raft/index.ts");
type ReplicaModule = typeof import("../../node/src/replica/index.ts");
type ShardsModule = typeof import("../../node/src/shards/index.ts");
type StorageModule = typeof import("../../node/testing/storage/simulated.ts");
type PeerCodecModule = typeof import("../../node/src/transport/codec/peer-message.ts");
type SegmentModule = typeof import("../../node/src/transport/codec/segment-writer.ts");
type SnapshotFramesModule = typeof import("../../node/src/transport/snapshot/frames.ts");
export type PeerCodec = PeerCodecModule & SegmentModule & SnapshotFramesModule;

/** The request path above the replica. */
export type ServiceCode = typeof import("../../node/src/service/index.ts") &
  typeof import("../../node/src/service/limits/limiter.ts") &
  typeof import("../../node/src/auth/authorizer.ts") &
  typeof import("../../node/src/auth/tokens/verifier.ts");

export interface System {
  readonly archive: ArchiveModule & ArchivedStateModule;
  readonly kv: KvModule;
  readonly mvcc: MvccModule;
  readonly raft: RaftModule;
  readonly replica: ReplicaModule;
  readonly shards: ShardsModule;
  readonly storage: StorageModule;
  readonly codec: PeerCodec;
  /** Loads the service, which most simulations don't need. */
  loadService(): Promise<ServiceCode>;
}

/** The source directory of the real node, without mutations. */
export const shippedSource: string = join(import.meta.dirname, "../../node/src");

/**
 * Loads the code to simulate.
 * @param source a directory like node/src
 */
export async function loadSystem(source: string): Promise<System> {
  const load = async <T>(path: string): Promise<T> =>
    (await import(pathToFileURL(join(source, path)).href)) as T;
  return {
    archive: {
      ...(await load<ArchiveModule>("archive/index.ts")),
      ...(await load<ArchivedStateModule>("backup/restore/archived-state.ts")),
    },
    loadService: async () => ({
      ...(await load<ServiceCode>("service/index.ts")),
      ...(await load<object>("service/limits/limiter.ts")),
      ...(await load<object>("auth/authorizer.ts")),
      ...(await load<object>("auth/tokens/verifier.ts")),
    }),
    kv: await load<KvModule>("kv/index.ts"),
    mvcc: await load<MvccModule>("mvcc/index.ts"),
    raft: await load<RaftModule>("raft/index.ts"),
    replica: await load<ReplicaModule>("replica/index.ts"),
    shards: await load<ShardsModule>("shards/index.ts"),
    storage: await load<StorageModule>("../testing/storage/simulated.ts"),
    codec: {
      ...(await load<PeerCodecModule>("transport/codec/peer-message.ts")),
      ...(await load<SegmentModule>("transport/codec/segment-writer.ts")),
      ...(await load<SnapshotFramesModule>("transport/snapshot/frames.ts")),
    },
  };
}
