/** Bulk-loads rows with ordinary write batches, for a database without a faster method. */
import type { Engine, EngineLoader } from "./engine.ts";

const BATCH_BYTES_MAX = 1024 * 1024;

export function createBatchLoader(engine: Engine): EngineLoader {
  const batch = engine.createBatch();
  return {
    put(key, value) {
      batch.put(key, value);
      if (batch.bytes >= BATCH_BYTES_MAX) engine.write(batch, { sync: false });
    },
    finish() {
      if (batch.operations > 0) engine.write(batch, { sync: false });
    },
  };
}
