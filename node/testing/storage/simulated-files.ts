/**
 * An in-memory file system with fault injection. A crash loses some or all of what wasn't synced,
 * including names. Writes and syncs fail on demand, and bits flip. A seed reproduces a run.
 */

import { ioError } from "../../src/mvcc/errors.ts";
import type { DurableFile, Files, OpenFile } from "../../src/storage/files.ts";
import { SECTOR_BYTES, SimulatedInode } from "./simulated-file.ts";

/** Thrown by the operation at which the power fails. The disk is unusable until `crash()`. */
export class SimulatedCrash extends Error {
  override readonly name = "SimulatedCrash";
}

type SimulatedNode = SimulatedInode | SimulatedDirectory;
type NameOperation = (names: Map<string, SimulatedNode>) => void;

class SimulatedDirectory {
  readonly type = "directory";
  names: Map<string, SimulatedNode> = new Map();
  #durable: Map<string, SimulatedNode> = new Map();
  #pending: NameOperation[] = [];

  change(operation: NameOperation): void {
    operation(this.names);
    this.#pending.push(operation);
  }

  sync(): void {
    for (const operation of this.#pending) operation(this.#durable);
    this.#pending = [];
  }

  crash(random: () => number): void {
    for (const operation of this.#pending) if (random() < 0.5) operation(this.#durable);
    this.#pending = [];
    this.names = new Map(this.#durable);
    for (const node of this.names.values()) node.crash(random);
  }
}

export type FaultyOperation = "write" | "sync";

function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: simulated`), { code });
}

/** Returns the error that a call throws, or undefined if it succeeds. */
function errorOf(call: () => void): unknown {
  try {
    call();
    return undefined;
  } catch (error) {
    return error;
  }
}

export class SimulatedFiles implements Files {
  readonly #root = new SimulatedDirectory();
  readonly #random: () => number;
  readonly #failures: { operation: FaultyOperation; code: string }[] = [];
  #nodeProcess = 0;
  #operations = 0;
  #crashAt = Number.POSITIVE_INFINITY;
  #capacityBytes = Number.POSITIVE_INFINITY;
  #writtenBytes = 0;
  #misdirectBy = 0;
  #deferSync: (perform: () => void, bytes: number) => void = (perform) => perform();

  /**
   * Creates an empty file system.
   * @param random a seeded generator of numbers in [0, 1)
   */
  constructor(random: () => number) {
    this.#random = random;
  }

  /** The number of disk changes so far: writes, syncs, creations, renames and removals. */
  get operations(): number {
    return this.#operations;
  }

  /** Schedules a power cut just before or just after the `count`-th disk change from now. */
  crashAfter(count: number): void {
    this.#crashAt = this.#operations + count;
  }

  /** Discards what wasn't durable, and closes every file that was open before the crash. */
  crash(): void {
    this.#nodeProcess += 1;
    this.#crashAt = Number.POSITIVE_INFINITY;
    this.#failures.length = 0;
    this.#root.crash(this.#random);
  }

  /** The next write or sync fails with this system error, for example ENOSPC or EIO. */
  failNext(operation: FaultyOperation, code: string): void {
    this.#failures.push({ operation, code });
  }

  /** Makes writes fail with ENOSPC, partly done, once `bytes` more bytes have been written. */
  limitCapacity(bytes: number): void {
    this.#writtenBytes = 0;
    this.#capacityBytes = bytes;
  }

  /** Shifts the next write by `byBytes`, like a disk that seeks to the wrong position. */
  misdirectNextWrite(byBytes: number): void {
    this.#misdirectBy = byBytes;
  }

  /** Delays the sync of each durable write: `defer` receives it, and runs it later or never. */
  deferSyncs(defer: (perform: () => void, bytes: number) => void): void {
    this.#deferSync = defer;
  }

  flipBit(path: string, offset: number, bit: number): void {
    this.#file(path).flipBit(offset, bit);
  }

  /** Durably copies the contents of a directory, synced or not, to the same path in `target`. */
  copyTo(target: Files, directory: string): void {
    for (const [name, node] of this.#directory(directory).names) {
      const path = `${directory}/${name}`;
      if (node.type === "directory") {
        target.makeDirectory(path);
        this.copyTo(target, path);
        continue;
      }
      const bytes = new Uint8Array(node.size);
      node.read(bytes, 0);
      const file = target.create(path);
      file.write([bytes], 0);
      file.sync();
      file.close();
    }
    target.syncDirectory(directory);
  }

  create(path: string): OpenFile {
    const { directory, name } = this.#parent(path);
    if (directory.names.has(name)) throw ioError(`create ${path}`, systemError("EEXIST"));
    const inode = new SimulatedInode();
    this.#change(() => directory.change((names) => names.set(name, inode)));
    return this.#handle(path, inode);
  }

  open(path: string): OpenFile {
    return this.#handle(path, this.#file(path));
  }

  /** Each write reaches the page cache at once, and the disk when its deferred sync runs. */
  openDurable(path: string): DurableFile {
    const file = this.open(path);
    return {
      write: (chunks, offset, done) => {
        const error = errorOf(() => file.write(chunks, offset));
        if (error instanceof SimulatedCrash) done(error);
        else this.#deferSync(() => done(error ?? errorOf(file.sync)), chunks[0]?.length ?? 0);
      },
      close: () => undefined,
    };
  }

  exists(path: string): boolean {
    return this.#find(path) !== undefined;
  }

  list(directory: string): readonly string[] {
    return [...this.#directory(directory).names.keys()].sort();
  }

  makeDirectory(path: string): void {
    const { directory, name } = this.#parent(path);
    if (directory.names.has(name)) return;
    const made = new SimulatedDirectory();
    this.#change(() => directory.change((names) => names.set(name, made)));
  }

  rename(from: string, to: string): void {
    const source = this.#parent(from);
    const target = this.#parent(to);
    const node = source.directory.names.get(source.name);
    if (node === undefined) throw ioError(`rename ${from}`, systemError("ENOENT"));
    if (source.directory !== target.directory)
      throw ioError(`rename ${from}`, systemError("EXDEV"));
    this.#change(() =>
      target.directory.change((names) => {
        names.delete(source.name);
        names.set(target.name, node);
      }),
    );
  }

  unlink(path: string): void {
    this.#file(path);
    this.#remove(path);
  }

  removeTree(directory: string): void {
    if (this.exists(directory)) this.#remove(directory);
  }

  syncDirectory(directory: string): void {
    const found = this.#directory(directory);
    this.#change(() => {
      this.#fail("sync", `fsync directory ${directory}`);
      found.sync();
    });
  }

  #handle(path: string, inode: SimulatedInode): OpenFile {
    const nodeProcess = this.#nodeProcess;
    let isOpen = true;
    const alive = (): SimulatedInode => {
      if (!isOpen || nodeProcess !== this.#nodeProcess)
        throw ioError(`use ${path}`, systemError("EBADF"));
      return inode;
    };
    const sync = (): void => {
      const target = alive();
      this.#change(() => {
        const failure = errorOf(() => this.#fail("sync", `fdatasync ${path}`));
        if (failure === undefined) target.sync();
        else {
          target.failSync();
          throw failure;
        }
      });
    };
    return {
      path,
      size: () => alive().size,
      read: (into, offset) => alive().read(into, offset),
      write: (chunks, offset) => {
        const target = alive();
        this.#change(() => this.#write(path, target, { chunks, offset }));
      },
      truncate: (size) => {
        const target = alive();
        this.#change(() => target.truncate(size));
      },
      sync,
      close: () => {
        isOpen = false;
      },
    };
  }

  #write(
    path: string,
    inode: SimulatedInode,
    write: { readonly chunks: readonly Uint8Array[]; readonly offset: number },
  ): void {
    this.#fail("write", `write at ${write.offset} of ${path}`);
    const bytes = Buffer.concat(write.chunks);
    const at = write.offset + this.#misdirectBy;
    this.#misdirectBy = 0;
    const limit = at + Math.max(0, this.#capacityBytes - this.#writtenBytes);
    this.#writtenBytes += bytes.length;
    // File systems allocate space in blocks, so a short write ends at a sector boundary.
    const fits = at + bytes.length <= limit;
    const end = fits ? at + bytes.length : limit - (limit % SECTOR_BYTES);
    inode.write(at, bytes.subarray(0, Math.max(0, end - at)));
    if (!fits) throw ioError(`write at ${at} of ${path}`, systemError("ENOSPC"));
  }

  #change(perform: () => void): void {
    this.#operations += 1;
    const isBefore = this.#operations < this.#crashAt;
    if (isBefore || (this.#operations === this.#crashAt && this.#random() < 0.5)) perform();
    if (isBefore) return;
    throw new SimulatedCrash(`the power failed at operation ${this.#operations}`);
  }

  #fail(operation: FaultyOperation, attempted: string): void {
    const next = this.#failures.findIndex((failure) => failure.operation === operation);
    if (next === -1) return;
    const [failure] = this.#failures.splice(next, 1);
    if (failure !== undefined) throw ioError(attempted, systemError(failure.code));
  }

  #remove(path: string): void {
    const { directory, name } = this.#parent(path);
    this.#change(() => directory.change((names) => names.delete(name)));
  }

  #parent(path: string): { directory: SimulatedDirectory; name: string } {
    const cut = path.lastIndexOf("/");
    return {
      directory: this.#directory(path.slice(0, Math.max(0, cut))),
      name: path.slice(cut + 1),
    };
  }

  #directory(path: string): SimulatedDirectory {
    const node = this.#find(path);
    if (node?.type !== "directory") throw ioError(`open directory ${path}`, systemError("ENOENT"));
    return node;
  }

  #file(path: string): SimulatedInode {
    const node = this.#find(path);
    if (node?.type !== "file") throw ioError(`open ${path}`, systemError("ENOENT"));
    return node;
  }

  #find(path: string): SimulatedNode | undefined {
    let node: SimulatedNode | undefined = this.#root;
    for (const name of path.split("/")) {
      if (name === "") continue;
      if (node?.type !== "directory") return undefined;
      node = node.names.get(name);
    }
    return node;
  }
}
