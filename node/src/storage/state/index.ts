/** Exports of the replicated state on disk. */
export { checkState } from "./check-state.ts";
export type { Engine, EngineBatch, EngineIterator, EngineRange, EngineRow } from "./engine.ts";
export { foundCluster } from "./found-cluster.ts";
export { ERA_DEFAULTS, type EraLimits } from "./history-eras.ts";
export type { HashSecret } from "./keyed-hash.ts";
export { USAGE_FIGURES } from "./prefix-usage.ts";
export { READER_DEFAULTS, type ReaderOptions } from "./range-scanner.ts";
export { replay } from "./replay.ts";
export { SnapshotDecoder } from "./snapshot-decoder.ts";
export { SnapshotExport } from "./snapshot-export.ts";
export { CHUNK_BYTES_MAX } from "./snapshot-format.ts";
export { SnapshotImport } from "./snapshot-import.ts";
export { STATE_MACHINE_DEFAULTS, StateMachine } from "./state-machine.ts";
export { EngineReader } from "./state-reader.ts";
