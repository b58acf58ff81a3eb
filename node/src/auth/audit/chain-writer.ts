/**
 * Writes lines to one output of the audit log. They gather in memory for a moment and are written
 * in batches, so requests don't wait for them. Each batch ends with a seal, which has the hash of
 * everything before it: changing or removing a line breaks the chain (protocol/src/audit.ts).
 */
import { createHash } from "node:crypto";
import { type AuditExtra, type AuditPosition, auditLine } from "@kvcluster/protocol";
import type { AuditStats } from "../../service/index.ts";

/** The size of the audit lines about reads and rejections. They don't trigger file rotation. */
export type ExtraBytes = Record<AuditExtra, number>;

export function noExtraBytes(): ExtraBytes {
  return { reads: 0, rejections: 0 };
}

/** The destination of audit lines, such as a file or stdout. */
export interface AuditOutput {
  /** Where the audit log's hash chain ends, and any lines that a crash left unhashed after it. */
  readonly end: { readonly sealed: AuditPosition; readonly unsealed: Uint8Array };
  /** If the audit log was truncated, the position that it had reached before; otherwise null. */
  readonly missing: AuditPosition | null;
  /** Whether the audit file must be rotated. Lines about reads and rejections don't count. */
  readonly isFull: boolean;
  /** Returns the bytes that the current file has left for lines about reads, or rejections. */
  roomFor(extra: AuditExtra): number;
  beginAnother(): Promise<void>;
  /** Writes a batch, either completely or not at all. */
  write(batch: Uint8Array, extraBytes: ExtraBytes): Promise<void>;
  /** Makes everything up to `position` durable. */
  sync(position: AuditPosition): Promise<void>;
  close(): Promise<void>;
}

export interface ChainWriterOptions {
  readonly output: AuditOutput;
  readonly node: string;
  /** Returns the current time in RFC 3339 format. */
  readonly now: () => string;
  readonly log: { error(fields: object, message: string): void };
  /** Called after each batch of audit lines has been written. */
  readonly onWritten: () => void;
}

export interface Line {
  readonly text: string;
  readonly bytes: number;
  /** The line's kind if it's a read or a rejection, which don't count toward file rotation. */
  readonly extra: AuditExtra | null;
  /** Called once the line has been written. */
  readonly release: (() => void) | null;
}

/** How long entries are collected into a batch. */
const BATCH_MS = 50;
/** Interval between syncs. A power cut loses at most the entries of this period. */
const SYNC_MS = 1000;
/** Delay before a failed write is retried. */
const RETRY_MS = 1000;
/** Maximum number of bytes that are hashed and written in one batch. */
const BATCH_BYTES = 2 ** 20;
/** The audit output counts as failing if one batch takes this long. Also the limit for closing. */
export const STALL_SECONDS = 5;

const nothing = new Uint8Array(0);
const LINE_BREAK = 0x0a;

function countLines(bytes: Uint8Array): number {
  return bytes.reduce((count, byte) => (byte === LINE_BREAK ? count + 1 : count), 0);
}

export class ChainWriter {
  readonly #options: ChainWriterOptions;
  readonly #waiting: Line[] = [];
  #waitingBytes = 0;
  readonly #waitingExtra = noExtraBytes();
  #sealed: AuditPosition;
  /** When this process wrote its last seal, or null if it hasn't written one. */
  #sealedAt: string | null = null;
  #syncedAt = 0;
  #synced: AuditPosition;
  #problem: string | null = null;
  #running: Promise<void> | null = null;
  #isClosing = false;
  #isClosed = false;
  /** Whether the current file already has the line that records this process's start. */
  #isStarted = false;
  #wake: () => void = () => undefined;

  constructor(options: ChainWriterOptions) {
    this.#options = options;
    const { end, missing } = options.output;
    this.#sealed = end.sealed;
    this.#synced = end.sealed;
    this.#running = this.#run();
    if (missing === null) return;
    options.log.error({ missing, found: end.sealed }, "the end of the audit log is missing");
    const text = auditLine("cut", { time: options.now(), ...missing });
    this.add({ text, bytes: text.length, extra: null, release: null });
  }

  /** Why the output can't be written; null if it can. */
  get problem(): string | null {
    return this.#problem;
  }

  get sealed(): AuditStats["sealed"] {
    return this.#sealedAt === null ? null : { at: this.#sealedAt, ...this.#sealed };
  }

  /** Whether the current file has room for these bytes in addition to the queued ones. */
  hasRoom(extra: AuditExtra, bytes: number): boolean {
    return this.#waitingExtra[extra] + bytes <= this.#options.output.roomFor(extra);
  }

  add(line: Line): void {
    if (this.#isClosed) return;
    this.#waiting.push(line);
    this.#waitingBytes += line.bytes;
    if (line.extra !== null) this.#waitingExtra[line.extra] += line.bytes;
    this.#running ??= this.#run();
  }

  /** Writes the queued lines if that's possible in time, and closes the output. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#wake();
    const late = Promise.withResolvers<void>();
    const timer = setTimeout(late.resolve, STALL_SECONDS * 1000);
    await Promise.race([this.#running, late.promise]);
    clearTimeout(timer);
    this.#isClosed = true;
    const lost = this.#waiting.length;
    if (lost > 0) this.#options.log.error({ lost }, "the end of the audit log couldn't be written");
    // Closing a file waits for its pending write.
    if (this.#running === null) await this.#options.output.close();
  }

  async #run(): Promise<void> {
    do {
      await this.#pause();
      const watching = this.#watchForStall();
      try {
        if (this.#waiting.length > 0 || !this.#isStarted) await this.#writeBatch();
        await this.#syncWhenDue();
        this.#problem = null;
      } catch (error) {
        this.#fail(error);
        if (this.#isClosing) break;
      } finally {
        clearInterval(watching);
      }
    } while (this.#waiting.length > 0 || !this.#isStarted || this.#synced !== this.#sealed);
    this.#running = null;
  }

  /** Detects a stalled output by counting ticks, so that a process pause isn't mistaken for one. */
  #watchForStall(): NodeJS.Timeout {
    let seconds = 0;
    return setInterval(() => {
      seconds += 1;
      if (seconds === STALL_SECONDS) this.#fail(new Error(`a write takes over ${seconds} s`));
    }, 1000).unref();
  }

  async #writeBatch(): Promise<void> {
    const { output, now, node } = this.#options;
    if (output.isFull) {
      this.#isStarted = false;
      await output.beginAnother();
    }
    const lines = this.#nextLines();
    const texts = lines.map(({ text }) => text);
    if (!this.#isStarted) texts.unshift(auditLine("start", { time: now(), node, ...this.#sealed }));
    const added = Buffer.from(texts.join(""));
    const sealed = this.#positionAfter(added, texts.length);
    const seal = Buffer.from(auditLine("seal", sealed));
    const extraBytes = noExtraBytes();
    for (const { extra, bytes } of lines) if (extra !== null) extraBytes[extra] += bytes;
    // If a batch starts with a read or a rejected request, don't count its closing hash line toward
    // file rotation either. Otherwise a trickle of rejected requests could force a rotation.
    const cause = lines[0]?.extra ?? null;
    if (cause !== null) extraBytes[cause] += seal.length;
    await output.write(Buffer.concat([added, seal]), extraBytes);
    this.#isStarted = true;
    this.#sealed = sealed;
    this.#sealedAt = now();
    for (const { bytes, extra, release } of this.#waiting.splice(0, lines.length)) {
      this.#waitingBytes -= bytes;
      if (extra !== null) this.#waitingExtra[extra] -= bytes;
      release?.();
    }
    this.#options.onWritten();
  }

  #nextLines(): readonly Line[] {
    let count = 0;
    for (let bytes = 0; count < this.#waiting.length && bytes < BATCH_BYTES; count += 1) {
      bytes += this.#waiting[count]?.bytes ?? 0;
    }
    return this.#waiting.slice(0, count);
  }

  #positionAfter(added: Uint8Array, count: number): AuditPosition {
    const { lines, hash: previous } = this.#sealed;
    // The first batch's hash also covers any lines that the previous process left unhashed.
    const { sealed: first, unsealed } = this.#options.output.end;
    const before = first === this.#sealed ? unsealed : nothing;
    return {
      lines: lines + countLines(before) + count,
      hash: createHash("sha256").update(previous).update(before).update(added).digest("hex"),
    };
  }

  async #syncWhenDue(): Promise<void> {
    const nowMs = performance.now();
    const isLast = this.#isClosing && this.#waiting.length === 0;
    if (nowMs - this.#syncedAt < SYNC_MS && !isLast) return;
    const sealed = this.#sealed;
    await this.#options.output.sync(sealed);
    this.#syncedAt = nowMs;
    this.#synced = sealed;
  }

  #fail(error: unknown): void {
    const problem = error instanceof Error ? error.message : String(error);
    if (problem !== this.#problem) {
      this.#options.log.error({ err: error }, "the audit log can't be written");
    }
    this.#problem = problem;
  }

  /** Waits for more audit entries before the next write, but not if a full batch is queued. */
  async #pause(): Promise<void> {
    if (this.#isClosing) return;
    const batchMs = this.#waitingBytes < BATCH_BYTES ? BATCH_MS : 0;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, this.#problem === null ? batchMs : RETRY_MS);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
