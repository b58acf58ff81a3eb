/** How frames leave over a socket: in as few writes as possible, and without much memory. */
import type { Socket } from "node:net";

/** A write is encrypted as a whole before its first byte leaves, and so held once more. */
const PIECE_BYTES_MAX = 256 * 1024;

/** What's written in one turn leaves together, but large frames in pieces, one after the other. */
export class Output {
  readonly #socket: Socket;
  readonly #onWritten: () => void;
  #segments: Uint8Array[] = [];
  /** The first that is not written yet. */
  #head = 0;
  #bytes = 0;
  #isBusy = false;
  #isEnding = false;

  /** @param onWritten called whenever bytes have left */
  constructor(socket: Socket, onWritten: () => void) {
    this.#socket = socket;
    this.#onWritten = onWritten;
  }

  /** Bytes that the system has not taken yet. */
  get waitingBytes(): number {
    return this.#bytes + this.#socket.writableLength;
  }

  write(segments: readonly Uint8Array[]): void {
    for (const segment of segments) {
      this.#segments.push(segment);
      this.#bytes += segment.length;
    }
    if (this.#isBusy) return;
    this.#isBusy = true;
    queueMicrotask(() => this.#writePiece());
  }

  /** Sends what was written, then ends this side of the connection. */
  end(): void {
    this.#isEnding = true;
    if (!this.#isBusy) this.#socket.end();
  }

  #writePiece(): void {
    const piece = this.#takePiece();
    this.#socket.write(piece, (error) => {
      if (error != null) return;
      this.#isBusy = this.#bytes > 0;
      if (this.#isBusy) this.#writePiece();
      else if (this.#isEnding) this.#socket.end();
      this.#onWritten();
    });
  }

  #takePiece(): Uint8Array {
    const parts: Uint8Array[] = [];
    let missing = PIECE_BYTES_MAX;
    for (; missing > 0; this.#head += 1) {
      const next = this.#segments[this.#head];
      if (next === undefined) break;
      const part = next.subarray(0, missing);
      parts.push(part);
      missing -= part.length;
      if (part.length === next.length) continue;
      this.#segments[this.#head] = next.subarray(part.length);
      break;
    }
    this.#bytes -= PIECE_BYTES_MAX - missing;
    // Let go of what was written, in steps so that it costs a constant for each segment.
    if (this.#head * 2 >= this.#segments.length) {
      this.#segments = this.#segments.slice(this.#head);
      this.#head = 0;
    }
    const [only] = parts;
    return parts.length === 1 && only !== undefined ? only : Buffer.concat(parts);
  }
}
