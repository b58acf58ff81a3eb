/**
 * The messages between the main thread and the writer thread. They are plain values and packed
 * bytes, so that both a message port and a simulated thread can carry them. Responses come in the
 * order of the requests. Appends or applies that were queued together share one response.
 */

import { fromNumbers, toNumbers } from "../../kv/index.ts";
import type { ErrorMessage } from "../../mvcc/index.ts";
import type { HardState, LogIndex, SnapshotMetadata, Term } from "../../raft/index.ts";
import type {
  Applied,
  HashReport,
  ProposalResult,
  Recovered,
  SnapshotPurpose,
  StateSummary,
  StorageExcess,
} from "../../replica/index.ts";
import type { EntryBlock } from "../log/entry-block.ts";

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
  | { readonly type: "append"; readonly hardState: HardState | null; readonly block: EntryBlock }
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
  | { readonly type: "compactLog"; readonly index: LogIndex }
  | { readonly type: "openSnapshot"; readonly id: number; readonly purpose: SnapshotPurpose }
  | { readonly type: "nextChunk"; readonly id: number }
  | { readonly type: "closeSnapshot"; readonly id: number }
  | { readonly type: "beginInstall"; readonly metadata: SnapshotMetadata }
  | { readonly type: "writeChunk"; readonly chunk: Uint8Array }
  | { readonly type: "install" }
  | { readonly type: "abortInstall" }
  /** The main thread no longer reads from the state before the last install. */
  | { readonly type: "releaseReplaced" }
  | { readonly type: "close" };

/** Requests that each get their own response, in order. */
export type SingleRequest = Exclude<WriterRequest, { readonly type: "append" | "apply" }>;

/** How the main thread reaches the state that the other thread writes. */
export interface StateAccess {
  readonly path: string;
  /** For RocksEngine.attach; null when there is only one thread. */
  readonly handle: bigint | null;
}

export interface StorageGauges {
  readonly logBytes: number;
  readonly logShare?: number;
  readonly stateBytes: number;
  readonly excess: StorageExcess;
  /** See mvcc/read/prefix-usage.ts; null: nothing is counted. */
  readonly usage: Float64Array | null;
}

export type WriterResponse =
  | { readonly type: "opened"; readonly recovered: Recovered; readonly access: StateAccess }
  /** So many appends, the oldest first, are durable. */
  | {
      readonly type: "appended";
      readonly requests: number;
      readonly entries: number;
      readonly bytes: number;
      readonly ms: number;
    }
  /** So many applies, the oldest first, are done. */
  | {
      readonly type: "applied";
      readonly requests: number;
      readonly entries: number;
      readonly summary: StateSummary;
      /** See `packResults`. */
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
  /** null after the last chunk; "aborted" if the state was removed. */
  | { readonly type: "chunk"; readonly chunk: Uint8Array | null | "aborted" }
  | { readonly type: "written"; readonly ok: boolean }
  | {
      readonly type: "installed";
      readonly outcome: { readonly summary: StateSummary; readonly access: StateAccess } | null;
    }
  /** Any other request is done. */
  | { readonly type: "done" }
  | { readonly type: "gauges"; readonly gauges: StorageGauges }
  /** What recovery repaired, for the log. */
  | { readonly type: "notice"; readonly text: string }
  /** No later request is executed. */
  | { readonly type: "fatal"; readonly error: ErrorMessage };
