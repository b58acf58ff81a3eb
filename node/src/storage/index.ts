// A member's data on disk: the Raft log (log/, like etcd's WAL), RocksDB under the MVCC store
// (engine/), the thread that writes both (writer/), and the data directory (data-dir/).

export type { Load } from "../mvcc/index.ts";
export { StorageError } from "../mvcc/index.ts";
export type { BootstrapRequest } from "./data-dir/bootstrap.ts";
export { type BootstrapAddresses, DataDir, openDataDir } from "./data-dir/data-dir.ts";
export { BINDINGS_FILE, KEY_USE_FILE, LOGINS_FILE, STANDBY_DIRECTORY } from "./data-dir/format.ts";
export {
  inspectDataDirectory,
  type Salvaged,
  type SalvagedState,
  type SalvageSource,
  StoppedMember,
} from "./data-dir/stopped-member.ts";
export { forkEngine, recreateEngine, removeEngine, reopenEngine } from "./engine/recreate.ts";
export { ROCKS_DEFAULTS, RocksEngine } from "./engine/rocksdb.ts";
export { type OpenedStorage, openStorage } from "./open-storage.ts";
export { STORAGE_DEFAULTS, type StorageOptions } from "./options.ts";
export type { StorageTiming } from "./writer/client.ts";
