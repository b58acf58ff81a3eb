/**
 * Slows the writes to a moving range if it's rewritten faster than it's copied. Each batch that the
 * target reads then admits half as many bytes as a batch can hold, so the backlog shrinks.
 */
import {
  type Command,
  commandBytes,
  type Interval,
  intervalsOf,
  locksOf,
  overlaps,
} from "../../kv/index.ts";
import { type Deadline, ReplicaError, type Runtime } from "../../replica/index.ts";
import { Signal } from "../tasks.ts";
import { BATCH } from "./read-batch.ts";

/** Writes are slowed after this many batches in a row have ended before the latest change. */
const BEHIND_BATCHES = 4;
/** Writes go at full speed again if the target reads no batch for this long. */
const IDLE_MS = 1000;
/** What each key counts besides its bytes, because a batch also holds a limited number of them. */
const KEY_BYTES = 1024;

export class WritePacer {
  readonly #runtime: Runtime;
  readonly #refilled = new Signal();
  #behind = 0;
  #paced: { readonly range: Interval; readonly sinceMs: number; bytes: number } | null = null;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
  }

  /**
   * Records a batch of a move.
   * @param isCurrent whether it has reached the latest change
   */
  onBatch(range: Interval, isCurrent: boolean): void {
    this.#behind = isCurrent ? 0 : this.#behind + 1;
    if (this.#paced === null && this.#behind < BEHIND_BATCHES) return;
    const bytes = Math.min(0, this.#paced?.bytes ?? 0) + BATCH.changedBytes / 2;
    this.#paced = { range, sinceMs: this.#runtime.monotonicMs(), bytes };
    this.#refilled.notify();
  }

  tick(): void {
    if (this.#paced === null) return;
    if (this.#runtime.monotonicMs() - this.#paced.sinceMs > IDLE_MS) this.#paced = null;
    this.#refilled.notify();
  }

  /** Whether `admit` might make a write wait. */
  get isActive(): boolean {
    return this.#paced !== null;
  }

  /**
   * Waits until a write may go on.
   * @throws ReplicaError OVERLOADED at the deadline
   */
  async admit(command: Command, deadline: Deadline): Promise<void> {
    const part = command.type === "shard" && "part" in command.step ? command.step.part : null;
    const intervals = part === null ? intervalsOf(command) : locksOf(part).written;
    for (let paced = this.#paced; paced !== null; paced = this.#paced) {
      const { range } = paced;
      if (!intervals.some((one) => overlaps(one, range))) return;
      if (paced.bytes > 0) {
        paced.bytes -= commandBytes(command) + KEY_BYTES * intervals.length;
        return;
      }
      if (deadline.hasPassed)
        throw new ReplicaError("OVERLOADED", "writes to a moving range are slowed; try again");
      await this.#refilled.wait();
    }
  }
}
