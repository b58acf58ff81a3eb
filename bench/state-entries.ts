/** Log entries for benchmarks of the replicated state: puts of 256 bytes, and a compaction. */
import { encodeCommand, type Revision } from "../node/src/kv/index.ts";
import { type Entry, toLogIndex, toTerm } from "../node/src/raft/index.ts";

const VALUE_BYTES = 256;
/** A multiplier that scatters key numbers, so that keys aren't written in sorted order. */
const SCATTER = 2_654_435_761;

const value = new Uint8Array(VALUE_BYTES).map((_, at) => (at * 97 + 13) % 256);

/** Returns the benchmark key with the given number. */
export function keyOf(n: number): Uint8Array {
  return Buffer.from(`bench/${((n * SCATTER) % 2 ** 32).toString(16).padStart(8, "0")}`);
}

/** Returns a log entry with a put for each key, starting at the given log index. */
export function putEntries(index: number, keys: readonly Uint8Array[]): Entry[] {
  return keys.map((key, at) => ({
    index: toLogIndex(index + at),
    term: toTerm(1),
    type: "command",
    data: encodeCommand(
      { origin: 1, sequence: at, timestampMs: 1 },
      { type: "put", key, value, condition: { type: "none" } },
    ),
  }));
}

export function compactEntry(index: number, revision: Revision): Entry {
  return {
    index: toLogIndex(index),
    term: toTerm(1),
    type: "command",
    data: encodeCommand({ origin: 1, sequence: 0, timestampMs: 1 }, { type: "compact", revision }),
  };
}
