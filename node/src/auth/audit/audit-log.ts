/**
 * The audit log of a node. Entries gather in memory for a moment and are written in batches, so
 * requests don't wait for them. Each batch ends with a seal, which has the hash of everything
 * before it: changing or removing a line breaks the chain (protocol/src/audit.ts).
 */
import { hash } from "node:crypto";
import { type AuditPosition, auditLine } from "@kvcluster/protocol";
import {
  type Actor,
  ApiError,
  type Audit,
  type AuditEntry,
  type AuditStats,
  type KeyRange,
  LineLimit,
} from "../../service/index.ts";

/** Where the lines go. */
export interface AuditOutput {
  /**
   * Where the log goes on. `unsealed` are lines behind it: a node was killed while it wrote them.
   */
  readonly end: { readonly sealed: AuditPosition; readonly unsealed: Uint8Array };
  /** What should be there and is gone; null: nothing. */
  readonly missing: AuditPosition | null;
  /** The next batch belongs into another file. */
  readonly isFull: boolean;
  beginAnother(): Promise<void>;
  /** Writes all of it or nothing. */
  write(batch: Uint8Array): Promise<void>;
  /** Makes everything up to `position` durable. */
  sync(position: AuditPosition): Promise<void>;
  close(): Promise<void>;
}

export interface AuditLogSetup {
  readonly output: AuditOutput;
  readonly node: string;
  readonly readRanges: readonly KeyRange[];
  readonly whenFull: "block" | "drop";
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
  readonly log: {
    info(fields: object, message: string): void;
    error(fields: object, message: string): void;
  };
}

/** How long entries are collected into a batch. */
const BATCH_MS = 50;
/** A power cut loses at most the entries of this period. */
const SYNC_MS = 1000;
/** Delay before a failed write is retried. */
const RETRY_MS = 1000;
/** Characters of entries that wait. An entry can have the names of all keys of a large batch. */
export const WAITING_CHARS_MAX: number = 16 * 2 ** 20;
/** Above this, new audited requests are rejected. Requests in flight need the rest. */
const BLOCKED_CHARS = WAITING_CHARS_MAX / 2;
/** What is hashed and written at a time. */
const BATCH_CHARS = 2 ** 20;
/**
 * Rejections of one client in a second, and of all unauthenticated clients together. They cost a
 * client nothing, so it could send more than a disk takes, and crowd out the entries of others.
 */
export const REJECTIONS_MAX = 100;
/** Number of clients with their own limit. Further ones share the unauthenticated limit. */
export const REJECTED_CLIENTS_MAX = 1000;

const nothing = new Uint8Array(0);
const LINE_BREAK = 0x0a;

function countLines(bytes: Uint8Array): number {
  return bytes.reduce((count, byte) => (byte === LINE_BREAK ? count + 1 : count), 0);
}

export class AuditLog implements Audit {
  readonly readRanges: readonly KeyRange[];
  readonly #setup: AuditLogSetup;
  readonly #anonymous = new LineLimit(REJECTIONS_MAX);
  readonly #rejected = new Map<string, LineLimit>();
  readonly #waiting: string[] = [];
  #waitingChars = 0;
  /** Not written, and not yet in the log as such. */
  #lost = 0;
  #lostSinceStart = 0;
  #entries = 0;
  #sealed: AuditPosition;
  /** When this process wrote its last seal; null: never. */
  #sealedAt: string | null = null;
  #syncedAt = 0;
  #synced: AuditPosition;
  #problem: string | null = null;
  #running: Promise<void> | null = null;
  #isClosing = false;
  /** The file that is written has the line of this start. */
  #isStarted = false;
  #wake: () => void = () => undefined;
  #time = "";
  #timeMs = 0;

  constructor(setup: AuditLogSetup) {
    this.#setup = setup;
    this.readRanges = setup.readRanges;
    const { end, missing } = setup.output;
    this.#sealed = end.sealed;
    this.#synced = end.sealed;
    if (missing !== null) {
      setup.log.error({ missing, found: end.sealed }, "the end of the audit log is missing");
      this.#addFirst(auditLine("cut", { time: this.#now(), ...missing }));
    }
    this.#running = this.#run();
  }

  stats(): AuditStats {
    return {
      entries: this.#entries,
      lost: this.#lostSinceStart,
      isFailing: this.#problem !== null,
      sealed: this.#sealedAt === null ? null : { at: this.#sealedAt, ...this.#sealed },
    };
  }

  admit(): void {
    if (this.#setup.whenFull === "drop") return;
    if (this.#problem === null && this.#waitingChars < BLOCKED_CHARS) return;
    const why = this.#problem ?? "entries arrive faster than they can be written";
    const remedy = "free up disk space, or set audit.whenFull to drop";
    throw new ApiError("OVERLOADED", `the audit log is blocked: ${why}; ${remedy}`);
  }

  record(actor: Actor, entry: AuditEntry): void {
    this.#record(actor, entry, 0);
  }

  reject(actor: Actor, entry: AuditEntry): void {
    const suppressed = this.#rejectionsOf(actor).admit(this.#setup.nowMs());
    if (suppressed !== null) this.#record(actor, entry, suppressed);
  }

  #rejectionsOf({ identity }: Actor): LineLimit {
    if (identity === null) return this.#anonymous;
    const name = JSON.stringify([identity.issuer, identity.subject]);
    const known = this.#rejected.get(name);
    if (known !== undefined) return known;
    if (this.#rejected.size >= REJECTED_CLIENTS_MAX) return this.#anonymous;
    const limit = new LineLimit(REJECTIONS_MAX);
    this.#rejected.set(name, limit);
    return limit;
  }

  #record(
    { identity, address }: Actor,
    { action, about, outcome }: AuditEntry,
    suppressed: number,
  ): void {
    const line = auditLine("request", {
      time: this.#now(),
      issuer: identity?.issuer,
      subject: identity?.subject,
      address,
      action,
      ...about,
      outcome,
      ...(suppressed === 0 ? {} : { suppressed }),
    });
    if (this.#waitingChars + line.length > WAITING_CHARS_MAX && this.#waiting.length > 0) {
      this.#lost += 1;
      this.#lostSinceStart += 1;
    } else {
      this.#entries += 1;
      this.#add(line);
    }
  }

  /** Writes what waits, if it can be written. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#wake();
    await this.#running;
    const lost = this.#lost + this.#waiting.length;
    if (lost > 0) this.#setup.log.error({ lost }, "the end of the audit log couldn't be written");
    await this.#setup.output.close();
  }

  #add(line: string): void {
    this.#waiting.push(line);
    this.#waitingChars += line.length;
    this.#running ??= this.#run();
  }

  #addFirst(line: string): void {
    this.#waiting.unshift(line);
    this.#waitingChars += line.length;
  }

  async #run(): Promise<void> {
    do {
      await this.#pause(this.#pauseMs());
      try {
        if (this.#waiting.length > 0 || !this.#isStarted) await this.#writeBatch();
        await this.#syncWhenDue();
        this.#problem = null;
      } catch (error) {
        this.#fail(error);
        if (this.#isClosing) break;
      }
    } while (this.#waiting.length > 0 || this.#synced !== this.#sealed);
    this.#running = null;
  }

  async #writeBatch(): Promise<void> {
    const { output } = this.#setup;
    if (output.isFull) {
      this.#isStarted = false;
      await output.beginAnother();
    }
    if (!this.#isStarted) this.#addFirst(this.#startLine());
    this.#isStarted = true;
    let count = 0;
    for (let chars = 0; count < this.#waiting.length && chars < BATCH_CHARS; count += 1) {
      chars += this.#waiting[count]?.length ?? 0;
    }
    const lines = this.#waiting.slice(0, count);
    const text = lines.join("");
    const { batch, sealed } = this.#seal(text, count);
    await output.write(batch);
    this.#sealed = sealed;
    this.#sealedAt = this.#now();
    this.#waiting.splice(0, count);
    this.#waitingChars -= text.length;
    if (this.#lost === 0) return;
    // The lost entries came after the queued ones.
    this.#add(auditLine("lost", { time: this.#now(), entries: this.#lost }));
    this.#lost = 0;
  }

  #seal(text: string, count: number): { readonly batch: Buffer; readonly sealed: AuditPosition } {
    const { lines, hash: previous } = this.#sealed;
    // Only the first batch can have some before it.
    const { sealed: first, unsealed } = this.#setup.output.end;
    const before = first === this.#sealed ? unsealed : nothing;
    const added = Buffer.from(text);
    const sealed = {
      lines: lines + countLines(before) + count,
      hash: hash("sha256", Buffer.concat([Buffer.from(previous), before, added])),
    };
    return { batch: Buffer.concat([added, Buffer.from(auditLine("seal", sealed))]), sealed };
  }

  async #syncWhenDue(): Promise<void> {
    const nowMs = performance.now();
    if (nowMs - this.#syncedAt < SYNC_MS && !this.#isClosing) return;
    const sealed = this.#sealed;
    await this.#setup.output.sync(sealed);
    this.#syncedAt = nowMs;
    this.#synced = sealed;
  }

  #fail(error: unknown): void {
    const problem = error instanceof Error ? error.message : String(error);
    if (problem !== this.#problem) {
      this.#setup.log.error({ err: error }, "the audit log can't be written");
    }
    this.#problem = problem;
  }

  /** Full batches follow each other at once, or entries would be lost while the disk is idle. */
  #pauseMs(): number {
    if (this.#problem !== null) return RETRY_MS;
    return this.#waitingChars < BATCH_CHARS ? BATCH_MS : 0;
  }

  /** Shorter when the log is closed meanwhile. */
  async #pause(milliseconds: number): Promise<void> {
    if (this.#isClosing) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, milliseconds);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  #startLine(): string {
    const { node } = this.#setup;
    return auditLine("start", { time: this.#now(), node, ...this.#sealed });
  }

  /** Formatted once a millisecond. */
  #now(): string {
    const nowMs = this.#setup.nowMs();
    if (nowMs !== this.#timeMs) {
      this.#timeMs = nowMs;
      this.#time = new Date(nowMs).toISOString();
    }
    return this.#time;
  }
}
