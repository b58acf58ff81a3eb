/** Limits what all transactions together have read and hold in memory. */
import { ApiError } from "../api-error.ts";

export class HeldBytes {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The first read is always allowed. @throws ApiError OVERLOADED */
  add(bytes: number): void {
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) {
      const why = `transactions under way have read ${this.#bytes} bytes`;
      throw new ApiError("OVERLOADED", `${why}; nothing was changed`);
    }
    this.#bytes += bytes;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}
