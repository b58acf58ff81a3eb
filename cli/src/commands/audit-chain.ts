/**
 * Checks the chain of an audit log (protocol/src/audit.ts), line by line. After an error it resumes
 * at the next seal, so that all errors are found.
 */
import { createHash, type Hash } from "node:crypto";
import {
  type AuditPosition,
  auditPositionOf,
  auditSealOf,
  auditStart,
  auditTypeOf,
} from "@kvcluster/protocol";

export interface AuditChainOptions {
  /** Where the audit log should end, according to the node's `.head` file. Null if unknown. */
  readonly head: AuditPosition | null;
  /**
   * Whether the audit log's hash chain restarts whenever the node does, as in a log written to
   * standard output. Its first lines may then be missing, as log collectors delete old ones.
   */
  readonly restartsWithNode: boolean;
}

const TIME_FORM = /^\{"audit":"\w+","time":"([\d:.TZ-]{24})"/;
const SUPPRESSED_FORM = /,"suppressed":(\d+),"outcome":"[^"]*"\}$/;
const PART_FORM = /,"part":(\d+),"parts":\d+,"outcome":"[^"]*"\}$/;

function beginHash({ hash }: AuditPosition): Hash {
  return createHash("sha256").update(hash);
}

export class AuditChain {
  readonly problems: string[] = [];
  /** The number of recorded requests, including rejected ones. */
  entries = 0;
  /** The number of requests that the audit log only counted, without an entry for each. */
  suppressed = 0;
  /** The time of the oldest line, in RFC 3339; null if there is none. */
  beginsAt: string | null = null;
  /** Entries that the node dropped because its buffer was full. */
  lost = 0;
  /** The number of lines at the log's start and end that no checksum line (seal) protects. */
  unsealed = 0;
  /** The number of lines in older files that the node has already deleted. */
  deleted = 0;
  readonly #options: AuditChainOptions;
  #file = "";
  #lineOfFile = 0;
  /** The position of the log's last checksum line (seal), or null before the first line. */
  #sealed: AuditPosition | null = null;
  #hash: Hash = createHash("sha256");
  #unsealed = 0;
  #hasHead: boolean;

  constructor(options: AuditChainOptions) {
    this.#options = options;
    this.#hasHead = options.head === null;
  }

  get end(): AuditPosition {
    return this.#sealed ?? auditStart;
  }

  beginFile(name: string): void {
    this.#file = name;
    this.#lineOfFile = 0;
  }

  /**
   * Checks the next line.
   * @param line including its line break, if it has one
   */
  take(line: Buffer): void {
    this.#lineOfFile += 1;
    const text = line.toString("utf8").replace(/\n$/, "");
    const type = auditTypeOf(text);
    const seal = type === "seal" ? auditSealOf(text) : null;
    if (seal !== null) {
      this.#checkSeal(seal);
      return;
    }
    // Tracks the earliest time of any line, because a file's first line isn't always its oldest.
    const time = TIME_FORM.exec(text)?.[1];
    if (time !== undefined && (this.beginsAt === null || time < this.beginsAt))
      this.beginsAt = time;
    const position = auditPositionOf(text);
    if (type === "start" && position !== null) this.#checkStart(position);
    if (this.#sealed === null) {
      if (this.#options.restartsWithNode) {
        this.unsealed += 1;
        return;
      }
      this.#begin("the beginning is missing", auditStart);
    }
    if (type === "cut" && position !== null) {
      const missing = position.lines - this.end.lines;
      this.#report(`${missing} lines before it were gone when the node started`);
    }
    if (type === "request") {
      if ((PART_FORM.exec(text)?.[1] ?? "1") === "1") this.entries += 1;
      this.suppressed += Number(SUPPRESSED_FORM.exec(text)?.[1] ?? 0);
    }
    if (type === "lost") this.lost += Number(/"entries":(\d+)/.exec(text)?.[1] ?? 0);
    this.#hash.update(line);
    this.#unsealed += 1;
  }

  /** Completes the check. Call it after the last line. */
  finish(): void {
    const { head } = this.#options;
    if (this.#hasHead || head === null) {
      // Accept final lines that no checksum line covers yet, as the node may still be writing.
      this.unsealed += this.#unsealed;
      return;
    }
    if (this.#unsealed > 0) {
      const why = "the log was cut off there, or its node was killed and hasn't started again";
      this.#report(`the last ${this.#unsealed} lines have no seal: ${why}`);
    }
    this.#report(`the end is missing: the log had ${head.lines} lines, and has ${this.end.lines}`);
  }

  #checkSeal(seal: AuditPosition): void {
    if (this.#sealed === null && this.#options.restartsWithNode) {
      this.deleted = Math.max(0, seal.lines - this.unsealed);
      this.#goOn(seal);
      return;
    }
    const { lines } = this.end;
    const [found, sealed] = [this.#unsealed, seal.lines - lines];
    if (found !== sealed) {
      const what = found < sealed ? "missing" : "too many";
      this.#report(`${Math.abs(sealed - found)} lines are ${what} before this seal`);
    } else if (this.#hash.digest("hex") !== seal.hash) {
      this.#report(`the ${found} lines before this seal were changed, or moved`);
    }
    const { head } = this.#options;
    if (head?.lines === seal.lines) {
      this.#hasHead = true;
      if (head.hash !== seal.hash) this.#report("the log was rewritten up to here");
    }
    this.#goOn(seal);
  }

  #checkStart(start: AuditPosition): void {
    const isAnew = this.#options.restartsWithNode && start.lines === 0;
    if (this.#sealed !== null && !isAnew) {
      const { lines, hash } = this.#sealed;
      if (start.lines === lines && start.hash === hash) return;
      this.#report(`the log goes on after line ${start.lines}, but ended with line ${lines}`);
    }
    if (isAnew && this.#unsealed > 0) {
      this.#report(`the ${this.#unsealed} lines before it have no seal`);
    }
    if (this.#sealed === null) this.deleted = start.lines;
    this.#goOn(start);
  }

  #begin(problem: string, position: AuditPosition): void {
    this.#report(problem);
    this.#goOn(position);
  }

  #goOn(position: AuditPosition): void {
    this.#sealed = position;
    this.#hash = beginHash(position);
    this.#unsealed = 0;
  }

  #report(what: string): void {
    this.problems.push(`${this.#file}:${this.#lineOfFile}: ${what}`);
  }
}
