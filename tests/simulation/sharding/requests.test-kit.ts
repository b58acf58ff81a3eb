/** The requests that simulated clients send to a sharded store, and checks of their results. */
import {
  ALL_KEYS,
  type Command,
  type Comparison,
  type Condition,
  fromBound,
  hasKey,
  type Interval,
  intervalsOf,
  type KeySpan,
  type PutOperation,
  prefixInterval,
  type RetryableCommand,
  type Revision,
  type TransactionOperation,
  toBound,
  toRevision,
} from "../../../node/src/kv/index.ts";
import type { Deadline } from "../../../node/src/replica/index.ts";
import {
  codeOf,
  type ReplicaPort,
  type ScanRequest,
  sleep,
} from "../../../node/src/replica/index.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import {
  BYTES_MAX_BASE,
  DIRECTORIES,
  ID_BYTES,
  KEYS,
  type Oracle,
  PROPERTIES,
  requestIdOf,
  toId,
} from "./oracle.test-kit.ts";
import type { World } from "./shard.test-kit.ts";
import { NO_DECISION } from "./shard-model.test-kit.ts";

export const DEADLINE_MS = 1000;
/** The prefixes to move. They overlap, so that moves split and merge the shards' ranges. */
export const MOVED_PREFIXES: readonly string[] = ["p/a1/", "p/a1/", "p/a", "p/b2/", "p/b", "p/"];

const RANGES = [
  ALL_KEYS,
  { start: "p/a2/2", end: "p/b2/2" },
  ...MOVED_PREFIXES.map(prefixInterval),
];
const WRITER = { issuer: "simulation", subject: "client" };

/** The ranges that transactions compare or delete. Most of them cross directories. */
const SPANS: readonly Interval[] = [
  { start: "d/1", end: "p/a1/1" },
  { start: "p/a1/0", end: "p/a1/2" },
  { start: "p/a1/2", end: "p/a2/2" },
  { start: "p/a2/2", end: "p/b1/1" },
  { start: "p/b1/1", end: "p/b2/2" },
  { start: "p/a2/3", end: "z/1" },
];

function spanOf({ start, end }: Interval): Pick<ScanRequest, "start" | "end"> {
  return { start: fromBound(start), end: fromBound(end) };
}

function reader(shards: Shards, range: KeySpan): ReplicaPort {
  return shards.port({ ranges: [range], access: "read", writer: null });
}

function writer(shards: Shards, ...ranges: readonly KeySpan[]): ReplicaPort {
  return shards.port({ ranges, access: "write", writer: WRITER });
}

export class Requests {
  /** The revisions at which a range has moved to another shard. */
  readonly handovers: number[] = [1];
  readonly #world: World;
  readonly #oracle: Oracle;
  readonly #random: Random;
  readonly #valueBytes: readonly number[];
  readonly #idempotent: Command[] = [];
  #lastId = 0;
  #lastLease = 0n;

  constructor(world: World) {
    this.#world = world;
    this.#oracle = world.oracle;
    this.#random = world.random.fork("requests");
    // Values above 1 KiB get their own rows. The largest make a range move take several batches.
    const hasPages = world.scenario.votersWanted === 1 && this.#random.chance(0.2);
    this.#valueBytes = [ID_BYTES, 100, 1100, hasPages ? 90_000 : 1100];
  }

  async put(shards: Shards, key: string = this.#key()): Promise<void> {
    this.#lastId += 1;
    await this.#start(shards, { ...this.#put(key), condition: this.#condition(key) }, false);
  }

  /** Sends a write with an idempotency key, whose keys share a directory. */
  async write(shards: Shards): Promise<void> {
    this.#lastId += 1;
    const key = this.#key();
    const condition = this.#condition(key);
    const directory = key.slice(0, -1);
    const command = this.#random.pick<RetryableCommand>([
      { ...this.#put(key), condition },
      { type: "delete", key: fromBound(key), condition },
      { type: "batch", operations: [this.#put(`${directory}0`), this.#put(`${directory}1`)] },
      { type: "deleteRange", ...spanOf({ start: directory, end: key }), ...this.#limits() },
    ]);
    await this.#start(shards, command, true);
  }

  /** Sends a batch or a range delete whose keys may be on several shards. */
  async span(shards: Shards, key: string = this.#key()): Promise<void> {
    this.#lastId += 1;
    const [put, other] = [this.#put(key), this.#put(this.#key())];
    const command = this.#random.pick<RetryableCommand>([
      { type: "batch", operations: [put, other] },
      { type: "batch", operations: [put, { type: "delete", key: fromBound(this.#key()) }, other] },
      { type: "deleteRange", ...spanOf(this.#random.pick(SPANS)), ...this.#limits() },
    ]);
    await this.#start(shards, command, this.#random.chance(0.5));
  }

  /** Sends a transaction that compares some keys and writes others, on any shards. */
  async transact(shards: Shards, comparison: Comparison = this.#comparison()): Promise<void> {
    this.#lastId += 1;
    const random = this.#random;
    const operations = (least: number, most: number) =>
      Array.from({ length: random.integer(least, most) }, () => this.#operation());
    const command = {
      type: "transaction",
      comparisons: random.chance(0.3) ? [comparison, this.#comparison()] : [comparison],
      success: operations(1, 3),
      failure: operations(0, 1),
      ...this.#limits(),
    } as const;
    await this.#start(shards, command, random.chance(0.5));
  }

  /** Resends a random earlier write with its idempotency key, to test its deduplication. */
  async retry(shards: Shards): Promise<void> {
    const recent = this.#idempotent.slice(-this.#random.pick([2, 100]));
    if (recent.length > 0) await this.#send(shards, this.#random.pick(recent));
  }

  async get(shards: Shards): Promise<void> {
    const key = this.#key();
    const start = fromBound(key);
    const floor = this.#oracle.revision;
    const { record, revision } = await reader(shards, { start, end: null }).get(
      start,
      deadlineOf(shards),
    );
    this.#oracle.checkHeader(floor, revision);
    this.#oracle.checkGetAt(key, revision, record);
  }

  async getPast(shards: Shards): Promise<void> {
    const [key, revision] = [this.#random.pick(KEYS), this.#pastRevision()];
    const start = fromBound(key);
    const result = await reader(shards, { start, end: null }).getAt(
      { key: start, revision, window: "visible" },
      deadlineOf(shards),
    );
    if (result.type === "failed") this.#oracle.checkFailure(revision, result.code);
    else
      this.#oracle.checkGetAt(key, revision, result.type === "found" ? result.record : undefined);
  }

  async list(shards: Shards, range: Interval = this.#random.pick(RANGES)): Promise<void> {
    const floor = this.#oracle.revision;
    const request = this.#scanRequest(range, null);
    const port = reader(shards, request);
    await port.readBarrier(deadlineOf(shards));
    const page = await port.scan(request, deadlineOf(shards));
    assertProperty(page.type === "page", PROPERTIES.linearizable, () => {
      return `a list after revision ${floor} fails at ${page.revision}`;
    });
    this.#oracle.checkHeader(floor, page.revision);
    this.#oracle.checkPage(request, page);
  }

  async listPast(shards: Shards): Promise<void> {
    const revision = this.#pastRevision();
    const request = this.#scanRequest(this.#random.pick(RANGES), revision);
    const page = await reader(shards, request).scan(request, deadlineOf(shards));
    if (page.type === "failed") this.#oracle.checkFailure(revision, page.code);
    else this.#oracle.checkPage(request, page);
  }

  async compact(shards: Shards, revision: Revision = this.#pastRevision()): Promise<void> {
    await writer(shards).propose({ type: "compact", revision }, deadlineOf(shards));
  }

  async grant(shards: Shards): Promise<void> {
    this.#lastLease += 1n;
    // Sometimes reuses a lease ID while other shards still have records of its previous lease.
    const lease = this.#random.chance(0.2) ? this.#lease() : this.#lastLease;
    const grant = { lease, ttlMs: this.#random.integer(100, 1500), owner: "", leasesMax: 1000 };
    await writer(shards).propose({ type: "grantLease", ...grant }, deadlineOf(shards));
  }

  async renew(shards: Shards): Promise<void> {
    await writer(shards).timeToLive({ lease: this.#lease(), renews: true }, deadlineOf(shards));
  }

  /**
   * Attaches two keys to a new lease, and revokes it. Meanwhile, a transaction requires that one of
   * them exists, as the holder of a lock does.
   */
  async revoke(shards: Shards): Promise<void> {
    this.#lastId += 1;
    const lease = BigInt(this.#lastId) << 32n;
    const port = writer(shards);
    const grant = { type: "grantLease", lease, ttlMs: 2000, owner: "", leasesMax: 1000 } as const;
    await port.propose(grant, deadlineOf(shards));
    this.#lastId += 1;
    const [lock, other] = [this.#put(this.#key()), this.#put(this.#key())];
    const operations = [lock, other].map((put) => ({ ...put, lease }));
    await this.#start(shards, { type: "batch", operations }, false);
    const range = { start: lock.key, end: null };
    const revoke = async (): Promise<void> => {
      await sleep(shards.options.runtime, this.#random.integer(0, 20));
      const floor = this.#oracle.revision;
      const { type, revision } = await port.propose(
        { type: "revokeLease", lease },
        deadlineOf(shards),
      );
      if (type === "deleted") this.#oracle.checkHeader(floor, revision);
    };
    const isOwner = { range, target: "lease", operator: "=", operand: lease } as const;
    const outcomes = await Promise.allSettled([this.transact(shards, isOwner), revoke()]);
    const errors = outcomes.flatMap((one) => (one.status === "rejected" ? one.reason : []));
    if (errors.length > 0) throw errors.find((one) => codeOf(one) === "") ?? errors[0];
  }

  /** Writes to a key range through a client request: changes a key, or revokes a key's lease. */
  async disturb(shards: Shards, range: Interval): Promise<void> {
    const keys = KEYS.filter((key) => hasKey(range, key));
    const lease = keys
      .map((key) => this.#oracle.current(key)?.lease ?? 0n)
      .find((one) => this.#oracle.leases.has(one));
    if (lease !== undefined && this.#random.chance(0.4)) {
      await writer(shards).propose({ type: "revokeLease", lease }, deadlineOf(shards));
    } else if (keys.length > 0) {
      await this[this.#random.pick(["put", "span"] as const)](shards, this.#random.pick(keys));
    }
  }

  /**
   * Follows a range from a past revision until it has seen all changes so far, and for `forMs`.
   * Like service/watch/shard-feeds.ts, it adds a shard only when the topology reports a move.
   */
  async watch(shards: Shards, forMs: number): Promise<void> {
    const { topology, options: setup } = shards;
    const { system, coverage } = this.#world;
    const range = this.#random.pick(RANGES);
    const [deadline, last] = [topology.deadline(forMs), this.#oracle.latest(range)];
    let from = this.#pastRevision();
    await reader(shards, spanOf(range)).summary(deadlineOf(shards));
    const open = () =>
      new system.shards.Feed(topology, topology.holders(range, from), () => undefined);
    let feed = open();
    const onMoved = (moved: readonly Interval[]): void => {
      if (!moved.some((one) => system.kv.overlaps(one, range))) return;
      feed.close();
      feed = open();
    };
    topology.listeners.add(onMoved);
    try {
      while (!deadline.hasPassed || from <= last) {
        await sleep(setup.runtime, 20);
        const asked = feed;
        if (feed.revision < from) continue;
        const result = await feed.events(
          { revision: from, sub: 0 },
          this.#random.pick([3000, 2 ** 20]),
        );
        if (feed !== asked) continue;
        if (result.type === "compacted")
          return this.#oracle.checkFailure(from, "REVISION_COMPACTED");
        const events = result.events.filter(({ key }) => hasKey(range, toBound(key)));
        this.#oracle.checkEvents(range, [from, result.next.revision], events);
        coverage.count("events watched", events.length);
        from = result.next.revision;
      }
    } finally {
      topology.listeners.delete(onMoved);
      feed.close();
    }
  }

  /** Sends a new write, which has the latest ID. */
  #start(shards: Shards, command: RetryableCommand, isIdempotent: boolean): Promise<void> {
    const id = toId(this.#lastId);
    this.#oracle.started(id, command);
    if (!isIdempotent) return this.#send(shards, command);
    const mark = { id: fromBound(id), fingerprint: new Uint8Array(ID_BYTES) };
    this.#idempotent.push({ type: "idempotent", mark, command });
    return this.#send(shards, { type: "idempotent", mark, command });
  }

  async #send(shards: Shards, command: Command): Promise<void> {
    const id = requestIdOf(command) ?? "";
    const isSentOnce = command.type !== "idempotent";
    const port = writer(shards, ...intervalsOf(command).map(spanOf));
    const result = await port.propose(command, deadlineOf(shards)).catch((error: unknown) => {
      const hasNoEffect = !["", "OUTCOME_UNKNOWN"].includes(codeOf(error));
      if (hasNoEffect && isSentOnce) this.#oracle.decided(id, null);
      throw error;
    });
    if (result.type === "failed" && NO_DECISION.includes(result.code)) {
      if (isSentOnce) this.#oracle.decided(id, null);
      return;
    }
    // If a write over several shards changes nothing, its result is in no log.
    if (isSentOnce && !this.#oracle.isDecided(id)) this.#oracle.decided(id, result);
    const first =
      result.type === "repeated"
        ? (await port.idempotencyRecord(result.record, deadlineOf(shards)))?.result
        : result;
    if (first !== undefined) this.#oracle.checkResult(id, first);
  }

  #comparison(): Comparison {
    const random = this.#random;
    if (random.chance(0.2)) {
      const span = random.pick(SPANS);
      const operand = this.#oracle.latest(span) + 1;
      return { range: spanOf(span), target: "modRevision", operator: "<", operand };
    }
    const key = this.#key();
    const range = { start: fromBound(key), end: null };
    const operand = this.#oracle.current(key)?.modRevision ?? 0;
    return { range, target: "modRevision", operator: random.pick(["=", "=", "=", ">"]), operand };
  }

  #operation(): TransactionOperation {
    const random = this.#random;
    if (random.chance(0.75)) {
      const mustExist = random.chance(0.1) && { mustExist: true };
      return { ...this.#put(this.#key()), returnsPrevious: false, ...mustExist };
    }
    const key = { start: fromBound(this.#key()), end: null };
    const range = random.chance(0.3) ? spanOf(random.pick(SPANS)) : key;
    return { type: "delete", range, returnsPrevious: false };
  }

  #limits(): { readonly keysMax: number; readonly bytesMax: number } {
    return { keysMax: 1000, bytesMax: BYTES_MAX_BASE + this.#lastId };
  }

  #scanRequest(range: Interval, revision: Revision | null): ScanRequest {
    const random = this.#random;
    const grouping = { delimiter: fromBound("/"), prefixBytes: random.pick([0, 2]) };
    return {
      ...spanOf(range),
      ...(random.chance(0.15) ? { grouping, countMax: 0 } : { countMax: random.pick([0, 100]) }),
      revision,
      limit: random.pick([1, 5, 100, 100]),
      bytesMax: 2 ** 22,
      keysOnly: random.chance(0.2),
    };
  }

  /** Picks a past revision to read. Half are near a range move's end, and a few are compacted. */
  #pastRevision(): Revision {
    const random = this.#random;
    const latest = Math.max(1, this.#oracle.latest(ALL_KEYS));
    const revision = random.chance(0.5)
      ? random.pick(this.handovers.slice(-8)) + random.pick([-10, -3, -1, 0, 1, 3, 10])
      : random.integer(this.#oracle.compactRevision - 16, latest);
    return toRevision(Math.max(1, Math.min(latest, revision)));
  }

  #put(key: string): PutOperation {
    const value = new Uint8Array(this.#random.pick(this.#valueBytes));
    value.set(fromBound(toId(this.#lastId)));
    const lease = this.#random.chance(0.2) ? { lease: this.#lease() } : {};
    return { type: "put", key: fromBound(key), value, ...lease };
  }

  #condition(key: string): Condition {
    // Seldom overwrite keys ending in 3, so some keys move between shards and back unchanged.
    if (key.endsWith("3")) return { type: "absent" };
    if (this.#random.chance(0.7)) return { type: "none" };
    const revision = this.#oracle.current(key)?.modRevision;
    return revision === undefined ? { type: "absent" } : { type: "modRevision", revision };
  }

  #key(): string {
    return this.#random.pick(DIRECTORIES) + this.#random.pick([0, 0, 0, 1, 1, 2, 3]);
  }

  #lease(): bigint {
    return BigInt(Math.max(1, Number(this.#lastLease) - this.#random.integer(0, 3)));
  }
}

function deadlineOf({ topology }: Shards): Deadline {
  return topology.deadline(DEADLINE_MS);
}
