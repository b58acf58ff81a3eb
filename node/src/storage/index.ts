// A member's data on disk: the Raft log (log/, like etcd's WAL), RocksDB under the MVCC store
// (engine/), the thread that writes both (writer/), and the data directory (data-dir/).

export {
  adoptKey,
  checkState,
  EngineReader,
  type Resealer,
  recordPages,
  StorageError,
} from "../mvcc/index.ts";
export { ArchivedState, type ArchivedStateSetup } from "./archived-state.ts";
export { type BackupSummary, isRestored, scanBackup } from "./backup-reader.ts";
export { removeBookmark } from "./bookmark.ts";
export { DataDir, openDataDir } from "./data-dir/data-dir.ts";
export { KEY_USE_FILE, LOGINS_FILE, STANDBY_DIRECTORY } from "./data-dir/format.ts";
export type { BuiltState, StateSource } from "./data-dir/restore-member.ts";
export { chooseShard, type ShardChoice } from "./data-dir/restore-shard.ts";
export {
  inspectDataDirectory,
  type Salvaged,
  type SalvagedState,
  type SalvageSource,
  StoppedMember,
} from "./data-dir/stopped-member.ts";
export { forkEngine, recreateEngine, removeEngine, reopenEngine } from "./engine/recreate.ts";
export { ROCKS_DEFAULTS } from "./engine/rocksdb.ts";
export { type OpenedStorage, openStorage } from "./open-storage.ts";
export { STORAGE_DEFAULTS, type StorageOptions } from "./options.ts";
export { type Engine, exportState, extendState, summaryOf } from "./salvaged-state.ts";
export type { StorageTiming } from "./writer/client.ts";
