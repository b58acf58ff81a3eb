/**
 * Makes the connections of a server wait for the node's scheduler when they send many frames. A
 * minimal request has a dozen bytes, so one read from each of a few sockets could otherwise delay
 * heartbeats for seconds.
 */
import type { TaskQueue } from "../../../service/index.ts";
import { type Frame, frameTypes } from "./frames.ts";

/** Estimated time per frame, which saves reading the clock. A time slice fits 1,024 frames. */
export const FRAME_MS: number = 10 / 1024;
/** For CPU limits, decoding this many bytes of headers counts as processing one HTTP/2 frame. */
const HEADER_BYTES_PER_FRAME = 256;
/** The CPU cost of rejecting or evicting a call, as a number of HTTP/2 frames to process. */
const REJECTION_FRAMES = 7;
/** Maximum number of queued anonymous connections. Each holds up to three reads of 64 KiB. */
export const WAITING_ANONYMOUS_MAX = 256;

export class FrameQueue {
  readonly #tasks: TaskQueue;
  readonly #waiting = new Set<() => void>();
  readonly #anonymous = new Set<() => void>();

  constructor(tasks: TaskQueue) {
    this.#tasks = tasks;
  }

  get hasTime(): boolean {
    return this.#tasks.hasTime;
  }

  /** Counts a frame's estimated CPU time against the time slice. Returns its cost in frames. */
  countFrame({ type, payload }: Frame, isAuthenticated: boolean): number {
    const isHeaders = type === frameTypes.headers || type === frameTypes.continuation;
    const frames = isHeaders ? 1 + Math.floor(payload.length / HEADER_BYTES_PER_FRAME) : 1;
    const isRejectable = type === frameTypes.headers && !isAuthenticated;
    this.#tasks.charge((frames + (isRejectable ? REJECTION_FRAMES : 0)) * FRAME_MS);
    return frames;
  }

  /** Counts a DATA frame that was processed together with its HEADERS. */
  countData(): void {
    this.#tasks.charge(FRAME_MS);
  }

  /** Calls `resume` in a later time slice. Returns false if too many connections wait already. */
  wait(resume: () => void, isAuthenticated: boolean): boolean {
    if (!isAuthenticated && this.#anonymous.size >= WAITING_ANONYMOUS_MAX) return false;
    if (!isAuthenticated) this.#anonymous.add(resume);
    if (this.#waiting.has(resume)) return true;
    this.#waiting.add(resume);
    this.#tasks.defer(() => {
      this.#waiting.delete(resume);
      this.#anonymous.delete(resume);
      resume();
    });
    return true;
  }
}
