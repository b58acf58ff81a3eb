/**
 * The multi-version store, like etcd's server/storage/mvcc. `StateMachine` applies committed
 * entries (the rules are in kv/apply/), write/ stores their effects, read/ serves reads at any
 * revision, overlay/ holds the changes that the engine doesn't have yet, history/ keeps and compacts
 * old versions, and snapshot/ exports and imports the state.
 */

export { createBatchLoader } from "./batch-loader.ts";
export type {
  Engine,
  EngineBatch,
  EngineIterator,
  EngineLoader,
  EngineRange,
  EngineRow,
  Load,
  WriteOptions,
} from "./engine.ts";
export { ITERATOR_BATCH_BYTES_MAX } from "./engine.ts";
export type { ErrorMessage } from "./errors.ts";
export {
  checkGroup,
  corrupt,
  fromErrorMessage,
  ioError,
  StorageError,
  toErrorMessage,
  unknownFormat,
  withAdvice,
} from "./errors.ts";
export { HISTORY_SEGMENT_DEFAULTS, type HistorySegmentLimits } from "./history/segments.ts";
export { decodeSettings, SETTINGS_KEY } from "./meta.ts";
export { Overlay, type OverlayChange } from "./overlay/overlay.ts";
export { OverlayReader } from "./overlay/overlay-reader.ts";
export { USAGE_STATS } from "./read/prefix-usage.ts";
export { READER_DEFAULTS, type ReaderOptions } from "./read/range-scanner.ts";
export { EngineReader, type StoredReader } from "./read/state-reader.ts";
export { SnapshotDecoder } from "./snapshot/decoder.ts";
export { SnapshotExport } from "./snapshot/export.ts";
export { CHUNK_BYTES_MAX } from "./snapshot/format.ts";
export { SnapshotImport } from "./snapshot/import.ts";
export { adoptKey, recordPages, rekey } from "./snapshot/rekey.ts";
export { type Resealer, ResealingEngine, ResealingFailed } from "./snapshot/resealing-engine.ts";
export { checkState, forceNewCluster, type NewCluster } from "./snapshot/restore.ts";
export { NO_ORIGIN, replay, STATE_MACHINE_DEFAULTS, StateMachine } from "./state-machine.ts";
export { IdempotencyFilter } from "./write/idempotency-filter.ts";
export type { HashSecret } from "./write/keyed-hash.ts";
