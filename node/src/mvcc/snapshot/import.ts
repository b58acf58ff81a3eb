/**
 * Builds a state from the chunks of a snapshot, in a separate engine next to the live state. The
 * metadata is written last and synced, so `StateMachine.open` rejects the rows of an interrupted
 * import. A damaged or out-of-order chunk fails the whole import.
 */
import { DecodeError, NewerVersionError } from "../../codec/index.ts";
import { TAG_END, TAG_KEY, TAG_META } from "../../kv/index.ts";
import { encodeConfiguration, type SnapshotMetadata } from "../../raft/index.ts";
import type { StateSummary } from "../../replica/index.ts";
import type { Engine, EngineLoader, EngineRow } from "../engine.ts";
import { newerVersion } from "../errors.ts";
import { StateMachine } from "../state-machine.ts";
import { SnapshotDecoder } from "./decoder.ts";
import type { SnapshotHeader } from "./format.ts";

/** Maximum number of metadata rows accepted in a snapshot. No release writes that many. */
const META_ROWS_MAX = 1024;

/** Imports one snapshot or backup: call `write` for each chunk, then `finish`. */
export class SnapshotImport {
  readonly #engine: Engine;
  readonly #loader: EngineLoader;
  readonly #announced: SnapshotMetadata | null;
  readonly #onRow: (row: EngineRow) => void;
  readonly #decoder = new SnapshotDecoder();
  readonly #meta: EngineRow[] = [];
  /** Whether the import has failed or finished, and so accepts no more chunks. */
  #hasEnded = false;
  #keys = 0;

  /**
   * Starts importing a snapshot into a new, empty `engine`, which must be deleted after a failure.
   * @param metadata what the leader announced, which the snapshot must match; null for a backup
   * @param onRow called with each row before it is written; an exception ends the import
   */
  constructor(
    engine: Engine,
    metadata: SnapshotMetadata | null,
    onRow: (row: EngineRow) => void = () => undefined,
  ) {
    this.#engine = engine;
    this.#loader = engine.createLoader();
    this.#announced = metadata;
    this.#onRow = onRow;
  }

  /**
   * Adds the next chunk.
   * @returns false if it is damaged or out of order, which fails the import
   * @throws StorageError NEWER_VERSION, DISK_FULL, IO
   */
  write(chunk: Uint8Array): boolean {
    if (this.#hasEnded) return false;
    return this.#attempt(() => this.#take(chunk));
  }

  /**
   * Verifies the state and makes it durable.
   * @returns null if the snapshot is incomplete
   * @throws StorageError DISK_FULL, IO
   */
  finish(): StateSummary | null {
    const { header, isComplete } = this.#decoder;
    if (this.#hasEnded || !isComplete || header === null || this.#keys !== header.keys) return null;
    this.#loader.finish();
    const batch = this.#engine.createBatch();
    for (const { key, value } of this.#meta) batch.put(key, value);
    this.#engine.write(batch, { sync: true });
    this.#hasEnded = true;
    const { summary } = StateMachine.open(this.#engine);
    return isSame(summary, header) ? summary : null;
  }

  #attempt(step: () => void): boolean {
    try {
      step();
      return true;
    } catch (error) {
      if (error instanceof NewerVersionError) {
        throw newerVersion("the snapshot", error);
      }
      if (!(error instanceof DecodeError)) throw error;
      this.#hasEnded = true;
      return false;
    }
  }

  #take(chunk: Uint8Array): void {
    const isFirst = this.#decoder.header === null;
    const rows = this.#decoder.push(chunk);
    const metadata = this.#decoder.header?.metadata;
    const announced = this.#announced ?? metadata;
    if (isFirst && metadata && announced && !isSameMetadata(metadata, announced)) {
      throw new DecodeError(`snapshot of ${metadata.index}, not ${announced.index}`);
    }
    for (const row of rows) this.#takeRow(row);
  }

  #takeRow(row: EngineRow): void {
    const tag = row.key[0] ?? 0;
    if (tag < TAG_META || tag >= TAG_END) throw new DecodeError(`a row with unknown tag ${tag}`);
    if (tag === TAG_META) {
      if (this.#meta.length === META_ROWS_MAX) throw new DecodeError("too much meta data");
      this.#meta.push({ key: row.key.slice(), value: row.value.slice() });
      return;
    }
    this.#onRow(row);
    if (tag === TAG_KEY) this.#keys += 1;
    this.#loader.put(row.key, row.value);
  }
}

function isSameMetadata(one: SnapshotMetadata, other: SnapshotMetadata): boolean {
  return (
    one.index === other.index &&
    one.term === other.term &&
    one.configurationIndex === other.configurationIndex &&
    Buffer.compare(
      encodeConfiguration(one.configuration),
      encodeConfiguration(other.configuration),
    ) === 0
  );
}

function isSame(summary: StateSummary, header: SnapshotHeader): boolean {
  return (
    summary.appliedIndex === header.metadata.index &&
    summary.appliedTerm === header.metadata.term &&
    summary.revision === header.revision &&
    summary.compactRevision === header.compactRevision &&
    summary.keys === header.keys &&
    summary.hash === header.hash &&
    summary.settings.featureVersion === header.featureVersion
  );
}
