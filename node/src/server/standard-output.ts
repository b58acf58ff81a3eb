/**
 * The only writer of standard output, for the node's log and the audit log. It never blocks the
 * event loop, never fails, and keeps lines whole and in order. If nothing reads the output, it
 * holds a limited amount of log lines and drops the rest.
 *
 * pino's own destination sleeps or buffers when a pipe is full, and can't tell the audit log when a
 * batch is written. `process.stdout` blocks on files and terminals, and can't be flushed at exit.
 */
import { fstatSync, write, writeSync } from "node:fs";
import { codeOf } from "../service/index.ts";

/** Maximum bytes of queued log lines. The audit log has its own limit. */
export const LOG_BYTES_MAX: number = 4 * 2 ** 20;
/** Maximum delay before a failed write is retried. The delay doubles up to this value. */
const RETRY_MS_MAX = 100;
/** How long an exiting process waits for a full pipe. */
const EXIT_WAIT_MS = 500;

interface Chunk {
  /** The bytes of the chunk that remain to be written. */
  bytes: Uint8Array;
  readonly onWritten: () => void;
}

export class StandardOutput {
  /** Called with the number of dropped log lines, once the output accepts lines again. */
  onDropped: (lines: number) => void = () => undefined;
  readonly #descriptor: number;
  /** Whether the output is a pipe or a socket. Anything else is written in the thread pool. */
  readonly #isPipe: boolean;
  #waiting: Chunk[] = [];
  /** The output being written to stdout now, or null. Queued output is written after it. */
  #current: Chunk | null = null;
  #isRunning = false;
  #isInThreadPool = false;
  #logBytes = 0;
  #dropped = 0;

  /** Wraps a file descriptor, which must be non-blocking if it's a pipe or a socket. */
  constructor(descriptor: number) {
    this.#descriptor = descriptor;
    const stats = fstatSync(descriptor);
    this.#isPipe = stats.isFIFO() || stats.isSocket();
  }

  /** Opens the process's standard output, and flushes it when the process exits. */
  static open(): StandardOutput {
    // Creating `process.stdout` makes a pipe non-blocking.
    const output = new StandardOutput(process.stdout.fd);
    process.on("exit", () => output.flushSync());
    return output;
  }

  /** Queues or drops a line of the node's log. pino calls it. */
  write(line: string): void {
    if (this.#logBytes >= LOG_BYTES_MAX) {
      this.#dropped += 1;
      return;
    }
    const bytes = Buffer.from(line);
    this.#logBytes += bytes.length;
    const onWritten = (): void => {
      this.#logBytes -= bytes.length;
    };
    this.#add({ bytes, onWritten });
  }

  /** Queues lines that must not be dropped. Resolves once they're written, which may be never. */
  writeAll(bytes: Uint8Array): Promise<void> {
    return new Promise((onWritten) => this.#add({ bytes, onWritten }));
  }

  /** Writes the queued lines before the process exits, so that a crash's reason isn't lost. */
  flushSync(): void {
    const endsAtMs = performance.now() + EXIT_WAIT_MS;
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    const current = this.#isInThreadPool || this.#current === null ? [] : [this.#current];
    for (const chunk of [...current, ...this.#waiting.splice(0)]) {
      while (chunk.bytes.length > 0) {
        try {
          chunk.bytes = chunk.bytes.subarray(writeSync(this.#descriptor, chunk.bytes));
        } catch (error) {
          if (codeOf(error) !== "EAGAIN" || performance.now() >= endsAtMs) return;
          Atomics.wait(sleeper, 0, 0, 1);
        }
      }
    }
  }

  #add(chunk: Chunk): void {
    this.#waiting.push(chunk);
    if (this.#isRunning) return;
    this.#isRunning = true;
    queueMicrotask(() => void this.#run());
  }

  async #run(): Promise<void> {
    while (this.#waiting.length > 0) {
      const chunks = this.#waiting;
      this.#waiting = [];
      const onWritten = (): void => {
        for (const chunk of chunks) chunk.onWritten();
      };
      await this.#writeChunk({ bytes: Buffer.concat(chunks.map(({ bytes }) => bytes)), onWritten });
      const dropped = this.#dropped;
      if (dropped === 0 || this.#logBytes >= LOG_BYTES_MAX) continue;
      this.#dropped = 0;
      this.onDropped(dropped);
    }
    this.#isRunning = false;
  }

  /** Writes a chunk, retrying on any error: a full disk or a pipe without a reader can recover. */
  async #writeChunk(chunk: Chunk): Promise<void> {
    this.#current = chunk;
    for (let retryMs = 1; chunk.bytes.length > 0; ) {
      const written = this.#isPipe ? this.#writeToPipe(chunk) : await this.#writeToFile(chunk);
      chunk.bytes = chunk.bytes.subarray(written);
      if (written > 0) retryMs = 1;
      else {
        await new Promise((resolve) => setTimeout(resolve, retryMs).unref());
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
      }
    }
    this.#current = null;
    chunk.onWritten();
  }

  /** @returns the number of bytes written; 0 after an error, which can't be logged anywhere */
  #writeToPipe({ bytes }: Chunk): number {
    try {
      return writeSync(this.#descriptor, bytes);
    } catch {
      return 0;
    }
  }

  /**
   * Writes a chunk of output to a file.
   * @returns the bytes written, or 0 after an error
   */
  #writeToFile({ bytes }: Chunk): Promise<number> {
    this.#isInThreadPool = true;
    return new Promise((resolve) => {
      write(this.#descriptor, bytes, (error, written) => {
        this.#isInThreadPool = false;
        resolve(error === null ? written : 0);
      });
    });
  }
}
