/** Measures how much data each part of a shard's key space holds, with a slow background scan. */
import {
  byStart,
  clip,
  fromBound,
  hasKeys,
  type Interval,
  keyInterval,
  partitionOf,
  prefixInterval,
  type ShardState,
  toBound,
} from "../../kv/index.ts";
import { sleep } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import type { Census, Chunk } from "../rpc/calls.ts";

/** Maximum length of a key that bounds a shard's range, since shard states store such keys. */
export const BOUND_LENGTH_MAX = 512;

const KEYS_PER_STEP = 512;
/** A partition is cut into chunks of this size, so that the balancer can split a large one. */
const CHUNK_BYTES_MAX = 64 * 1024 * 1024;
/** How many key ranges a shard's size scan aims to report. At twice that, small ones merge. */
const CHUNKS = 512;
/** The size scan rests for these multiples of its work time: after a step, and after a scan. */
const REST_FACTOR = { step: 3, walk: 50 };
/** How long a caller waits for a key scan before it gets the previous result instead. */
const WAIT_MS = 500;

export class CensusTaker {
  readonly #options: ShardsOptions;
  #last: { chunks: readonly Chunk[]; layout: string; revision: number; dueMs: number } | null =
    null;
  #walking: Promise<void> | null = null;

  constructor(options: ShardsOptions) {
    this.#options = options;
  }

  async take(): Promise<Census> {
    const { runtime } = this.#options;
    const { state, revision } = this.#options.driver().reader.position();
    if (state === null) return { chunks: [], isCurrent: false };
    const last = this.#last;
    const layout = layoutOf(state);
    if (
      last?.layout !== layout ||
      (last.revision !== revision && runtime.monotonicMs() >= last.dueMs)
    ) {
      this.#walking ??= this.#walk(state, revision).finally(() => {
        this.#walking = null;
      });
      await Promise.race([this.#walking, sleep(runtime, WAIT_MS)]);
    }
    return { chunks: this.#last?.chunks ?? [], isCurrent: this.#last?.layout === layout };
  }

  async #walk(state: ShardState, revision: number): Promise<void> {
    const { runtime } = this.#options;
    const chunks = new Chunks(state.map.prefixes);
    let busyMs = 0;
    for (const region of regionsOf(state)) {
      chunks.begin(region);
      for (let start = region.start, count = KEYS_PER_STEP; count === KEYS_PER_STEP; ) {
        const startedMs = runtime.monotonicMs();
        const range = { start: fromBound(start), end: fromBound(region.end) };
        const sizes =
          start < region.end ? await this.#options.driver().reader.sizes(range, KEYS_PER_STEP) : [];
        for (const { key, bytes } of sizes) chunks.add(toBound(key), bytes);
        start = keyInterval(toBound(sizes.at(-1)?.key ?? range.start)).end;
        count = sizes.length;
        const stepMs = runtime.monotonicMs() - startedMs;
        busyMs += stepMs;
        await sleep(runtime, REST_FACTOR.step * stepMs);
      }
    }
    const dueMs = runtime.monotonicMs() + REST_FACTOR.walk * busyMs;
    this.#last = { chunks: chunks.list, layout: layoutOf(state), revision, dueMs };
  }
}

function layoutOf({ owned, map }: ShardState): string {
  return JSON.stringify([owned, map.prefixes]);
}

/** Returns the ranges that a shard owns, split at the bounds of the hinted prefixes. */
function regionsOf({ owned, map }: ShardState): readonly Interval[] {
  const intervals = [...owned, ...map.prefixes.map(prefixInterval)];
  const bounds = intervals.flatMap(({ start, end }) => [start, end]).sort();
  const slices = bounds.map((start, at) => ({ start, end: bounds[at + 1] ?? start }));
  return slices
    .filter(hasKeys)
    .flatMap((slice) => clip(owned, slice))
    .sort(byStart);
}

/** Splits sorted keys into a bounded number of size buckets. A large partition gets its own. */
export class Chunks {
  list: { -readonly [Name in keyof Chunk]: Chunk[Name] }[] = [];
  readonly #prefixes: readonly string[];
  readonly #regionStarts = new Set<string>();
  #partitionEnd = "";
  #bytes = 0;

  constructor(prefixes: readonly string[]) {
    this.#prefixes = prefixes;
  }

  /** Starts counting a new key range. Its keys never share a chunk with those of another range. */
  begin({ start, end }: Interval): void {
    this.#regionStarts.add(start);
    this.list.push({ start, end, keys: 0, bytes: 0, onlyIn: null });
    this.#partitionEnd = "";
  }

  add(key: string, bytes: number): void {
    const last = this.list.at(-1);
    if (last === undefined) throw new Error("a key precedes its region");
    this.#bytes += bytes;
    if (key >= this.#partitionEnd) {
      if (this.list.length > 2 * (CHUNKS + this.#regionStarts.size)) this.#join();
      const { start, end } = partitionOf(this.#prefixes, key);
      const onlyIn = key.slice(0, BOUND_LENGTH_MAX);
      this.#partitionEnd = end;
      if (last.keys > 0 && start > last.start && start.length <= BOUND_LENGTH_MAX) {
        this.list.push({ start, end: last.end, keys: 1, bytes, onlyIn });
        last.end = start;
        return;
      }
      last.onlyIn = last.keys === 0 ? onlyIn : null;
    } else if (last.bytes >= CHUNK_BYTES_MAX && key.length <= BOUND_LENGTH_MAX) {
      this.list.push({ start: key, end: last.end, keys: 1, bytes, onlyIn: null });
      Object.assign(last, { end: key, onlyIn: null });
      return;
    }
    last.keys += 1;
    last.bytes += bytes;
  }

  /** Shortens the list of measured key ranges by merging small adjacent ones. */
  #join(): void {
    const bytesMax = (2 * this.#bytes) / CHUNKS;
    const all = this.list;
    this.list = [];
    for (const chunk of all) {
      const last = this.#regionStarts.has(chunk.start) ? undefined : this.list.at(-1);
      if (last === undefined || last.bytes + chunk.bytes > bytesMax || chunk === all.at(-1))
        this.list.push(chunk);
      else
        Object.assign(last, {
          end: chunk.end,
          keys: last.keys + chunk.keys,
          bytes: last.bytes + chunk.bytes,
          onlyIn: null,
        });
    }
  }
}
