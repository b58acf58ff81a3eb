/**
 * The format of the audit log: a JSON object on each line, whose first field says what it is. A
 * node writes it, and `kv audit verify` checks it.
 *
 *   start    a new process or file continues after the given seal
 *   request  a request that was executed or rejected, a part of one, or a count of several
 *   lost     the number of entries that were dropped
 *   cut      lines up to the given position were missing when the node started
 *   seal     ends a batch: the number of all lines so far without seals, and their hash
 *
 * The hash is SHA-256 of the previous seal's hash, as it is written, and of all bytes since then.
 */

/** The name of a rotated file of the log `name`. The first one is `name.000001`. */
export function auditFullName(name: string, number: number): string {
  return `${name}.${String(number).padStart(6, "0")}`;
}

/**
 * The kinds of audit entries that aren't changes. Each has a limited share of a log file, and
 * continues in an overflow log. `rejections` include logins and writes that changed nothing.
 */
export const auditExtras = ["reads", "rejections"] as const;
export type AuditExtra = (typeof auditExtras)[number];

/** Returns the name of the separate audit log for entries that exceed their share of `name`. */
export function auditOverflowName(name: string, extra: AuditExtra): string {
  return `${name}.more-${extra}`;
}

const FULL_FORM = /^\.\d{6,15}$/;

/** Parses the sequence number from the name of a rotated audit log file. */
export function auditFullNumber(name: string, file: string): number {
  return Number(file.slice(name.length + 1));
}

/** The rotated files of the log `name` among `files`, oldest first. */
export function auditFullNames(name: string, files: readonly string[]): readonly string[] {
  return files
    .filter((file) => file.startsWith(name) && FULL_FORM.test(file.slice(name.length)))
    .sort((one, other) => auditFullNumber(name, one) - auditFullNumber(name, other));
}

/** A position in the audit log: the number of lines so far, and the hash that covers them. */
export interface AuditPosition {
  readonly lines: number;
  /** The hash of the seal, in hexadecimal. Empty at the start of the log. */
  readonly hash: string;
}

/** The line count and hash of an empty audit log. */
export const auditStart: AuditPosition = { lines: 0, hash: "" };

/** The type of an audit log line, which is its first field. The file header lists the types. */
export type AuditLineType = "start" | "request" | "lost" | "cut" | "seal";

const TYPE_FORM = /^\{"audit":"(start|request|lost|cut|seal)"/;
const POSITION_FORM = /"lines":(\d{1,15}),"hash":"([0-9a-f]{64}|)"\}$/;

/** Formats a line, including its line break. `fields` must not be empty. */
export function auditLine(type: AuditLineType, fields: object): string {
  return `{"audit":"${type}",${JSON.stringify(fields).slice(1)}\n`;
}

/** The type of a line; null if it isn't an audit log line. */
export function auditTypeOf(line: string): AuditLineType | null {
  switch (TYPE_FORM.exec(line)?.[1]) {
    case "start":
      return "start";
    case "request":
      return "request";
    case "lost":
      return "lost";
    case "cut":
      return "cut";
    case "seal":
      return "seal";
    default:
      return null;
  }
}

/** The position at the end of a start, cut or seal line; null if it has none. */
export function auditPositionOf(line: string): AuditPosition | null {
  const [, lines, hash] = POSITION_FORM.exec(line) ?? [];
  return lines === undefined || hash === undefined ? null : { lines: Number(lines), hash };
}

/**
 * Returns the log position in a "seal" line of the audit log, or null for other lines. Seals aren't
 * hashed, so only an exact match counts: with more fields, one could pass for an entry.
 * @param line without its line break
 */
export function auditSealOf(line: string): AuditPosition | null {
  const position = auditPositionOf(line);
  return position !== null && `${line}\n` === auditLine("seal", position) ? position : null;
}
