/**
 * Monitors the free disk space and keeps a node from filling its disk. Below the reserve, writes
 * that store data are rejected with a clear error, while reads and deletes continue. Deletes need a
 * little disk too: they are rejected when only a quarter of the reserve is left, which remains for
 * compaction and for merging files. So an operator can free space before a failed write ends the
 * process.
 */
import { statfs } from "node:fs/promises";
import type { Config } from "../config/index.ts";
import { allPuts, type Command, decodeCommand } from "../kv/index.ts";
import type { Member, NodeId } from "../raft/index.ts";
import {
  type PeerMessage,
  ReplicaError,
  type Runtime,
  type Transport,
  type TransportHandlers,
} from "../replica/index.ts";
import { allowanceOf } from "./disk-allowances.ts";

/** How often free space is checked. Clients can fill much of the reserve within a second. */
const CHECK_MS = 200;
/** Without writes, only another program can change the free space, so most checks are skipped. */
const IDLE_CHECK_MS = 2000;
const GIBIBYTE = 1024 ** 3;
/** Deletes are rejected once less than this fraction (1/4) of the disk reserve is free. */
const DELETE_DIVISOR = 4;
/** Replicated entries are rejected once less than this fraction (1/2) of the reserve is free. */
const ENTRIES_DIVISOR = 2;
/** Per-client write limits apply once free disk space is below this many times the reserve. */
const ALLOWANCE_RESERVES = 2;

/** Returns the disk space to keep free: the setting or, if more, 5% of the disk up to 1 GiB. */
export function reserveBytes(freeBytesMin: number, sizeBytes: number): number {
  return freeBytesMin === 0
    ? 0
    : Math.max(freeBytesMin, Math.min(GIBIBYTE, Math.floor(sizeBytes / 20)));
}

/** Returns the bytes of disk space that must always stay free, even for deletes. */
export function lastReserveBytes(freeBytesMin: number, sizeBytes: number): number {
  return reserveBytes(freeBytesMin, sizeBytes) / DELETE_DIVISOR;
}

/** Returns how many bytes must be free to accept a command, given the disk reserve. */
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
    case "import":
      return command.step.type === "finish" ? 0 : reserve;
    case "shard":
      if (command.step.type === "copy") return reserve;
      if ("part" in command.step) {
        const hasPut = command.step.part.writes.some(({ write }) => write.type === "put");
        return hasPut ? reserve : reserve / DELETE_DIVISOR;
      }
      // A decision needs no free space, because nothing after it could be applied without it.
      return ["purge", "revoke"].includes(command.step.type) ? reserve / DELETE_DIVISOR : 0;
    case "idempotent":
    case "stamped":
      return freeBytesFor(command.command, reserve);
    case "delete":
    case "deleteRange":
    case "revokeLease":
      return reserve / DELETE_DIVISOR;
    default:
      return 0;
  }
}

/**
 * By default, the Raft log and the MVCC history may each use a tenth of the volume. The share is
 * small because RocksDB's files can take three times the size of the stored data.
 */
const VOLUME_DIVISOR = 10;
/** Upper bound on the default log size. For a follower further behind, a snapshot is faster. */
const LOG_BYTES_MAX = 4 * 1024 ** 3;
const HISTORY_BYTES_MIN = 16 * 1024 ** 2;

export interface DiskShares {
  readonly logBytesMax: number;
  readonly historyBytesMax: number;
}

/**
 * Returns the size limits of the log and the history.
 * @param volumeBytes size of the file system with the data directory
 */
export function diskShares(
  { log, compaction }: Pick<Config, "log" | "compaction">,
  volumeBytes: number,
): DiskShares {
  const share = Math.floor(volumeBytes / VOLUME_DIVISOR);
  // Allow at least two log files, because the one that is being written can't be deleted.
  const logBytes = Math.max(2 * log.segmentBytes, Math.min(LOG_BYTES_MAX, share));
  const historyBytes = Math.max(HISTORY_BYTES_MIN, share);
  return {
    logBytesMax: log.bytesMax === 0 ? logBytes : log.bytesMax,
    historyBytesMax: compaction.historyBytesMax === 0 ? historyBytes : compaction.historyBytesMax,
  };
}

/**
 * Returns the write buffer size that fits a disk reserve. A flush writes the whole buffer before it
 * frees anything, so the buffer must fit into the part of the reserve that deletes can't use.
 * @param reserveBytes 0 if there is no reserve
 */
export function writeBufferWithin(wantedBytes: number, reserveBytes: number): number {
  return reserveBytes === 0 ? wantedBytes : Math.min(wantedBytes, reserveBytes / 4);
}

export interface DiskMonitorOptions {
  readonly path: string;
  /** The disk space to keep free, or 0 for no reserve. */
  readonly freeBytesMin: number;
  readonly runtime: Pick<Runtime, "every">;
  /** Called when the free space falls below the reserve, and when it recovers. */
  readonly onChange: (isLow: boolean, freeBytes: number) => void;
  /** Called when the free space can't be read. */
  readonly onError: (error: unknown) => void;
}

/** The file system of the data directory, at the last check. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #stop: () => void;
  #isLow = false;
  /** The time until the next check. A write makes it due. */
  #checkInMs = 0;
  #space: DiskSpace | null = null;

  constructor(options: DiskMonitorOptions) {
    this.#options = options;
    this.#stop = this.#start();
  }

  /** Returns an OVERLOADED error if too little space is free for `command`, otherwise null. */
  rejection(command: Command): ReplicaError | null {
    this.#checkInMs = 0;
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

  /** Whether the free disk space is below the reserve. */
  get isLow(): boolean {
    return this.#isLow;
  }

  /** Whether to accept a leader's entries. They may use up to half of the disk reserve. */
  takesEntries(): boolean {
    this.#checkInMs = 0;
    return this.#keeps(ENTRIES_DIVISOR);
  }

  /** Whether leases may expire. That deletes their keys, which needs space. */
  takesExpiry(): boolean {
    return this.#keeps(DELETE_DIVISOR);
  }

  /** Returns the bytes that one client may store per period, or null while there's no limit. */
  allowanceBytes(): number | null {
    if (this.#space === null) return null;
    const { freeBytes, sizeBytes } = this.#space;
    const reserve = reserveBytes(this.#options.freeBytesMin, sizeBytes);
    return freeBytes < ALLOWANCE_RESERVES * reserve ? allowanceOf(reserve) : null;
  }

  /** Returns how many more bytes fit on the disk before per-client write limits begin. */
  spareBytes(): number {
    if (this.#space === null) return Number.MAX_SAFE_INTEGER;
    const { freeBytes, sizeBytes } = this.#space;
    return freeBytes - ALLOWANCE_RESERVES * reserveBytes(this.#options.freeBytesMin, sizeBytes);
  }

  /** Returns the free and total disk space, or null before the first successful check. */
  space(): DiskSpace | null {
    return this.#space;
  }

  close(): void {
    this.#stop();
  }

  /** Whether the free disk space is at least the disk reserve divided by `divisor`. */
  #keeps(divisor: number): boolean {
    if (!this.#isLow || this.#space === null) return true;
    const { freeBytes, sizeBytes } = this.#space;
    return freeBytes >= reserveBytes(this.#options.freeBytesMin, sizeBytes) / divisor;
  }

  #start(): () => void {
    const check = (): void => {
      this.#checkInMs -= CHECK_MS;
      if (this.#checkInMs > 0 && !this.#isLow) return;
      this.#checkInMs = IDLE_CHECK_MS;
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

type Monitor = Pick<DiskMonitor, "rejection" | "takesEntries" | "isLow">;
type Forward = Extract<PeerMessage, { readonly type: "forward" }>;

/**
 * Keeps other nodes from filling this node's disk. A leader rejects forwarded puts as it rejects
 * those of its own clients. A follower with a smaller disk than the leader's drops entries once
 * half of the reserve is used, so it stays alive and falls behind. It catches up when space is free
 * again, or when a snapshot fits beside its state.
 */
export class GuardedTransport implements Transport {
  readonly #transport: Transport;
  readonly #monitor: Monitor;

  constructor(transport: Transport, monitor: Monitor) {
    this.#transport = transport;
    this.#monitor = monitor;
  }

  start(handlers: TransportHandlers): void {
    this.#transport.start({
      ...handlers,
      onMessage: (from, message) => {
        if (message.type === "forward") handlers.onMessage(from, this.#admitted(from, message));
        else if (!this.#isRejected(message)) handlers.onMessage(from, message);
      },
    });
  }

  setPeers(members: readonly Member[]): void {
    this.#transport.setPeers(members);
  }

  send(to: NodeId, message: PeerMessage): void {
    this.#transport.send(to, message);
  }

  reaches(peer: NodeId): boolean {
    return this.#transport.reaches(peer);
  }

  sendSnapshot(...parameters: Parameters<Transport["sendSnapshot"]>): void {
    this.#transport.sendSnapshot(...parameters);
  }

  /** Whether to drop a message for lack of space. The leader resends unacknowledged entries. */
  #isRejected(message: PeerMessage): boolean {
    if (message.type !== "raft" || message.message.type !== "appendEntries") return false;
    return message.message.entries.length > 0 && !this.#monitor.takesEntries();
  }

  /** Filters out forwarded proposals that the disk has no room for, and notifies their sender. */
  #admitted(from: NodeId, message: Forward): Forward {
    const { origin, term } = message;
    const rejected = message.proposals.filter(({ data }) => this.#needsSpace(data));
    if (rejected.length === 0) return message;
    const sequences = rejected.map(({ sequence }) => sequence);
    const reason = "overloaded";
    this.send(from, { type: "forwardRejected", origin, term, sequences, reason });
    return { ...message, proposals: message.proposals.filter((one) => !rejected.includes(one)) };
  }

  #needsSpace(data: Uint8Array): boolean {
    return this.#monitor.isLow && this.#monitor.rejection(decodeCommand(data).command) !== null;
  }
}
