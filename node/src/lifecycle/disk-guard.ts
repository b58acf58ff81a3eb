/**
 * Keeps a node from filling its own disk. With less free than the reserve, writes that store data
 * are rejected with a clear error, while reads and deletes continue. Deletes need a little disk
 * too: they are rejected when only a quarter of the reserve is left, which remains for compaction
 * and for merging files. So an operator can make room before a failed write ends the process.
 */
import { statfs } from "node:fs/promises";
import { allPuts, type Command, type CommandResult } from "../kv/index.ts";
import type { LogIndex } from "../raft/index.ts";
import {
  type AdminRequest,
  type LeaseQuery,
  ReplicaError,
  type ReplicaService,
  type ReplicaStatus,
  type Runtime,
  type StateReader,
  type StorageStats,
} from "../replica/index.ts";
import { allowanceOf } from "./disk-allowances.ts";

/** Clients can write a good part of the reserve within a second. */
const CHECK_MS = 250;
const GIBIBYTE = 1024 ** 3;
/** The part of the reserve that deletes leave. */
const DELETE_DIVISOR = 4;
/** The part of the reserve that entries of other nodes leave. */
const ENTRIES_DIVISOR = 2;
/** With less free than so many reserves, what each writer may store is limited. */
const RATIONED_RESERVES = 2;

/** The reserve: as configured, but also a twentieth of the volume up to 1 GiB. 0 stays 0. */
export function reserveBytes(freeBytesMin: number, sizeBytes: number): number {
  return freeBytesMin === 0
    ? 0
    : Math.max(freeBytesMin, Math.min(GIBIBYTE, Math.floor(sizeBytes / 20)));
}

/** The last part of the reserve, which remains when nothing else may be written. */
export function lastReserveBytes(freeBytesMin: number, sizeBytes: number): number {
  return reserveBytes(freeBytesMin, sizeBytes) / DELETE_DIVISOR;
}

/** Free bytes that a command needs, given the reserve. */
export function freeBytesFor(command: Command, reserve: number): number {
  switch (command.type) {
    case "put":
    case "grantLease":
      return reserve;
    case "batch":
      return command.operations.some(({ type }) => type === "put")
        ? reserve
        : reserve / DELETE_DIVISOR;
    case "transaction":
      return allPuts(command).length > 0 ? reserve : reserve / DELETE_DIVISOR;
    case "idempotent":
      return freeBytesFor(command.command, reserve);
    case "delete":
    case "deleteRange":
    case "revokeLease":
      return reserve / DELETE_DIVISOR;
    default:
      return 0;
  }
}

export interface DiskGuardOptions {
  readonly path: string;
  /** 0: no reserve. */
  readonly freeBytesMin: number;
  readonly runtime: Pick<Runtime, "every">;
  /** Told when the reserve is reached and when there is room again. */
  readonly onChange: (isLow: boolean, freeBytes: number) => void;
  /** The file system did not respond. */
  readonly onError: (error: unknown) => void;
}

/** The file system of the data directory, as last looked at. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

export class DiskGuard {
  readonly #options: DiskGuardOptions;
  readonly #stop: () => void;
  #isLow = false;
  #space: DiskSpace | null = null;

  constructor(options: DiskGuardOptions) {
    this.#options = options;
    this.#stop = this.#start();
  }

  /** Why `command` may not be proposed now; null when it may. */
  rejection(command: Command): ReplicaError | null {
    if (!this.#isLow || this.#space === null) return null;
    const { path, freeBytesMin } = this.#options;
    const { freeBytes, sizeBytes } = this.#space;
    const wantedBytes = freeBytesFor(command, reserveBytes(freeBytesMin, sizeBytes));
    if (freeBytes >= wantedBytes) return null;
    return new ReplicaError(
      "OVERLOADED",
      `disk almost full: ${path} has ${freeBytes} bytes free, ${wantedBytes} are kept in ` +
        "reserve; free space, grow the volume, or delete keys and compact",
    );
  }

  /** Less is free than the reserve. */
  get isLow(): boolean {
    return this.#isLow;
  }

  /** Entries of a leader with a larger disk may use half of the reserve. */
  takesEntries(): boolean {
    return this.#keeps(ENTRIES_DIVISOR);
  }

  /** Leases that expire delete keys, although no client asks for it. */
  takesExpiry(): boolean {
    return this.#keeps(DELETE_DIVISOR);
  }

  /** What one writer may still store, in bytes a period, as the disk fills up; null: no limit. */
  allowanceBytes(): number | null {
    if (this.#space === null) return null;
    const { freeBytes, sizeBytes } = this.#space;
    const reserve = reserveBytes(this.#options.freeBytesMin, sizeBytes);
    return freeBytes < RATIONED_RESERVES * reserve ? allowanceOf(reserve) : null;
  }

  /** null until the file system has responded for the first time. */
  space(): DiskSpace | null {
    return this.#space;
  }

  close(): void {
    this.#stop();
  }

  /** So large a part of the reserve is still free. */
  #keeps(divisor: number): boolean {
    if (!this.#isLow || this.#space === null) return true;
    const { freeBytes, sizeBytes } = this.#space;
    return freeBytes >= reserveBytes(this.#options.freeBytesMin, sizeBytes) / divisor;
  }

  #start(): () => void {
    const check = (): void => {
      this.#check().catch(this.#options.onError);
    };
    check();
    return this.#options.runtime.every(CHECK_MS, check);
  }

  async #check(): Promise<void> {
    const { bavail, blocks, bsize } = await statfs(this.#options.path);
    const freeBytes = bavail * bsize;
    this.#space = { freeBytes, sizeBytes: blocks * bsize };
    const isLow = freeBytes < reserveBytes(this.#options.freeBytesMin, blocks * bsize);
    if (isLow !== this.#isLow) this.#options.onChange(isLow, freeBytes);
    this.#isLow = isLow;
  }
}

/** A replica whose proposals pass the guard first. */
export class GuardedReplica implements ReplicaService {
  readonly reader: StateReader;
  readonly #replica: ReplicaService;
  readonly #guard: Pick<DiskGuard, "rejection">;

  constructor(replica: ReplicaService, guard: Pick<DiskGuard, "rejection">) {
    this.reader = replica.reader;
    this.#replica = replica;
    this.#guard = guard;
  }

  propose(command: Command, deadlineMs: number): Promise<CommandResult> {
    const rejection = this.#guard.rejection(command);
    return rejection === null
      ? this.#replica.propose(command, deadlineMs)
      : Promise.reject(rejection);
  }
  readBarrier(deadlineMs: number): Promise<LogIndex> {
    return this.#replica.readBarrier(deadlineMs);
  }
  lease(ask: LeaseQuery, deadlineMs: number): Promise<number> {
    return this.#replica.lease(ask, deadlineMs);
  }
  stalenessMs(): number | null {
    return this.#replica.stalenessMs();
  }
  admin(request: AdminRequest, deadlineMs: number): Promise<LogIndex> {
    return this.#replica.admin(request, deadlineMs);
  }
  status(): ReplicaStatus {
    return this.#replica.status();
  }
  storageStats(): StorageStats {
    return this.#replica.storageStats();
  }
}
