// Exports of the storage layer: everything other layers may use of it is exported here by name.

export { type BackupSummary, scanBackup } from "./backup-scan.ts";
export { DataFolder, KEY_USE_FILE, openDataFolder } from "./data-folder.ts";
export { StorageError } from "./errors.ts";
export { type OpenedStorage, openStorage } from "./open-storage.ts";
export { STORAGE_DEFAULTS, type StorageOptions } from "./options.ts";
export type { StateSource } from "./restore-member.ts";
export { ROCKS_DEFAULTS } from "./rocksdb.ts";
export { inspectDataDirectory, type SalvagedState, StoppedMember } from "./stopped-member.ts";
export type { StorageTiming } from "./writer-client.ts";
