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
  type EventPosition,
  FIRST_SETTINGS,
  findInterval,
  fromBound,
  hasKey,
  type IdempotencyMark,
  type KvRecord,
  type LeaseMarks,
  type PreparedPart,
  type QueuedDecision,
  type RangeDelete,
  type Revision,
  type ShardStep,
  type StateView,
  type StoredLease,
  toBound,
  toInterval,
  toRevision,
  unstamped,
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
import { KEYS, type Oracle, PROPERTIES } from "./oracle.test-kit.ts";

/** What a model reports to. Only an oracle that checks each commit at once needs the optional part. */
export type ModelOracle = Pick<
  Oracle,
  "revision" | "compactRevision" | "changed" | "granted" | "ended"
> &
  Partial<Pick<Oracle, "requestDecidedBy" | "decided" | "expired" | "handOver" | "close">>;

export interface ShardModelOptions {
  readonly shard: number;
  readonly kv: KvModule;
  readonly oracle: ModelOracle;
  readonly onStep: (step: ShardStep, hasSucceeded: boolean) => void;
}

type Rows = readonly { readonly key: Uint8Array; readonly record: KvRecord }[];

function unused(): never {
  throw new Error("the sharded workload has no command that needs this");
}

/**
 * Checks that every key has at most one owning shard, which has the key's current record. Until the
 * source of a move learns of the handover, it may also own the key, but only frozen.
 */
export function checkOwners(models: readonly ShardModel[], oracle: Oracle): void {
  for (const key of KEYS) {
    const since = ({ settings }: ShardModel): number =>
      findInterval(settings.sharding?.owned ?? [], key)?.since ?? 0;
    const [owner, ...former] = models
      .filter((model) => model.owns(key))
      .sort((one, other) => since(other) - since(one));
    for (const { settings } of former) {
      const frozen = settings.sharding?.frozen;
      assertProperty(frozen != null && hasKey(frozen, key), PROPERTIES.oneOwner, () => key);
    }
    if (owner === undefined) continue;
    const [found, expected] = [owner.get(fromBound(key)), oracle.current(key)];
    assertProperty(sameRecord(found, expected), PROPERTIES.nothingLost, () => {
      return `the owner of ${key} has ${found?.modRevision}, not ${expected?.modRevision}`;
    });
  }
}

/** The failures that have no effect and aren't stored as a result, so the write can be repeated. */
export const NO_DECISION: readonly string[] = ["WRONG_SHARD", "DEMOTED", "LOCKED"];

export class ShardModel implements StateView, EffectSink {
  revision: Revision = toRevision(1);
  compactRevision: Revision = toRevision(0);
  settings: ClusterSettings = FIRST_SETTINGS;
  index = 0;
  term = 0;
  timestampMs = 0;
  leaseClockMs = 0;
  /** On shard 0: the shard of each decision that is queued, by both shard and revision. */
  readonly queued: Map<string, number> = new Map();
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
  #configurationIndex = 0;
  #clockMs = 0;
  #parts: readonly PreparedPart[] = [];
  /** Whether the command that is being applied is a client's write, or a part of one. */
  #isWrite = false;
  #endedLease: bigint | null = null;
  #sub = 0;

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

  configured(index: number): void {
    this.#configurationIndex = index;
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
    const plain = unstamped(command);
    const step = plain.type === "shard" ? plain.step : null;
    const requestId = oracle.requestDecidedBy?.(plain) ?? null;
    const { revision, settings } = this;
    this.#isWrite = requestId !== null || step?.type === "finish";
    this.#endedLease = null;
    this.#sub = 0;
    const result = kv.applyCommand(this, this, command);
    if (command.type === "changeSettings")
      this.settings = kv.settingsAfter(this, command, this.#configurationIndex) ?? this.settings;
    oracle.revision = Math.max(oracle.revision, this.revision);
    // A commit that fails decides nothing, because its coordinator may start over.
    const isOpen = result.type === "failed" && (step !== null || NO_DECISION.includes(result.code));
    if (requestId !== null && !isOpen && result.type !== "repeated")
      oracle.decided?.(requestId, result);
    if (this.#endedLease !== null)
      oracle.ended(this.#endedLease, this.revision, this.revision > revision);
    const move = settings.sharding?.incoming?.move;
    if (move !== undefined && this.settings.sharding?.adopted === move.id) {
      oracle.handOver?.(move.from, move, this.revision);
    }
    for (const tenure of this.settings.sharding?.owned ?? []) oracle.close?.(tenure, this.revision);
    if (step !== null) onStep(step, result.type !== "failed");
    return result;
  }

  /** Compares a member's records with the model, including those that its shard doesn't own. */
  checkState({ reader, who }: Omit<Found, "summary">): void {
    const { index } = reader.position();
    for (const key of new Set([...KEYS, ...this.#writes.map((one) => one.key)])) {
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

  delete(key: Uint8Array, revision: Revision): void {
    this.#change(key, revision, undefined);
  }

  deleteInRange(key: Uint8Array, { revision }: RangeDelete): void {
    this.delete(key, revision);
  }

  load(bytes: Uint8Array, record: KvRecord | undefined): void {
    const key = toBound(bytes);
    this.#writes.push({ index: this.index, key, record });
    if (record === undefined) this.#records.delete(key);
    else this.#records.set(key, record);
  }

  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void {
    this.#leases.set(id, lease);
    if (this.#options.shard === 0) this.#options.oracle.granted(id, this.revision);
  }

  markLease(id: bigint, marks: LeaseMarks): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) this.#leases.set(id, { ...lease, ...marks });
  }

  endLease(id: bigint): void {
    this.#leases.delete(id);
    if (this.#options.shard === 0) this.#endedLease = id;
  }

  advanceLeaseClock(clockMs: number): void {
    this.leaseClockMs = Math.max(this.leaseClockMs, clockMs);
  }

  remember(mark: IdempotencyMark & { readonly atMs?: number }): void {
    this.#clockMs = Math.max(this.#clockMs, this.timestampMs);
    for (const [id, { atMs }] of [...this.#marks].slice(0, EXPIRED_PER_WRITE_MAX)) {
      if (this.#clockMs - atMs <= IDEMPOTENCY_LIMITS.recordMsMax) break;
      this.#marks.delete(id);
      this.#options.oracle.expired?.add(id);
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

  orderNext({ sub }: EventPosition): void {
    this.#sub = sub;
  }

  parts(): readonly PreparedPart[] {
    return this.#parts;
  }

  storePart(part: PreparedPart): void {
    this.#parts = [...this.#parts, part];
  }

  storeUsers(): void {
    // No command reads the users, and their version is in the settings.
  }

  dropPart(id: number): void {
    this.#parts = this.#parts.filter((one) => one.id !== id);
  }

  enqueue(shard: number, { revision }: QueuedDecision): void {
    this.queued.set(`${shard} ${revision}`, shard);
  }

  dequeue(shard: number, revision: number): void {
    this.queued.delete(`${shard} ${revision}`);
  }

  #change(bytes: Uint8Array, revision: Revision, record: KvRecord | undefined): void {
    const { oracle, shard } = this.#options;
    const key = toBound(bytes);
    assertProperty(this.owns(key) || !this.#isWrite, PROPERTIES.nothingLost, () => {
      return `shard ${shard} takes a write of ${key}, which it doesn't own`;
    });
    if (this.owns(key)) oracle.changed(shard, { key, revision, sub: this.#sub, record });
    this.#sub += 1;
    this.revision = revision;
    this.load(bytes, record);
  }

  #rows(isWanted: (key: string) => boolean): Rows {
    return [...this.#records.keys()]
      .filter(isWanted)
      .sort()
      .flatMap((key) => {
        const record = this.#records.get(key);
        return record === undefined ? [] : [{ key: fromBound(key), record }];
      });
  }
}
