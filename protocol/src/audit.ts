/**
 * The format of the audit log: a JSON object on each line, whose first field says what it is. A
 * node writes it, and `kv audit verify` checks it.
 *
 *   start    a node, or another file, goes on after the seal that it names
 *   request  what a client did, or was rejected
 *   lost     so many entries found no room
 *   cut      lines up to the position that it names were gone when the node started
 *   seal     ends a batch: the number of all lines so far without seals, and their hash
 *
 * The hash is SHA-256 of the previous seal's hash, as it is written, and of all bytes since then.
 */

/** What a full file of the log `name` is called: `name.000001` is the first one. */
export function auditFullName(name: string, number: number): string {
  return `${name}.${String(number).padStart(6, "0")}`;
}

const FULL_FORM = /^\.\d{6,15}$/;

/** The number of a full file of the log `name`. */
export function auditFullNumber(name: string, file: string): number {
  return Number(file.slice(name.length + 1));
}

/** Those of `files` that are full files of the log `name`, the oldest first. */
export function auditFullNames(name: string, files: readonly string[]): readonly string[] {
  return files
    .filter((file) => file.startsWith(name) && FULL_FORM.test(file.slice(name.length)))
    .sort((one, other) => auditFullNumber(name, one) - auditFullNumber(name, other));
}

/** Up to where a log is sealed. */
export interface AuditPosition {
  readonly lines: number;
  /** Hexadecimal; empty at the very beginning. */
  readonly hash: string;
}

export const auditStart: AuditPosition = { lines: 0, hash: "" };

export type AuditLineType = "start" | "request" | "lost" | "cut" | "seal";

const TYPE_FORM = /^\{"audit":"(start|request|lost|cut|seal)"/;
const POSITION_FORM = /"lines":(\d{1,15}),"hash":"([0-9a-f]{64}|)"\}$/;

/** With its line break. The fields must not be empty. */
export function auditLine(type: AuditLineType, fields: object): string {
  return `{"audit":"${type}",${JSON.stringify(fields).slice(1)}\n`;
}

/** null: the line is none of an audit log. */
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

/** The position at the end of a line of the types start, cut and seal; null: it has none. */
export function auditPositionOf(line: string): AuditPosition | null {
  const [, lines, hash] = POSITION_FORM.exec(line) ?? [];
  return lines === undefined || hash === undefined ? null : { lines: Number(lines), hash };
}

/**
 * The position of a seal; null: the line is none. No hash covers a seal, so it must be exactly what
 * a node writes: with more fields, it could pass for an entry.
 * @param line without its line break
 */
export function auditSealOf(line: string): AuditPosition | null {
  const position = auditPositionOf(line);
  return position !== null && `${line}\n` === auditLine("seal", position) ? position : null;
}
