/**
 * The messages between the main thread and the writer thread. They are plain values and packed
 * bytes, so that both a message port and a simulated thread can carry them. Responses come in the
 * order of the requests. Applies that were queued together share one response.
 */

import { fromNumbers, toNumbers } from "../../kv/index.ts";
import type { ErrorMessage, Load } from "../../mvcc/index.ts";
import type { LogIndex, SnapshotMetadata, Term } from "../../raft/index.ts";
import type {
  Applied,
  HashReport,
  LineageRecord,
  ProposalResult,
  Recovered,
  SnapshotPurpose,
  StateSummary,
  StorageExcess,
} from "../../replica/index.ts";
import type { EntryBlock } from "../log/entry-block.ts";
import type { LogTail } from "../log/tail.ts";

/**
 * Command results are packed into one array, five numbers each, because hundreds of small objects
 * are expensive to send to another thread. The format never leaves the process.
 */
const COLUMNS = 5;

export function packResults(proposalResults: readonly ProposalResult[]): readonly number[] {
  const packed: number[] = [];
  for (const { sequence, result } of proposalResults) {
    const [type, revision, first, second] = toNumbers(result);
    packed.push(sequence, type, revision, first, second);
  }
  return packed;
}

export function unpackResults(packed: readonly number[]): ProposalResult[] {
  const proposalResults: ProposalResult[] = [];
  for (let at = 0; at < packed.length; at += COLUMNS) {
    const column = (n: number): number => packed[at + n] ?? -1;
    const result = fromNumbers([column(1), column(2), column(3), column(4)]);
    proposalResults.push({ sequence: column(0), result });
  }
  return proposalResults;
}

export type WriterRequest =
  /** Reports frames that the main thread has made durable at the log's end. It has no response. */
  | { readonly type: "appended"; readonly frames: Uint8Array }
  /** Asks where a frame can be appended. `firstIndex` is null if the frame has no entries. */
  | { readonly type: "tail"; readonly firstIndex: number | null; readonly payloadBytes: number }
  | { readonly type: "apply"; readonly index: LogIndex }
  | {
      readonly type: "read";
      readonly from: LogIndex;
      readonly to: LogIndex;
      readonly bytesMax: number;
    }
  | { readonly type: "hashAt"; readonly index: LogIndex }
  | { readonly type: "countUsage"; readonly prefixes: readonly Uint8Array[] }
  | { readonly type: "retainHistory"; readonly revision: number }
  | { readonly type: "sizeFor"; readonly load: Load }
  | { readonly type: "saveLineage"; readonly record: LineageRecord }
  | { readonly type: "compactLog"; readonly index: LogIndex }
  | { readonly type: "openSnapshot"; readonly id: number; readonly purpose: SnapshotPurpose }
  | { readonly type: "nextChunk"; readonly id: number }
  | { readonly type: "closeSnapshot"; readonly id: number }
  | { readonly type: "beginInstall"; readonly metadata: SnapshotMetadata }
  | { readonly type: "writeChunk"; readonly chunk: Uint8Array }
  | { readonly type: "install" }
  | { readonly type: "abortInstall" }
  /** Reports that the main thread no longer reads the state that the last install replaced. */
  | { readonly type: "releaseReplaced" }
  | { readonly type: "close" };

/** The writer thread requests that are never batched: all except appends and applies. */
export type SingleRequest = Exclude<WriterRequest, { readonly type: "appended" | "apply" }>;

/** The information that the main thread needs to read the writer thread's state. */
export interface StateAccess {
  readonly path: string;
  /** The handle with which another thread opens the same RocksDB. Null with only one thread. */
  readonly handle: bigint | null;
}

export interface StorageGauges {
  readonly logBytes: number;
  readonly logShare?: number;
  readonly stateBytes: number;
  readonly excess: StorageExcess;
  /** The keys and bytes stored under each quota prefix, or null if no prefix is tracked. */
  readonly usage: Float64Array | null;
}

export type WriterResponse =
  /** A long apply is still at work. */
  | { readonly type: "progress" }
  | {
      readonly type: "opened";
      readonly recovered: Recovered;
      readonly access: StateAccess;
      /** The memory of the `IdempotencyFilter`. */
      readonly filter: SharedArrayBuffer;
    }
  | { readonly type: "tail"; readonly tail: LogTail }
  /** Reports how many of the oldest pending applies are now done. */
  | {
      readonly type: "applied";
      readonly requests: number;
      readonly entries: number;
      readonly summary: StateSummary;
      /** The commands' results, packed by `packResults`. */
      readonly proposalResults: readonly number[];
      readonly leases: Applied["leases"];
      readonly divergence: Applied["divergence"];
      readonly usage: StorageGauges["usage"];
      readonly ms: number;
    }
  | { readonly type: "entries"; readonly blocks: readonly EntryBlock[] }
  | { readonly type: "hash"; readonly report: HashReport | null }
  | { readonly type: "compacted"; readonly index: LogIndex; readonly term: Term }
  | {
      readonly type: "snapshot";
      readonly metadata: SnapshotMetadata;
      readonly revision: Recovered["summary"]["revision"];
    }
  /** A snapshot chunk, null after the last one, or "aborted" if the state was removed. */
  | { readonly type: "chunk"; readonly chunk: Uint8Array | null | "aborted" }
  | { readonly type: "written"; readonly ok: boolean }
  | {
      readonly type: "installed";
      readonly outcome: { readonly summary: StateSummary; readonly access: StateAccess } | null;
    }
  /** Reports that a request without a result is done. */
  | { readonly type: "done" }
  | { readonly type: "gauges"; readonly gauges: StorageGauges }
  /** A message about a repair that crash recovery made, to be logged. */
  | { readonly type: "notice"; readonly text: string }
  /** Reports a fatal error. No later request is executed. */
  | { readonly type: "fatal"; readonly error: ErrorMessage };
