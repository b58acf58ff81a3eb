/**
 * An object store in a directory, which several processes may share. A system call on a hung mount
 * can't be cancelled, and keeps one of the four libuv threads that the Raft log also needs. So only
 * one runs at a time, even after its caller has timed out.
 */
import { randomUUID } from "node:crypto";
import fs from "node:fs/promises";
import { dirname, join } from "node:path";
import { ArchiveError, type Listing, type ObjectStore } from "../../archive/index.ts";
import { checkNameCount, checkObjectBytes, checkPath, isName, type StoreLimits } from "./limits.ts";
import { fieldOf } from "./store-error.ts";
import { withWatchdog } from "./watchdog.ts";

const TEMPORARY_PREFIX = ".partial-";
const TEMPORARY_AGE_MS_MAX = 3_600_000;
const PUT_ATTEMPTS = 8;
/** A listing lets other calls run after this many files. */
const STATS_PER_TURN = 64;

export class DirectoryStore implements ObjectStore {
  readonly #root: string;
  readonly #limits: StoreLimits;
  readonly #waiting = new Set<() => void>();
  #isBusy = false;
  /** Whether this process has written. Only then does it remove abandoned temporary files. */
  #isWriter = false;

  constructor(root: string, limits: StoreLimits) {
    this.#root = root;
    this.#limits = limits;
  }

  async put(path: string, bytes: Uint8Array): Promise<void> {
    checkObjectBytes(bytes.length, this.#limits);
    const file = join(this.#root, checkPath(path));
    this.#isWriter = true;
    await this.#exclusively(async () => {
      // Retry the write, because another process may remove the directory while it's empty.
      for (let attempt = 1; attempt < PUT_ATTEMPTS; attempt += 1) {
        if ((await unless(["ENOENT"], this.#write(file, bytes))) !== null) return;
      }
      await this.#write(file, bytes);
    });
  }

  async get(path: string): Promise<Uint8Array | null> {
    const file = join(this.#root, checkPath(path));
    return await this.#exclusively(async () => {
      const stats = await unless(["ENOENT"], fs.stat(file));
      if (stats === null || !stats.isFile()) return null;
      checkObjectBytes(stats.size, this.#limits);
      return await unless(["ENOENT"], fs.readFile(file));
    });
  }

  async list(directory: string): Promise<Listing> {
    const path = directory === "" ? this.#root : join(this.#root, checkPath(directory));
    const names = (await this.#exclusively(() => unless(["ENOENT"], fs.readdir(path)))) ?? [];
    checkNameCount(names.length, this.#limits);
    const objects: { name: string; bytes: number }[] = [];
    const directories: string[] = [];
    const add = async (name: string): Promise<void> => {
      const stats = await unless(["ENOENT"], fs.stat(join(path, name)));
      if (stats?.isDirectory()) directories.push(name);
      if (!stats?.isFile()) return;
      if (!name.startsWith(TEMPORARY_PREFIX)) objects.push({ name, bytes: stats.size });
      else if (this.#isWriter && Date.now() - stats.mtimeMs > TEMPORARY_AGE_MS_MAX) {
        await unless(["ENOENT", "EACCES", "EPERM", "EROFS"], fs.unlink(join(path, name)));
      }
    };
    for (let at = 0; at < names.length; at += STATS_PER_TURN) {
      await this.#exclusively(async () => {
        for (const name of names.slice(at, at + STATS_PER_TURN).filter(isName)) await add(name);
      });
    }
    return { objects, directories };
  }

  async delete(path: string): Promise<void> {
    const file = join(this.#root, checkPath(path));
    await this.#exclusively(async () => {
      await unless(["ENOENT"], fs.unlink(file));
      // Sync the delete, or a power cut could bring back a manifest whose parts are gone.
      await unless(["ENOENT"], syncDirectory(dirname(file)));
      const kept = ["ENOTEMPTY", "EEXIST", "ENOENT", "ENOTDIR", "EBUSY", "EACCES", "EPERM"];
      for (let at = dirname(file); at !== this.#root; at = dirname(at)) {
        if ((await unless(kept, fs.rmdir(at))) === null) return;
      }
    });
  }

  async #write(file: string, bytes: Uint8Array): Promise<void> {
    const directory = dirname(file);
    const created = await fs.mkdir(directory, { recursive: true });
    await this.#checkSpace(directory, bytes.length);
    const temporary = join(directory, TEMPORARY_PREFIX + randomUUID());
    try {
      await fs.writeFile(temporary, bytes, { flag: "wx", flush: true });
      await fs.rename(temporary, file);
    } catch (error) {
      await fs.rm(temporary, { force: true });
      throw error;
    }
    // Sync all directories up to the root, because a parent's creator may not have synced it.
    const topLength = Math.min(this.#root.length, dirname(created ?? file).length);
    for (let at = directory; ; at = dirname(at)) {
      await syncDirectory(at);
      if (at.length <= topLength) return;
    }
  }

  /** Rejects a write that would fill the file system, which may also hold the node's data. */
  async #checkSpace(directory: string, bytes: number): Promise<void> {
    const { bavail, blocks, bsize } = await fs.statfs(directory);
    const reserved = Math.min(this.#limits.reservedBytes, (blocks * bsize) / 10);
    // Some FUSE file systems report no size.
    if (blocks === 0 || bavail * bsize - bytes >= reserved) return;
    const mebibytes = Math.ceil(reserved / 2 ** 20);
    throw new ArchiveError("ENOSPC", `less than ${mebibytes} MiB would remain on the file system`);
  }

  #exclusively<T>(task: () => Promise<T>): Promise<T> {
    return withWatchdog(this.#limits, async ({ signal, expect }) => {
      // Allow extra time: a system call reports no progress, and an fsync can take seconds.
      expect("the file system", 2 * this.#limits.idleMsMax);
      if (this.#isBusy) {
        await new Promise<void>((resolve) => {
          this.#waiting.add(resolve);
          signal.addEventListener("abort", () => this.#waiting.delete(resolve));
        });
      }
      this.#isBusy = true;
      try {
        return await task();
      } finally {
        const [next] = this.#waiting;
        this.#isBusy = next !== undefined && this.#waiting.delete(next);
        next?.();
      }
    });
  }
}

/** Awaits a call, and returns null if it fails with one of the given error codes. */
async function unless<T>(codes: readonly string[], call: Promise<T>): Promise<T | null> {
  try {
    return await call;
  } catch (error) {
    if (codes.includes(fieldOf(error, "code"))) return null;
    throw error;
  }
}

async function syncDirectory(path: string): Promise<void> {
  const handle = await fs.open(path, "r");
  try {
    // Some network file systems can't sync a directory.
    await unless(["EINVAL", "ENOTSUP"], handle.sync());
  } finally {
    await handle.close();
  }
}
