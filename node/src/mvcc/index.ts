/** Exports of the replicated state on disk. */

export type { HashSecret } from "./apply/keyed-hash.ts";
export { replay } from "./apply/replay.ts";
export { STATE_MACHINE_DEFAULTS, StateMachine } from "./apply/state-machine.ts";
export type {
  Engine,
  EngineBatch,
  EngineIterator,
  EngineRange,
  EngineRow,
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
export { USAGE_STATS } from "./read/prefix-usage.ts";
export { READER_DEFAULTS, type ReaderOptions } from "./read/range-scanner.ts";
export { EngineReader } from "./read/state-reader.ts";
export { checkState } from "./snapshot/check-state.ts";
export { SnapshotDecoder } from "./snapshot/decoder.ts";
export { SnapshotExport } from "./snapshot/export.ts";
export { CHUNK_BYTES_MAX } from "./snapshot/format.ts";
export { foundCluster } from "./snapshot/found-cluster.ts";
export { SnapshotImport } from "./snapshot/import.ts";
