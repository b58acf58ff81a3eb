/**
 * Writes the audit log to a file. A full file is renamed, and the oldest are deleted. A `.head`
 * file records the latest durable position, so that truncation is detected, and how much of the
 * current file is reads and rejections.
 */
import { constants } from "node:fs";
import { type FileHandle, open, readdir, rename, stat, statfs, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import {
  type AuditExtra,
  type AuditPosition,
  auditExtras,
  auditFullName,
  auditFullNames,
  auditFullNumber,
  auditLine,
  auditPositionOf,
  auditSealOf,
  auditStart,
} from "@kvcluster/protocol";
import { type AuditOutput, type ExtraBytes, noExtraBytes } from "./chain-writer.ts";

/** The error for a file that the audit log can't be written to. */
export class AuditFileError extends Error {
  override readonly name = "AuditFileError";
}

export interface AuditFileOptions {
  readonly path: string;
  /** The size at which a file is rotated, not counting reads and rejections. */
  readonly fileBytesMax: number;
  /** Maximum number of audit files, including the current one. */
  readonly filesMax: number;
  /** Free space, in bytes, that the log leaves to the store on a volume of this size. */
  readonly freeBytesMin: (volumeBytes: number) => number;
}

/** Returns the extra space that an audit file has for read entries, and again for rejections. */
export function extraBytesMax({ fileBytesMax }: AuditFileOptions): number {
  return Math.floor(fileBytesMax / 4);
}

const MODE = 0o600;
const logFlags = constants.O_RDWR | constants.O_CREAT | constants.O_APPEND;
const headFlags = constants.O_RDWR | constants.O_CREAT;
/** The fixed size of the `.head` record, so that one write replaces the previous record. */
const HEAD_BYTES = 256;
/** Size of the pieces in which a file's end is read to find its last seal (hash line). */
const PIECE_BYTES = 2 ** 20;

const LINE_BREAK = 0x0a;
const sealStart = Buffer.from('{"audit":"seal"');
const FIRST_START = '{"audit":"start"';

interface End {
  /** The position of the file's last seal (hash line), or null if it has none. */
  readonly sealed: AuditPosition | null;
  readonly unsealed: Uint8Array;
}

const noEnd: End = { sealed: null, unsealed: new Uint8Array(0) };

/** Returns the names of an audit log's rotated files, oldest first. */
async function findFullNames(path: string): Promise<readonly string[]> {
  return auditFullNames(basename(path), await readdir(dirname(path)));
}

/** Syncs a directory, so that a power cut can't undo a rename. */
async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Awaits a file operation. Returns null if the file no longer exists. */
async function unlessRemoved<T>(task: Promise<T>): Promise<T | null> {
  try {
    return await task;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}

/**
 * Terminates a last line that was cut off when the node was killed. If it's the file's first line,
 * which links to the previous file, it's removed instead.
 */
async function endLine(file: FileHandle, { unsealed }: End): Promise<void> {
  if (unsealed.length === 0 || unsealed.at(-1) === LINE_BREAK) return;
  const { size } = await file.stat();
  const isFirst = size === unsealed.length && !unsealed.includes(LINE_BREAK);
  if (isFirst) await file.truncate(0);
  else await file.appendFile("\n");
}

/**
 * Reads the end of an audit file.
 * @throws AuditFileError if it's another kind of file
 */
async function readEnd(file: FileHandle, path: string): Promise<End> {
  const { size } = await file.stat();
  if (size === 0) return noEnd;
  for (let bytes = PIECE_BYTES; ; bytes *= 2) {
    const from = Math.max(0, size - bytes);
    const piece = Buffer.alloc(size - from);
    await file.read(piece, 0, piece.length, from);
    const end = findSeal(piece);
    if (end !== null) return end;
    if (from > 0) continue;
    // A file without a hash line is valid only if the node was killed during its first lines.
    const start = piece.toString("latin1", 0, FIRST_START.length);
    if (FIRST_START.startsWith(start)) return { sealed: null, unsealed: piece };
    throw new AuditFileError(`${path} isn't an audit log: move it or choose another file`);
  }
}

/** Finds the last seal (hash line) in a piece of a file, and returns it with what follows. */
function findSeal(piece: Buffer): End | null {
  let at = piece.lastIndexOf(sealStart);
  while (at >= 0) {
    const end = piece.indexOf(LINE_BREAK, at);
    const sealed = end < 0 ? null : auditSealOf(piece.toString("utf8", at, end));
    if (sealed !== null) return { sealed, unsealed: piece.subarray(end + 1) };
    at = at === 0 ? -1 : piece.lastIndexOf(sealStart, at - 1);
  }
  return null;
}

/** Returns the position at which the last rotated file ends, or null if there is none. */
async function readEndOfFull(path: string): Promise<AuditPosition | null> {
  const last = (await findFullNames(path)).at(-1);
  if (last === undefined) return null;
  const file = await open(join(dirname(path), last), "r");
  try {
    return (await readEnd(file, last)).sealed;
  } finally {
    await file.close();
  }
}

interface Head {
  readonly known: AuditPosition | null;
  readonly extraBytes: ExtraBytes;
}

async function readHead(head: FileHandle): Promise<Head> {
  const { buffer, bytesRead } = await head.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
  const line = buffer.toString("utf8", 0, bytesRead).trimEnd();
  const extraBytes = noExtraBytes();
  for (const extra of auditExtras) {
    extraBytes[extra] = Number(new RegExp(`"${extra}":(\\d{1,15})`).exec(line)?.[1] ?? 0);
  }
  return { known: auditPositionOf(line), extraBytes };
}

interface Files {
  readonly log: FileHandle;
  readonly head: FileHandle;
}

export class AuditFile implements AuditOutput {
  readonly end: AuditOutput["end"];
  readonly missing: AuditPosition | null;
  readonly #options: AuditFileOptions;
  readonly #head: FileHandle;
  #log: FileHandle;
  #bytes: number;
  #extraBytes: ExtraBytes;
  /** Whether another process has removed or renamed the current file. */
  #isRemoved = false;

  private constructor(
    options: AuditFileOptions,
    { log, head }: Files,
    about: Pick<AuditOutput, "end" | "missing"> & Pick<Head, "extraBytes"> & { bytes: number },
  ) {
    this.#options = options;
    this.#log = log;
    this.#head = head;
    this.#bytes = about.bytes;
    this.#extraBytes = about.bytes === 0 ? noExtraBytes() : about.extraBytes;
    this.end = about.end;
    this.missing = about.missing;
  }

  /**
   * Opens or creates the audit file.
   * @throws AuditFileError
   */
  static async open(options: AuditFileOptions): Promise<AuditFile> {
    const { path } = options;
    const files: FileHandle[] = [];
    const openOne = async (...how: Parameters<typeof open>): Promise<FileHandle> => {
      const file = await open(...how);
      files.push(file);
      return file;
    };
    try {
      const log = await openOne(path, logFlags, MODE);
      await endLine(log, await readEnd(log, path));
      const found = await readEnd(log, path);
      const sealed = found.sealed ?? (await readEndOfFull(path)) ?? auditStart;
      const head = await openOne(`${path}.head`, headFlags, MODE);
      const { known, extraBytes } = await readHead(head);
      const isWhole = known === null || known.lines < sealed.lines || known.hash === sealed.hash;
      const { size: bytes } = await log.stat();
      await syncDirectory(dirname(path));
      const end = { sealed, unsealed: found.unsealed };
      const missing = isWhole ? null : known;
      return new AuditFile(options, { log, head }, { end, missing, bytes, extraBytes });
    } catch (cause) {
      for (const file of files) await file.close();
      if (cause instanceof AuditFileError) throw cause;
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new AuditFileError(`can't open the audit log ${path}: ${why}`, { cause });
    }
  }

  get isFull(): boolean {
    const { reads, rejections } = this.#extraBytes;
    return this.#isRemoved || this.#bytes - reads - rejections >= this.#options.fileBytesMax;
  }

  roomFor(extra: AuditExtra): number {
    return extraBytesMax(this.#options) - this.#extraBytes[extra];
  }

  async write(batch: Uint8Array, extraBytes: ExtraBytes): Promise<void> {
    await this.#checkFreeSpace();
    try {
      await this.#log.appendFile(batch);
    } catch (error) {
      // Undo the failed write, since a part of the batch may be in the file.
      await this.#log.truncate(this.#bytes);
      throw error;
    }
    this.#bytes += batch.length;
    for (const extra of auditExtras) this.#extraBytes[extra] += extraBytes[extra];
  }

  async sync(position: AuditPosition): Promise<void> {
    await this.#log.datasync();
    const [written, named] = [
      await this.#log.stat(),
      await unlessRemoved(stat(this.#options.path)),
    ];
    // If the file was removed, the log continues in a new one, and `kv audit verify` shows the gap.
    this.#isRemoved = written.ino !== named?.ino;
    const line = auditLine("seal", { ...this.#extraBytes, ...position })
      .trimEnd()
      .padEnd(HEAD_BYTES - 1);
    await this.#head.write(`${line}\n`, 0);
  }

  /** Rotates to a new file. If that fails, only the oldest files may have been deleted. */
  async beginAnother(): Promise<void> {
    const { path, filesMax } = this.#options;
    const directory = dirname(path);
    const full = await findFullNames(path);
    // Delete the oldest audit files, leaving room for the one being rotated and the new one.
    const old = full.slice(0, Math.max(0, full.length + 2 - filesMax));
    for (const name of old) await unlink(join(directory, name));
    await this.#log.datasync();
    const next = await open(`${path}.next`, logFlags | constants.O_TRUNC, MODE);
    const last = full.at(-1);
    const number = last === undefined ? 1 : auditFullNumber(basename(path), last) + 1;
    try {
      await unlessRemoved(rename(path, auditFullName(path, number)));
      await rename(`${path}.next`, path);
      await syncDirectory(directory);
    } catch (error) {
      await next.close();
      throw error;
    }
    await this.#log.close();
    this.#log = next;
    this.#bytes = 0;
    this.#extraBytes = noExtraBytes();
    this.#isRemoved = false;
  }

  /**
   * Checks the volume's free space. The store may share the volume and crashes if it can't write,
   * and even clients without write permission can fill the audit log.
   */
  async #checkFreeSpace(): Promise<void> {
    const { path, freeBytesMin } = this.#options;
    const { bavail, blocks, bsize } = await statfs(dirname(path));
    const keptBytes = freeBytesMin(blocks * bsize);
    if (bavail * bsize >= keptBytes) return;
    throw new Error(`${path} leaves the last ${keptBytes} bytes of its volume free`);
  }

  async close(): Promise<void> {
    await Promise.all([this.#log.close(), this.#head.close()]);
  }
}
