/** One replica of the model test: a state machine with small, randomly chosen size limits. */

import type { EngineReader } from "../../src/mvcc/read/state-reader.ts";
import {
  STATE_MACHINE_DEFAULTS,
  StateMachine,
  type StateMachineOptions,
} from "../../src/mvcc/state-machine.ts";
import type { IdempotencyLimits } from "../../src/mvcc/write/pending-idempotency.ts";
import type { Draw } from "../kv/random-command.ts";
import type { ModelDisk } from "./model-disks.ts";
import { readerOf } from "./state.ts";

/** Returns a random element of `choices`. */
function pick<T>(draw: Draw, ...choices: readonly [T, ...T[]]): T {
  return choices[draw(choices.length)] ?? choices[0];
}

/** Idempotency limits shared by all replicas. They're so small that most records are evicted. */
export const MODEL_IDEMPOTENCY: IdempotencyLimits = { recordsMax: 8, recordMsMax: 60 };

/** Returns random state machine limits, usually so small that each command hits several. */
function drawOptions(draw: Draw): StateMachineOptions {
  return {
    ...STATE_MACHINE_DEFAULTS,
    batchBytesMax: pick(draw, 100, 1000, 20_000),
    recordCacheBytes: 65_536,
    hashSecret: [1, 2],
    historySegmentRevisions: pick(draw, 1, 5, 20, 100, 1000),
    historySegmentBytes: pick(draw, 50, 500, 5000, 1_000_000),
    eventBlockBytes: pick(draw, 100, 1000, 65_536),
    packedHistoryBytes: pick(draw, 100, 1000, 16_384),
    packedChangesMax: draw(4) === 0 ? draw(3) : 128,
    rangeRowsMax: pick(draw, 1, 3, 256),
    pointTombstonesMax: pick(draw, 0, 2, 256),
    historyAheadBytes: pick(draw, 1, 100, 2 ** 20),
    prefetchKeysMax: pick(draw, 1, 7, 4096),
    valuesPerStep: pick(draw, 1, 3, 1024),
    snapshotPayloadBytes: pick(draw, 100, 1000, 100_000),
    idempotency: MODEL_IDEMPOTENCY,
  };
}

export class ModelReplica {
  readonly disk: ModelDisk;
  readonly #draw: Draw;
  readonly #defer: () => Promise<void>;
  state: StateMachine;
  reader: EngineReader;

  /** Opens a replica on `disk`. Its range scans call `defer` between their steps. */
  constructor(disk: ModelDisk, draw: Draw, defer: () => Promise<void>) {
    this.disk = disk;
    this.#draw = draw;
    this.#defer = defer;
    this.state = StateMachine.open(disk.engine, drawOptions(draw));
    this.reader = readerOf(disk.engine, defer);
  }

  async restart(options: { readonly isPowerCut: boolean }): Promise<void> {
    await this.disk.restart(options);
    this.state = StateMachine.open(this.disk.engine, drawOptions(this.#draw));
    this.reader = readerOf(this.disk.engine, this.#defer);
  }
}
