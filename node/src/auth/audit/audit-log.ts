/**
 * The audit log of a node. It decides where an entry goes, and keeps clients from crowding each
 * other out. Changes, reads and rejections each have their own memory and their own disk space, so
 * only changes can displace changes.
 */
import { type AuditExtra, auditLine } from "@kvcluster/protocol";
import type { Deadline } from "../../service/index.ts";
import {
  type Actor,
  ApiError,
  type Audit,
  type AuditEntry,
  type AuditReservation,
  type AuditStats,
  type KeyRange,
  type LazyAuditEntry,
} from "../../service/index.ts";
import { type AuditOutput, ChainWriter, type ChainWriterOptions } from "./chain-writer.ts";
import { type ClientName, clientNameOf, completeLines } from "./entry-lines.ts";
import { LimitedEntries } from "./limited-entries.ts";
import { QueueShares } from "./queue-shares.ts";

export interface AuditLogOptions extends Pick<ChainWriterOptions, "output" | "node" | "log"> {
  /** Overflow outputs for read and rejection entries that don't fit in the main audit file. */
  readonly overflows: ReadonlyMap<AuditExtra, AuditOutput>;
  readonly readRanges: readonly KeyRange[];
  readonly whenFull: "block" | "drop";
  /** Returns the current time in milliseconds since 1970. */
  readonly nowMs: () => number;
}

/** The size of a line without its client and its keys, roughly. */
const LINE_BYTES = 200;
/** Bytes of queued rejections above which further ones are only counted. */
const LIMITED_BYTES_MAX = 2 ** 20;
/** How often a change that waits for room in the queue checks for it. */
export const ROOM_CHECK_MS = 50;
/** How long a change waits for room in the queue. */
export const ROOM_WAIT_MS_MAX = 2000;
/** Maximum number of clients that are named in the audit line that reports dropped entries. */
const LOST_CLIENTS_MAX = 16;

/** A queue of audit entries that must be recorded in full: either changes or reads. */
interface Queue {
  readonly extra: AuditExtra | null;
  readonly shares: QueueShares;
  /** Entries that were dropped, and that no line reports yet. */
  lost: number;
  readonly lostByClient: Map<ClientName, number>;
}

function createQueue(extra: AuditExtra | null): Queue {
  return { extra, shares: new QueueShares(), lost: 0, lostByClient: new Map() };
}

function sizeOf(lines: readonly string[]): number {
  return lines.reduce((sum, line) => sum + Buffer.byteLength(line), 0);
}

function blocked(problem: string): ApiError {
  const remedy = "free up disk space, or set audit.whenFull to drop";
  return new ApiError("OVERLOADED", `the audit log is blocked: ${problem}; ${remedy}`);
}

function shareUsedUp(): ApiError {
  const why = "this client's requests arrive faster than the audit log can record them";
  return new ApiError("OVERLOADED", `${why}; send fewer at a time`);
}

export class AuditLog implements Audit {
  readonly readRanges: readonly KeyRange[];
  readonly #options: AuditLogOptions;
  readonly #blocks: boolean;
  readonly #main: ChainWriter;
  readonly #overflows = new Map<AuditExtra, ChainWriter>();
  readonly #changes = createQueue(null);
  readonly #reads = createQueue("reads");
  readonly #rejections: LimitedEntries;
  readonly #notes: LimitedEntries;
  #limitedBytes = 0;
  #entries = 0;
  #lost = 0;
  #roomCheck: Promise<void> | null = null;
  #time = "";
  #timeMs = 0;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.readRanges = options.readRanges;
    this.#blocks = options.whenFull === "block";
    const shared = { ...options, now: () => this.#now(), onWritten: () => this.#reportLosses() };
    this.#main = new ChainWriter(shared);
    for (const [extra, output] of options.overflows) {
      this.#overflows.set(extra, new ChainWriter({ ...shared, output }));
    }
    const ports = {
      nowMs: options.nowMs,
      hasRoom: () => this.#limitedBytes < LIMITED_BYTES_MAX,
      write: (line: string) => this.#addLimited(line),
    };
    this.#rejections = new LimitedEntries(ports);
    this.#notes = new LimitedEntries(ports);
  }

  stats(): AuditStats {
    const writers = [this.#main, ...this.#overflows.values()];
    const isFailing = writers.some(({ problem }) => problem !== null);
    return { entries: this.#entries, lost: this.#lost, isFailing, sealed: this.#main.sealed };
  }

  admit(): void {
    if (this.#blocks && this.#main.problem !== null) throw blocked(this.#main.problem);
  }

  reserve(
    actor: Actor,
    chars: number,
    deadline: Deadline | null,
  ): AuditReservation | Promise<AuditReservation> {
    const { issuer = "", subject = "", namespace = "" } = actor.identity ?? {};
    const bytes = LINE_BYTES + issuer.length + subject.length + namespace.length + chars;
    return this.#tryReserve(actor, bytes) ?? this.#reserveLater(actor, bytes, deadline);
  }

  record(actor: Actor, entry: AuditEntry): void {
    // In "block" mode, queue the entry even if the queue is full: its request was already admitted.
    this.#addComplete(this.#changes, actor, { entry, mustFit: !this.#blocks });
  }

  recordRead(actor: Actor, entry: AuditEntry): void {
    this.admit();
    const problem = this.#overflows.get("reads")?.problem ?? null;
    if (this.#blocks && problem !== null) throw blocked(problem);
    this.#addComplete(this.#reads, actor, { entry, mustFit: true });
  }

  reject(actor: Actor, entry: LazyAuditEntry): void {
    this.#rejections.add(actor, entry);
  }

  note(actor: Actor, entry: LazyAuditEntry): void {
    this.#notes.add(actor, entry);
  }

  /** Writes the pending counts and queued entries if possible, and closes the outputs. */
  async close(): Promise<void> {
    this.#rejections.flush();
    this.#notes.flush();
    this.#reportLosses();
    await Promise.all([this.#main, ...this.#overflows.values()].map((writer) => writer.close()));
  }

  /** Reserves queue space for a change's entry. Returns null if the change has to wait. */
  #tryReserve(actor: Actor, bytes: number): AuditReservation | null {
    this.admit();
    const { shares } = this.#changes;
    const client = clientNameOf(actor);
    if (!shares.fits(client, bytes)) {
      return this.#main.problem === null ? null : this.#withoutRoom(actor);
    }
    return {
      record: (entry) => this.#addComplete(this.#changes, actor, { entry, mustFit: false }),
      release: shares.take(client, bytes),
    };
  }

  async #reserveLater(
    actor: Actor,
    bytes: number,
    deadline: Deadline | null,
  ): Promise<AuditReservation> {
    const waitMs = deadline === null ? ROOM_WAIT_MS_MAX : deadline.leftMs / 2;
    const endsAtMs = performance.now() + Math.min(waitMs, ROOM_WAIT_MS_MAX);
    while (performance.now() + ROOM_CHECK_MS <= endsAtMs && !deadline?.isCanceled) {
      this.#roomCheck ??= new Promise((resolve) => {
        setTimeout(() => {
          this.#roomCheck = null;
          resolve();
        }, ROOM_CHECK_MS);
      });
      await this.#roomCheck;
      const reservation = this.#tryReserve(actor, bytes);
      if (reservation !== null) return reservation;
    }
    if (this.#blocks) throw shareUsedUp();
    return this.#withoutRoom(actor);
  }

  #withoutRoom(actor: Actor): AuditReservation {
    return { record: (entry) => this.record(actor, entry), release: () => undefined };
  }

  /**
   * Queues an entry.
   * @throws ApiError OVERLOADED in `block` mode, if it must fit and doesn't
   */
  #addComplete(
    queue: Queue,
    actor: Actor,
    { entry, mustFit }: { readonly entry: AuditEntry; readonly mustFit: boolean },
  ): void {
    const client = clientNameOf(actor);
    const lines = completeLines(this.#now(), actor, entry);
    const bytes = sizeOf(lines);
    if (!mustFit || queue.shares.fits(client, bytes)) {
      this.#entries += 1;
      this.#add(lines, queue.extra, { bytes, release: queue.shares.take(client, bytes) });
      return;
    }
    if (this.#blocks) throw shareUsedUp();
    this.#lost += 1;
    queue.lost += 1;
    const { lostByClient } = queue;
    if (!lostByClient.has(client) && lostByClient.size >= LOST_CLIENTS_MAX) return;
    lostByClient.set(client, (lostByClient.get(client) ?? 0) + 1);
  }

  #addLimited(line: string): void {
    const bytes = Buffer.byteLength(line);
    this.#entries += 1;
    this.#limitedBytes += bytes;
    const release = (): void => {
      this.#limitedBytes -= bytes;
    };
    this.#add([line], "rejections", { bytes, release });
  }

  /** Queues an audit line that reports how many entries were dropped, and whose they were. */
  #reportLosses(): void {
    for (const queue of [this.#changes, this.#reads]) {
      if (queue.lost === 0) continue;
      const clients = Array.from(queue.lostByClient, ([client, entries]) => ({
        ...JSON.parse(client),
        entries,
      }));
      const line = auditLine("lost", { time: this.#now(), entries: queue.lost, clients });
      queue.lost = 0;
      queue.lostByClient.clear();
      this.#add([line], queue.extra, { bytes: Buffer.byteLength(line), release: null });
    }
  }

  #add(
    lines: readonly string[],
    extra: AuditExtra | null,
    { bytes, release }: { readonly bytes: number; readonly release: (() => void) | null },
  ): void {
    const overflows = extra !== null && !this.#main.hasRoom(extra, bytes);
    const overflow = overflows ? this.#overflows.get(extra) : undefined;
    for (const [at, text] of lines.entries()) {
      (overflow ?? this.#main).add({
        text,
        bytes: lines.length === 1 ? bytes : Buffer.byteLength(text),
        extra: overflow === undefined ? extra : null,
        release: at === lines.length - 1 ? release : null,
      });
    }
  }

  /** Returns the current time as text, which is formatted only once per millisecond. */
  #now(): string {
    const nowMs = this.#options.nowMs();
    if (nowMs !== this.#timeMs) {
      this.#timeMs = nowMs;
      this.#time = new Date(nowMs).toISOString();
    }
    return this.#time;
  }
}
