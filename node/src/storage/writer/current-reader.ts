/**
 * A `StateReader` that switches to the new state when a snapshot is installed. Running scans finish
 * on the old state before it is closed. Read errors are reported, so that a node that can't read
 * its state stops serving.
 */

import type {
  EventPosition,
  IdempotencyRecord,
  KeyRange,
  KvRecord,
  PreparedPart,
  QueuedDecision,
  Revision,
} from "../../kv/index.ts";
import { StorageError, type StoredReader } from "../../mvcc/index.ts";
import type {
  EventsResult,
  GetResult,
  HistoryWindow,
  KeySize,
  LeaseRow,
  RecordPage,
  ScanRequest,
  ScanResult,
  ShardPosition,
} from "../../replica/index.ts";

interface Source {
  readonly reader: StoredReader;
  /** Releases this reader. Called after its last scan has finished. */
  release: ((reader: StoredReader) => void) | null;
  scans: number;
}

export class CurrentReader implements StoredReader {
  readonly #onDamage: (error: StorageError) => void;
  #source: Source | null = null;

  constructor(onDamage: (error: StorageError) => void) {
    this.#onDamage = onDamage;
  }

  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[] {
    return this.#read((reader) => reader.getMany(keys));
  }

  getCached(keys: readonly Uint8Array[]): ReturnType<StoredReader["getCached"]> {
    return this.#read((reader) => reader.getCached(keys));
  }

  getAt(key: Uint8Array, revision: Revision | null, window?: HistoryWindow): GetResult {
    return this.#read((reader) => reader.getAt(key, revision, window));
  }

  events(from: EventPosition, bytesMax: number, window?: HistoryWindow): EventsResult {
    return this.#read((reader) => reader.events(from, bytesMax, window));
  }

  lease(id: bigint): LeaseRow | undefined {
    return this.#read((reader) => reader.lease(id));
  }

  leases(from: bigint, max: number): readonly LeaseRow[] {
    return this.#read((reader) => reader.leases(from, max));
  }

  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[] {
    return this.#read((reader) => reader.leasedKeys(lease, from, max));
  }

  idempotencyRecord(number: number): IdempotencyRecord | undefined {
    return this.#read((reader) => reader.idempotencyRecord(number));
  }

  idempotencyRecords(from: number, max: number): RecordPage {
    return this.#read((reader) => reader.idempotencyRecords(from, max));
  }

  decisions(shard: number, after: number, max: number): readonly QueuedDecision[] {
    return this.#read((reader) => reader.decisions(shard, after, max));
  }

  users(): Uint8Array | undefined {
    return this.#read((reader) => reader.users());
  }

  preparedPart(id: number): PreparedPart | undefined {
    return this.#read((reader) => reader.preparedPart(id));
  }

  sizes(range: KeyRange, max: number): Promise<readonly KeySize[]> {
    return this.#scan((reader) => reader.sizes(range, max));
  }

  position(): ShardPosition {
    return this.#read((reader) => reader.position());
  }

  scan(request: ScanRequest): Promise<ScanResult> {
    return this.#scan((reader) => reader.scan(request));
  }

  async #scan<T>(scan: (reader: StoredReader) => Promise<T>): Promise<T> {
    const source = this.#current;
    source.scans += 1;
    try {
      return await scan(source.reader);
    } catch (error) {
      throw this.#reported(error);
    } finally {
      source.scans -= 1;
      maybeRelease(source);
    }
  }

  /** Sends new reads to `reader`. `release` gets the previous one after its last scan ends. */
  switchTo(reader: StoredReader, release: (before: StoredReader) => void): void {
    const before = this.#source;
    this.#source = { reader, release: null, scans: 0 };
    if (before === null) return;
    before.release = release;
    maybeRelease(before);
  }

  get #current(): Source {
    if (this.#source === null) throw new Error("the state isn't open yet");
    return this.#source;
  }

  #read<T>(read: (reader: StoredReader) => T): T {
    try {
      return read(this.#current.reader);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  #reported(error: unknown): unknown {
    if (error instanceof StorageError && error.code !== "CLOSED") this.#onDamage(error);
    return error;
  }
}

function maybeRelease(source: Source): void {
  if (source.scans > 0 || source.release === null) return;
  const { release, reader } = source;
  source.release = null;
  release(reader);
}
