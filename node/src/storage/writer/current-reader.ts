/**
 * A `StateReader` that switches to the new state when a snapshot is installed. Running scans finish
 * on the old state before it is closed. Read errors are reported, so that a node that can't read
 * its state stops serving.
 */
import type { EventPosition, IdempotencyRecord, KvRecord, Revision } from "../../kv/index.ts";
import { StorageError } from "../../mvcc/index.ts";
import type {
  EventsResult,
  GetResult,
  HistoryWindow,
  LeaseRow,
  ScanRequest,
  ScanResult,
  StateReader,
} from "../../replica/index.ts";

interface Source {
  readonly reader: StateReader;
  /** Called after the last scan has finished. */
  release: ((reader: StateReader) => void) | null;
  scans: number;
}

export class CurrentReader implements StateReader {
  readonly #onDamage: (error: StorageError) => void;
  #source: Source | null = null;

  constructor(onDamage: (error: StorageError) => void) {
    this.#onDamage = onDamage;
  }

  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[] {
    try {
      return this.#current.reader.getMany(keys);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  getAt(key: Uint8Array, revision: Revision | null, window?: HistoryWindow): GetResult {
    try {
      return this.#current.reader.getAt(key, revision, window);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  events(from: EventPosition, bytesMax: number, window?: HistoryWindow): EventsResult {
    try {
      return this.#current.reader.events(from, bytesMax, window);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  lease(id: bigint): LeaseRow | undefined {
    try {
      return this.#current.reader.lease(id);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  leases(from: bigint, max: number): readonly LeaseRow[] {
    try {
      return this.#current.reader.leases(from, max);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[] {
    try {
      return this.#current.reader.leasedKeys(lease, from, max);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  idempotencyRecord(number: number): IdempotencyRecord | undefined {
    try {
      return this.#current.reader.idempotencyRecord(number);
    } catch (error) {
      throw this.#reported(error);
    }
  }

  async scan(request: ScanRequest): Promise<ScanResult> {
    const source = this.#current;
    source.scans += 1;
    try {
      return await source.reader.scan(request);
    } catch (error) {
      throw this.#reported(error);
    } finally {
      source.scans -= 1;
      maybeRelease(source);
    }
  }

  /** New reads go to `reader`; `release` gets the one before when its last scan has ended. */
  switchTo(reader: StateReader, release: (before: StateReader) => void): void {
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
