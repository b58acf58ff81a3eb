/**
 * The model of a shard's state at its last committed entry. It runs the real `applyCommand` on
 * plain maps. The members' storage is compared with it, and it reports each effect to the oracle.
 */
import {
  type ClusterSettings,
  type Command,
  type CommandResult,
  creatorOf,
  type EffectSink,
  FIRST_SETTINGS,
  fromBound,
  hasKey,
  type IdempotencyMark,
  isGuest,
  type KvRecord,
  type LeaseMarks,
  type RangeDelete,
  type Revision,
  type ShardStep,
  type StateView,
  type StoredLease,
  type StoredRecord,
  toBound,
  toInterval,
  toRevision,
} from "../../../node/src/kv/index.ts";
import {
  EXPIRED_PER_WRITE_MAX,
  IDEMPOTENCY_LIMITS,
} from "../../../node/src/mvcc/write/pending-idempotency.ts";
import type { Entry } from "../../../node/src/raft/index.ts";
import { sameRecord } from "../checks/model.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Found } from "../simulator/machine.test-kit.ts";
import type { KvModule } from "../system.test-kit.ts";
import { KEYS, type Oracle, PROPERTIES, requestIdOf } from "./oracle.test-kit.ts";

export interface ShardModelOptions {
  readonly shard: number;
  readonly kv: KvModule;
  readonly oracle: Oracle;
  readonly onStep: (step: ShardStep, hasSucceeded: boolean) => void;
}

type Rows = readonly { readonly key: Uint8Array; readonly record: KvRecord }[];

function unused(): never {
  throw new Error("the sharded workload has no command that needs this");
}

/** Checks that every key has at most one owning shard, which has the key's current record. */
export function checkOwners(models: readonly ShardModel[], oracle: Oracle): void {
  for (const key of KEYS) {
    const [owner, second] = models.filter((model) => model.owns(key));
    assertProperty(second === undefined, PROPERTIES.oneOwner, () => key);
    if (owner === undefined) continue;
    const [found, expected] = [owner.get(fromBound(key)), oracle.current(key)];
    assertProperty(sameRecord(found, expected), PROPERTIES.nothingLost, () => {
      return `the owner of ${key} has ${found?.modRevision}, not ${expected?.modRevision}`;
    });
  }
}

export class ShardModel implements StateView, EffectSink {
  revision: Revision = toRevision(1);
  compactRevision: Revision = toRevision(0);
  settings: ClusterSettings = FIRST_SETTINGS;
  index = 0;
  term = 0;
  timestampMs = 0;
  leaseClockMs = 0;
  readonly detachedValue: () => never = unused;
  readonly replaceValue: () => never = unused;
  readonly resumeRevision: () => never = unused;
  readonly addEvent: () => never = unused;
  readonly #options: ShardModelOptions;
  readonly #records = new Map<string, KvRecord>();
  readonly #writes: { index: number; key: string; record: KvRecord | undefined }[] = [];
  readonly #leases = new Map<bigint, Omit<StoredLease, "keyBytes">>();
  readonly #marks = new Map<string, { readonly number: number; readonly atMs: number }>();
  #marked = 0;
  #clockMs = 0;
  /** The request ID of the command that is being applied. */
  #requestId: string | null = null;
  #endedLeases: bigint[] = [];

  constructor(options: ShardModelOptions) {
    this.#options = options;
  }

  get keys(): number {
    return this.#records.size;
  }
  get leases(): number {
    return this.#leases.size;
  }
  leasesOf(creator: string): number {
    const owners = Array.from(this.#leases.values(), ({ owner }) => creatorOf(owner));
    return owners.filter((one) => one.creator === creator).length;
  }

  owns(key: string): boolean {
    return (
      this.settings.sharding?.owned.some((one) => hasKey(one, key)) ?? this.#options.shard === 0
    );
  }

  apply(
    command: Command,
    { index, term }: Pick<Entry, "index" | "term">,
    timestampMs: number,
  ): CommandResult {
    const { kv, oracle, onStep } = this.#options;
    Object.assign(this, { index, term, timestampMs });
    this.#requestId = requestIdOf(command);
    this.#endedLeases = [];
    const result = kv.applyCommand(this, this, command);
    const isFenced = result.type === "failed" && ["WRONG_SHARD", "DEMOTED"].includes(result.code);
    if (this.#requestId !== null && !isFenced && result.type !== "repeated") {
      oracle.decided(this.#requestId, result);
    }
    for (const lease of this.#endedLeases) {
      const hasEnded = lease !== 0n && !oracle.leases.has(lease);
      assertProperty(hasEnded, PROPERTIES.leaseHolds, () => `a key of lease ${lease} is deleted`);
    }
    for (const tenure of this.settings.sharding?.owned ?? []) oracle.close(tenure, this.revision);
    if (command.type === "shard") onStep(command.step, result.type !== "failed");
    return result;
  }

  /** Compares a member's records with the model, including those that its shard doesn't own. */
  checkState({ reader, who }: Omit<Found, "summary">): void {
    const { index } = reader.position();
    for (const key of KEYS) {
      const expected = this.#writes.findLast(
        (one) => one.key === key && one.index <= index,
      )?.record;
      const [found] = reader.getMany([fromBound(key)]);
      assertProperty(sameRecord(found, expected), "same state", () => {
        return `${who} has ${key} of ${found?.modRevision}, not of ${expected?.modRevision}`;
      });
    }
  }

  get(key: Uint8Array): KvRecord | undefined {
    return this.#records.get(toBound(key));
  }

  range(start: Uint8Array, end: Uint8Array): Rows {
    return this.#rows((key) => hasKey(toInterval({ start, end }), key));
  }

  leased(id: bigint): Rows {
    return this.#rows((key) => this.#records.get(key)?.lease === id);
  }

  /** Returns a lease, with its key count as its size. No test gets near the lease size limit. */
  lease(id: bigint): StoredLease | undefined {
    const lease = this.#leases.get(id);
    return lease && { ...lease, keyBytes: this.leased(id).length };
  }

  recordOf({ id }: IdempotencyMark): number | null {
    return this.#marks.get(toBound(id))?.number ?? null;
  }

  put(key: Uint8Array, record: KvRecord): void {
    this.#change(key, record.modRevision, record);
  }

  delete(key: Uint8Array, revision: Revision, { lease }: StoredRecord): void {
    if (this.#requestId === null && this.owns(toBound(key))) this.#endedLeases.push(lease);
    this.#change(key, revision, undefined);
  }

  deleteInRange(key: Uint8Array, { revision }: RangeDelete, previous: StoredRecord): void {
    this.delete(key, revision, previous);
  }

  load(bytes: Uint8Array, record: KvRecord | undefined): void {
    const key = toBound(bytes);
    this.#writes.push({ index: this.index, key, record });
    if (record === undefined) this.#records.delete(key);
    else this.#records.set(key, record);
  }

  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void {
    // End any old lease with this ID first, since a lease from another shard may reuse the ID.
    this.endLease(id);
    this.#leases.set(id, lease);
    if (!isGuest(lease)) this.#options.oracle.leases.add(id);
  }

  markLease(id: bigint, marks: LeaseMarks): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) this.#leases.set(id, { ...lease, ...marks });
  }

  endLease(id: bigint): void {
    this.#leases.delete(id);
    if (this.#options.shard === 0) this.#options.oracle.leases.delete(id);
  }

  advanceLeaseClock(clockMs: number): void {
    this.leaseClockMs = Math.max(this.leaseClockMs, clockMs);
  }

  remember(mark: IdempotencyMark & { readonly atMs?: number }): void {
    this.#clockMs = Math.max(this.#clockMs, this.timestampMs);
    for (const [id, { atMs }] of [...this.#marks].slice(0, EXPIRED_PER_WRITE_MAX)) {
      if (this.#clockMs - atMs <= IDEMPOTENCY_LIMITS.recordMsMax) break;
      this.#marks.delete(id);
      this.#options.oracle.expired.add(id);
    }
    const atMs = Math.min(this.#clockMs, mark.atMs ?? this.#clockMs);
    this.#marks.set(toBound(mark.id), { number: this.#marked, atMs });
    this.#marked += 1;
  }

  compact(revision: Revision): void {
    const { oracle } = this.#options;
    this.compactRevision = revision;
    oracle.compactRevision = Math.max(oracle.compactRevision, revision);
  }

  changeSettings(settings: ClusterSettings): void {
    this.settings = settings;
  }

  skipTo(revision: Revision): void {
    this.revision = revision;
  }

  #change(bytes: Uint8Array, revision: Revision, record: KvRecord | undefined): void {
    const { oracle, shard } = this.#options;
    const key = toBound(bytes);
    assertProperty(this.owns(key) || this.#requestId === null, PROPERTIES.nothingLost, () => {
      return `shard ${shard} takes a write of ${key}, which it doesn't own`;
    });
    if (this.owns(key)) oracle.changed(shard, { key, revision, record });
    this.revision = revision;
    this.load(bytes, record);
  }

  #rows(isWanted: (key: string) => boolean): Rows {
    return KEYS.filter(isWanted).flatMap((key) => {
      const record = this.#records.get(key);
      return record === undefined ? [] : [{ key: fromBound(key), record }];
    });
  }
}
