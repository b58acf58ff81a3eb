/**
 * Appends to the Raft log from the main thread. Each frame takes one asynchronous write, which
 * returns when the frame is durable. Appends that arrive meanwhile share the next frame (group
 * commit).
 *
 * The writer thread owns the segment files. It's only needed to start a segment, and learns of the
 * durable frames later, many at a time. So a hung RocksDB doesn't delay appends.
 */
import type { Entry, HardState, LogWrite } from "../../raft/index.ts";
import type { DurableFile, Files } from "../files.ts";
import { packedBytes } from "./entry-block.ts";
import { encodeFrame, fits, type LogTail, type NextFrame, type SegmentOptions } from "./tail.ts";

export interface AppenderOptions {
  readonly files: Pick<Files, "openDurable">;
  /** `groupBytesMax` limits the entries that share a frame. A larger append gets its own. */
  readonly limits: SegmentOptions & { readonly groupBytesMax: number };
  /** Asks the writer thread for a segment that has room for a frame. */
  requestTail(
    frame: { readonly firstIndex: number | null; readonly payloadBytes: number },
    done: (tail: LogTail) => void,
  ): void;
  /** Called when a frame has become durable, before the callbacks of its appends. */
  onDurable(frame: { readonly entries: number; readonly bytes: number; readonly ms: number }): void;
  /** Called after a failed write, which is never retried. No further append completes. */
  onError(error: unknown): void;
  monotonicMs(): number;
}

interface Append extends LogWrite {
  readonly payloadBytes: number;
  readonly done: () => void;
  /** Whether the log may be replaced after this append, so that the next needs a new tail. */
  releasesTail: boolean;
}

export class LogAppender {
  /** The number of appends that were requested, and the number that are durable. */
  submitted = 0;
  completed = 0;
  /** The size of the durable frames that `takeFrames` hasn't returned yet. */
  untakenBytes = 0;
  readonly #options: AppenderOptions;
  /** The appends that aren't durable yet, oldest first. */
  readonly #queue: Append[] = [];
  #segment: { readonly tail: LogTail; readonly file: DurableFile } | null = null;
  #untaken: Uint8Array[] = [];
  /** Whether a write or a request for the log's tail is in flight. */
  #isBusy = false;
  #isStopped = false;

  constructor(options: AppenderOptions) {
    this.#options = options;
  }

  /** Writes entries and the hard state. `done` is called when they're durable. */
  append({ hardState, entries }: LogWrite, done: () => void): void {
    const payloadBytes = packedBytes(entries);
    this.#queue.push({ hardState, entries, payloadBytes, done, releasesTail: false });
    this.submitted += 1;
    this.#next();
  }

  /** Reports whether every entry up to `index` that was appended is durable. */
  isDurable(index: number): boolean {
    return this.#queue.every(({ entries }) => (entries[0]?.index ?? Infinity) > index);
  }

  /** Returns the frames that became durable since the last call, in a buffer of their own. */
  takeFrames(): Uint8Array<ArrayBuffer> {
    const frames = new Uint8Array(Buffer.allocUnsafeSlow(this.untakenBytes).buffer);
    let at = 0;
    for (const frame of this.#untaken) {
      frames.set(frame, at);
      at += frame.length;
    }
    this.#untaken = [];
    this.untakenBytes = 0;
    return frames;
  }

  /** Closes the segment once the earlier appends are durable, so that the log can be replaced. */
  releaseTail(): void {
    const last = this.#queue.at(-1);
    if (last === undefined) this.#closeSegment();
    else last.releasesTail = true;
  }

  /** Stops writing. Appends that aren't durable yet never complete. */
  stop(): void {
    this.#isStopped = true;
    this.#closeSegment();
  }

  #next(): void {
    const [first] = this.#queue;
    if (this.#isBusy || this.#isStopped || first === undefined) return;
    const { limits } = this.#options;
    const group = groupOf(this.#queue, limits.groupBytesMax);
    const firstIndex = group.entries[0]?.index ?? null;
    const { payloadBytes } = group;
    const tail = this.#segment?.tail;
    const frame = tail && {
      hardState: group.hardState ?? tail.hardState,
      firstIndex: firstIndex ?? tail.lastIndex + 1,
      entries: group.entries,
      payloadBytes,
    };
    this.#isBusy = true;
    if (tail && frame && fits(tail, frame, limits)) this.#write(group.appends, frame);
    else this.#options.requestTail({ firstIndex, payloadBytes }, (next) => this.#open(next));
  }

  #open(tail: LogTail): void {
    this.#closeSegment();
    if (this.#isStopped) return;
    this.#segment = { tail, file: this.#options.files.openDurable(tail.path) };
    this.#isBusy = false;
    this.#next();
  }

  #write(appends: number, frame: NextFrame): void {
    if (this.#segment === null) throw new Error("a frame is written without a segment");
    const { tail, file } = this.#segment;
    const options = this.#options;
    const startedMs = options.monotonicMs();
    const { position, bytes, chunks } = encodeFrame(tail, frame, options.limits);
    file.write(chunks, position, (error) => {
      if (this.#isStopped) return;
      if (error !== undefined) {
        options.onError(error);
        return;
      }
      const durable = this.#queue.splice(0, appends);
      this.completed += appends;
      this.#untaken.push(bytes);
      this.untakenBytes += bytes.length;
      if (durable.at(-1)?.releasesTail) this.#closeSegment();
      const ms = options.monotonicMs() - startedMs;
      options.onDurable({ entries: frame.entries.length, bytes: frame.payloadBytes, ms });
      this.#isBusy = false;
      this.#next();
      for (const { done } of durable) done();
    });
  }

  #closeSegment(): void {
    this.#segment?.file.close();
    this.#segment = null;
  }
}

/** The first appends of the queue, which share a frame. */
interface Group {
  readonly appends: number;
  readonly entries: readonly Entry[];
  readonly hardState: HardState | null;
  readonly payloadBytes: number;
}

/** Groups appends up to a size limit, or up to one that replaces the entries of an earlier one. */
function groupOf(queue: readonly Append[], bytesMax: number): Group {
  let entries: readonly Entry[] = [];
  let hardState: HardState | null = null;
  let payloadBytes = 0;
  let appends = 0;
  for (const append of queue) {
    const [last, next] = [entries.at(-1), append.entries[0]];
    if (last !== undefined && next !== undefined) {
      if (next.index !== last.index + 1 || payloadBytes + append.payloadBytes > bytesMax) break;
    }
    entries = last === undefined ? append.entries : entries.concat(append.entries);
    hardState = append.hardState ?? hardState;
    payloadBytes += append.payloadBytes;
    appends += 1;
    if (append.releasesTail) break;
  }
  return { appends, entries, hardState, payloadBytes };
}
