/**
 * Limits the memory that request bodies take over all connections. Bytes count as they arrive and
 * until their request is answered, so neither slow uploads nor writes that wait for the cluster can
 * exhaust the node.
 */
import { ApiError } from "../api-error.ts";

/** Uploads up to this may use the whole budget, so that large ones can't block small writes. */
const SMALL_BYTES = 65_536;
/** Share of the budget that larger uploads may use. */
const LARGE_SHARE = 0.75;

export class UploadBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Bytes of request bodies in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Reserves memory for an upload. One upload always fits, whatever its size.
   * @param held what the same upload has reserved before
   * @throws ApiError OVERLOADED
   */
  reserve(held: number, more: number): void {
    if (this.tryReserve(held, more)) return;
    const detail = `request bodies take ${this.#bytes} bytes (limits.uploadBytesMax)`;
    throw new ApiError("OVERLOADED", detail);
  }

  /** The same, but returns false instead of throwing. */
  tryReserve(held: number, more: number): boolean {
    const total = this.#bytes + more;
    const isSmall = held + more <= SMALL_BYTES;
    const bytesMax = isSmall ? this.#bytesMax : this.#bytesMax * LARGE_SHARE;
    if (total > bytesMax && this.#bytes > held) return false;
    this.#bytes = total;
    return true;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
