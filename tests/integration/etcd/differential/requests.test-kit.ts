/** Generates random etcd requests on so few keys and leases that they often conflict. */
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type TxnRequest,
  type WatchRequest,
} from "@kvcluster/protocol/etcd";
import type { Random } from "../../../simulation/random.test-kit.ts";

function toBytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

const LONGEST = "b".repeat(4096);
/** The keys that requests use. There are few, because etcd's sort is stable only up to 12 keys. */
const KEYS = ["\0", "a", "a\0", "a/1", "a/2", "a0", "b", LONGEST, "c", "\xff", "\xff\xff"].map(
  toBytes,
);
/** Where shards are cut at first, so that even the first requests span them. */
export const CUTS: readonly string[] = ["a/", "b", "a/2"];
const BOUNDS = [...KEYS, ...["\0", "\0", "a/", `${LONGEST}\0`, "d"].map(toBytes)];
const VALUES = ["", "\0", "x", "x", "y", "\xff", "z".repeat(2000)].map(toBytes);
const LEASES = [1n, 2n, -1n, 2n ** 63n - 1n, -(2n ** 63n)];
/** A client in a namespace can choose only smaller IDs. */
const NAMESPACE_LEASES = [1n, 2n, 3n, 2n ** 31n, 2n ** 32n - 1n];
const NONE = toBytes("");

export class Requests {
  /** The stores' current revision, so that requests can use revisions near it. */
  revision = 1n;
  compactRevision = 0n;
  readonly #random: Random;
  readonly #leases: readonly bigint[];

  constructor(random: Random, isInNamespace = false) {
    this.#leases = isInNamespace ? NAMESPACE_LEASES : LEASES;
    this.#random = random;
  }

  lease(): bigint {
    return this.#random.pick(this.#leases);
  }

  value(): Uint8Array {
    return this.#random.pick(VALUES);
  }

  someRevision(): bigint {
    const random = this.#random;
    if (random.chance(0.8)) return this.revision - BigInt(Math.floor(random.exponential(8)));
    const { revision, compactRevision } = this;
    return random.pick([
      -1n,
      0n,
      compactRevision - 1n,
      compactRevision,
      revision + 1n,
      2n ** 63n - 1n,
    ]);
  }

  range(): RangeRequest {
    const random = this.#random;
    const sometimes = (chance: number): bigint =>
      random.chance(chance) ? this.someRevision() : 0n;
    const isSorted = random.chance(0.4);
    return {
      ...this.#span(0.7),
      limit: random.pick([0n, 0n, 0n, 1n, 1n, 2n, 3n, 4n, -1n, 2n ** 63n - 1n]),
      revision: sometimes(0.25),
      sortOrder: isSorted ? random.pick(Object.values(RangeRequest_SortOrder)) : 0,
      sortTarget: isSorted ? random.pick(Object.values(RangeRequest_SortTarget)) : 0,
      serializable: random.chance(0.1),
      keysOnly: random.chance(0.2),
      countOnly: random.chance(0.1),
      minModRevision: sometimes(0.08),
      maxModRevision: sometimes(0.08),
      minCreateRevision: sometimes(0.08),
      maxCreateRevision: sometimes(0.08),
    };
  }

  put(): PutRequest {
    const random = this.#random;
    const [ignoreValue, ignoreLease] = [random.chance(0.08), random.chance(0.08)];
    return {
      key: this.#key(),
      value: ignoreValue && random.chance(0.95) ? NONE : this.value(),
      lease: random.chance(ignoreLease ? 0.05 : 0.25) ? this.lease() : 0n,
      prevKv: random.chance(0.4),
      ignoreValue,
      ignoreLease,
    };
  }

  delete(): DeleteRangeRequest {
    return { ...this.#span(0.4), prevKv: this.#random.chance(0.5) };
  }

  transaction(depth = 1): TxnRequest {
    const some = <T>(max: number, draw: () => T): T[] =>
      Array.from({ length: this.#random.integer(0, max) }, draw);
    const branch = (): RequestOp[] => some(depth === 1 ? 4 : 2, () => this.#operation(depth));
    return { compare: some(2, () => this.#compare()), success: branch(), failure: branch() };
  }

  /** Returns a random watch request. Its watch ID is 1, the unused `freeId`, or server-chosen. */
  watch(freeId: bigint): WatchRequest {
    const random = this.#random;
    const start = random.chance(0.5) ? this.someRevision() : 0n;
    const value = {
      ...this.#span(0.8),
      // Start watches at most one revision ahead, or etcd sends no progress notifications.
      startRevision: start > this.revision ? this.revision + 1n : start,
      progressNotify: false,
      filters: random.pick([[], [], [], [0], [1], [0, 1]] as const),
      prevKv: random.chance(0.5),
      watchId: random.pick([0n, 0n, 0n, 1n, freeId]),
      fragment: random.chance(0.2),
    };
    return { requestUnion: { $case: "createRequest", value } };
  }

  #key(): Uint8Array {
    return this.#random.chance(0.002) ? NONE : this.#random.pick(KEYS);
  }

  #span(rangeChance: number): { key: Uint8Array; rangeEnd: Uint8Array } {
    const random = this.#random;
    if (!random.chance(rangeChance)) return { key: this.#key(), rangeEnd: NONE };
    const [one, other] = [random.pick(BOUNDS), random.pick(BOUNDS)];
    const isSwapped = Buffer.compare(one, other) > 0 && random.chance(0.7);
    return isSwapped ? { key: other, rangeEnd: one } : { key: one, rangeEnd: other };
  }

  #compare(): Compare {
    const random = this.#random;
    const target = random.pick(Object.values(Compare_CompareTarget));
    const operands: readonly Compare["targetUnion"][] = [
      { $case: "version", value: BigInt(random.integer(-1, 3)) },
      { $case: "createRevision", value: this.someRevision() },
      { $case: "modRevision", value: this.someRevision() },
      { $case: "value", value: this.value() },
      { $case: "lease", value: random.chance(0.3) ? 0n : this.lease() },
    ];
    return {
      ...this.#span(0.3),
      result: random.pick(Object.values(Compare_CompareResult)),
      target,
      // Sometimes the operand is missing, or belongs to another comparison target.
      targetUnion: operands[random.chance(0.9) ? target : random.integer(0, operands.length)],
    };
  }

  #operation(depth: number): RequestOp {
    const kind = this.#random.next();
    if (kind < 0.3) return { request: { $case: "requestPut", value: this.put() } };
    if (kind < 0.45) return { request: { $case: "requestDeleteRange", value: this.delete() } };
    if (kind < 0.8 || depth === 8)
      return { request: { $case: "requestRange", value: this.range() } };
    return { request: { $case: "requestTxn", value: this.transaction(depth + 1) } };
  }
}
