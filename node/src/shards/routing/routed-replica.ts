/**
 * The `ReplicaPort` of one request in a sharded store. It makes the shards that own the request's
 * keys look like one replica, so the service above it doesn't know about shards or moves.
 */

import {
  acceptsWrites,
  type Command,
  type CommandResult,
  findCrossing,
  fromBound,
  hasKeys,
  hull,
  type IdempotencyRecord,
  type Interval,
  isSameKey,
  type KeySpan,
  keyInterval,
  LAST,
  leasedPuts,
  owns,
  type Partition,
  partitionOf,
  prefixInterval,
  type Revision,
  type ShardMap,
  toBound,
  toInterval,
  toRevision,
} from "../../kv/index.ts";
import {
  type ClientIdentity,
  type Consistency,
  type CurrentRecord,
  type CurrentRecords,
  type Deadline,
  type EventsResult,
  type GetResult,
  type HistoryWindow,
  type LeaseQuery,
  type LeaseRow,
  ReplicaError,
  type ReplicaPort,
  type ReplicaSummary,
  type ScanRequest,
  type ScanResult,
  type StateAge,
  tolerate,
} from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { READ_MS } from "../tasks.ts";
import type { DryRun } from "./dry-run.ts";
import type { ShardedLeases } from "./leases.ts";
import { first, type Reads } from "./reads.ts";
import { SplitWrite } from "./split-write.ts";
import { highestRevision, shardsOf, stateOf, type Topology } from "./topology.ts";

export interface Router {
  readonly options: ShardsOptions;
  readonly topology: Topology;
  readonly reads: Reads;
  readonly leases: ShardedLeases;
  readonly dryRun: DryRun;
}

export interface RoutedRequest {
  /** The request's key ranges. Empty for lease or store-wide requests, which go to shard 0. */
  readonly ranges: readonly KeySpan[];
  /** The request's kind. Only "read" and "splitWrite" may cover keys in several partitions. */
  readonly access: "read" | "atomicRead" | "write" | "splitWrite";
  /** The client whose limit on disk usage this request's writes count against. */
  readonly writer: ClientIdentity | null;
  /** The client that sent the request, for the sharding dry run. */
  readonly client?: Pick<ClientIdentity, "subject" | "issuer"> | null;
}

/** Returns a partition's name for use in messages. */
export function describePartition({ start, isDefault }: Partition): string {
  if (isDefault) return "the keys outside the declared prefixes";
  return JSON.stringify(new TextDecoder().decode(fromBound(start.slice(0, 200))));
}

export class RoutedReplica implements ReplicaPort {
  readonly #router: Router;
  readonly #topology: Topology;
  readonly #request: RoutedRequest;
  readonly #intervals: readonly Interval[];
  /** The key interval that decides which shards serve the request. Null means shard 0. */
  #scope: Interval | null = null;
  /** The shard map that was used to decide which shards serve this request. */
  #map: ShardMap | null = null;
  /** The lowest revision that this request may read at, as set by its read barriers. */
  #floor = 0;
  /** Whether the request's reads all use one revision, which each of its shards has reached. */
  #isPinned = false;
  /** The shard that applied this request's most recent write. */
  #applier: ShardClient;

  /** Binds a request to its shards. @throws ReplicaError CROSS_PARTITION, NOT_BOOTSTRAPPED */
  constructor(router: Router, request: RoutedRequest) {
    this.#router = router;
    this.#topology = router.topology;
    this.#request = request;
    this.#intervals = request.ranges.map(toInterval);
    this.#applier = router.topology.home;
    this.#checkScope();
  }

  async propose(command: Command, deadlineMs: number): Promise<CommandResult> {
    const { access, writer } = this.#request;
    // Throw if a read-only request proposes a write, which would bypass authorization and audit.
    if (access !== "write" && access !== "splitWrite") {
      throw new Error(`a read proposed a ${command.type}`);
    }
    const topology = this.#topology;
    const deadline = topology.deadline(deadlineMs);
    if (command.type === "compact") return await this.#compact(command.revision, deadline);
    if (command.type === "revokeLease") return await this.#router.leases.revoke(command, deadline);
    const call = { command: anchored(command, this.#scope?.start ?? LAST), writer };
    const puts = leasedPuts(command);
    if (puts.length > 0) await this.#router.leases.prepare(puts, deadline);
    if (access === "splitWrite") return await this.#split(command, deadline);
    for (;;) {
      const shard = this.#writableOwner();
      if (shard !== null) {
        const { position, report } = shard;
        this.#applier = shard;
        const result = await shard.call("propose", call, deadline);
        if (result.type !== "failed" || !this.#isRetried(result.code, report)) return result;
        if (shard.position.stateIndex !== position.stateIndex && !deadline.hasPassed) continue;
      }
      await topology.awaitOwner(this.#scope?.start ?? "", deadline);
    }
  }

  readBarrier(deadlineMs: number): Promise<unknown> {
    return this.catchUp({ revision: null, stale: null }, deadlineMs);
  }

  async catchUp(
    { revision, stale, coversDirectory }: Consistency,
    deadlineMs: number,
  ): Promise<StateAge | null> {
    const { reads } = this.#router;
    const deadline = this.#topology.deadline(deadlineMs);
    let floor = 0;
    const catchUp = async (shards: readonly ShardClient[]): Promise<StateAge | null> => {
      // Reset the read revision on each retry: the keys may have moved to a shard that's behind.
      floor = 0;
      if (stale !== null && shards.length === 1) {
        return (await first(shards).call("boundAge", stale, deadline)) ?? "unknown";
      }
      if (revision === null) floor = await reads.snapshot(shards, deadline);
      else {
        // The read names its revision. Run read barriers only to learn if that was compacted.
        await Promise.all(shards.map((one) => one.readBarrier(deadline)));
        floor = Math.min(...shards.map(({ position }) => position.revision));
      }
      return stale === null ? null : 0;
    };
    const key = coversDirectory && revision === null ? this.#scope?.start : undefined;
    const age = await this.#atOwners(deadline, (shards) => {
      if (key === undefined) return catchUp(shards);
      const directory = prefixInterval(key.endsWith("/") ? key : `${key}/`);
      return reads.atOwners(directory, deadline, (pieces) =>
        catchUp([...new Set([...shards, ...shardsOf(pieces)])]),
      );
    });
    this.#floor = Math.max(this.#floor, floor);
    if (key !== undefined && this.#floor > 0) this.#isPinned = true;
    this.#checkScope();
    return age;
  }

  get(key: Uint8Array, deadlineMs: number): Promise<CurrentRecord> {
    const deadline = this.#topology.deadline(deadlineMs);
    const interval = first(this.#intervals);
    return this.#router.reads.atOwners(interval, deadline, (pieces) =>
      first(pieces).shard.call("get", key, deadline),
    );
  }

  getMany(keys: readonly Uint8Array[]): Promise<CurrentRecords> {
    const deadline = this.#topology.deadline(READ_MS);
    if (this.#request.access === "splitWrite") return this.#getLeading(keys, deadline);
    return this.#atOwners(deadline, (shards) => first(shards).call("getMany", keys, deadline));
  }

  async getAt(
    key: Uint8Array,
    revision: Revision | null,
    window: HistoryWindow,
  ): Promise<GetResult> {
    // A read of the empty key only validates a revision, so send it to the request's own shard.
    const start = this.#scope?.start ?? "";
    if (key.length === 0 && start !== "") {
      const result = await this.getAt(fromBound(start), revision, window);
      return result.type === "found" ? { type: "absent", revision: result.revision } : result;
    }
    const { reads } = this.#router;
    if (revision !== null) return await reads.getAt({ key, revision }, window);
    return await this.#readLatest(
      async (shard, deadline) =>
        first(await shard.call("getAt", { reads: [{ key, revision }], window }, deadline)),
      async (at) => ({ ...(await reads.getAt({ key, revision: at }, "retained")), revision: at }),
    );
  }

  scan(request: ScanRequest): Promise<ScanResult> {
    const { reads } = this.#router;
    if (request.revision !== null) return reads.scanAt(request, request.revision);
    return this.#readLatest(
      (shard, deadline) => shard.call("scan", request, deadline),
      (at) => reads.scanAt({ ...request, window: "retained" }, at),
    );
  }

  events(): Promise<EventsResult> {
    return Promise.reject(new Error("in a sharded store, events are read from a feed"));
  }

  /** Returns the store's summary, at a revision that all shards of the requested keys reached. */
  async summary(): Promise<ReplicaSummary> {
    const topology = this.#topology;
    const shards = topology.membersOf(this.#scope === null ? 1 : topology.holders(this.#scope));
    const isHome = this.#scope === null;
    const leases = isHome
      ? await topology.home.call("countLeases", null, topology.deadline(READ_MS))
      : 0;
    const lowest = Math.min(...shards.map(({ position }) => position.revision));
    return {
      revision: toRevision(Math.max(this.#floor, lowest)),
      compactRevision: toRevision(Math.max(...shards.map((one) => one.position.compactRevision))),
      leases,
      importSteps: this.#router.options.driver().status().state.settings.import?.sequence ?? 0,
    };
  }

  getLeases(ids: readonly bigint[]): Promise<readonly (LeaseRow | undefined)[]> {
    return this.#router.leases.get(ids);
  }

  listLeases(from: bigint, max: number): Promise<readonly LeaseRow[]> {
    return this.#router.leases.list(from, max);
  }

  leasedKeys(id: bigint, from: Uint8Array, max: number): Promise<readonly Uint8Array[]> {
    return this.#router.leases.keys(id, from, max);
  }

  timeToLive(request: LeaseQuery, deadlineMs: number): Promise<number> {
    return this.#topology.home.call("timeToLive", request, this.#topology.deadline(deadlineMs));
  }

  async idempotencyRecord(number: number): Promise<IdempotencyRecord | undefined> {
    const reading = this.#applier.call(
      "idempotencyRecord",
      number,
      this.#topology.deadline(READ_MS),
    );
    // Ignore a failed read: the write was executed, and an error would suggest that it wasn't.
    return (await reading.catch(tolerate)) ?? undefined;
  }

  /** Checks that the request doesn't span partitions illegally. Reruns if the shard map changes. */
  #checkScope(): void {
    const { map, isSharded } = this.#topology;
    const [head] = this.#intervals;
    if (map === this.#map || head === undefined) return;
    const { access, ranges, client } = this.#request;
    const isKey = ranges.length === 1 && ranges[0]?.end === null;
    const intervals = isKey ? this.#intervals : this.#intervals.filter(hasKeys);
    const isAtomic = !isKey && access !== "read" && access !== "splitWrite";
    const crossing = isAtomic ? findCrossing(map.prefixes, intervals) : null;
    if (crossing !== null) {
      const names = crossing.map(describePartition).join(" and ");
      const detail = `the request must be atomic, but touches several partitions: ${names}`;
      if (isSharded) throw new ReplicaError("CROSS_PARTITION", detail);
      if (client != null) this.#router.dryRun.note(map.prefixes, client, names);
    }
    const [one = keyInterval(head.start)] = intervals;
    // Keys outside all partitioned prefixes share a shard, so route by the request's first range.
    const isScattered = isSharded && isAtomic && partitionOf(map.prefixes, one.start).isDefault;
    this.#scope = isKey || isScattered ? one : intervals.reduce(hull, one);
    this.#map = map;
  }

  #atOwners<T>(
    deadline: Deadline,
    read: (shards: readonly ShardClient[]) => Promise<T>,
  ): Promise<T> {
    if (this.#scope === null) return read([this.#topology.home]);
    return this.#router.reads.atOwners(this.#scope, deadline, (pieces) => read(shardsOf(pieces)));
  }

  /** Reads current data. If it spans several shards, all are read at one common revision. */
  async #readLatest<T extends GetResult | ScanResult>(
    fromOne: (shard: ShardClient, deadline: Deadline) => Promise<T>,
    atRevision: (revision: Revision) => Promise<T>,
  ): Promise<T> {
    const deadline = this.#topology.deadline(READ_MS);
    for (let floor = this.#floor; ; floor = this.#topology.revision) {
      const read = await this.#atOwners<T | number>(deadline, async (shards) =>
        shards.length === 1 && !this.#isPinned
          ? await fromOne(first(shards), deadline)
          : floor || highestRevision(shards),
      );
      const result = typeof read === "number" ? await atRevision(toRevision(read)) : read;
      // Retry if the revision chosen for reading all shards was compacted in the meantime.
      if (result.type !== "failed" || floor === this.#topology.revision) return result;
    }
  }

  #split(whole: Command, deadline: Deadline): Promise<CommandResult> {
    if (whole.type !== "batch" && whole.type !== "deleteRange") {
      throw new Error(`a ${whole.type} can't be split`);
    }
    const { writer } = this.#request;
    const propose = async (shard: ShardClient, command: Command): Promise<CommandResult | null> => {
      const { report } = shard;
      const result = await shard.call("propose", { command, writer }, deadline);
      return result.type === "failed" && this.#isRetried(result.code, report) ? null : result;
    };
    return new SplitWrite(whole, { topology: this.#topology, deadline, propose }).run();
  }

  /** Reads keys from the start of the list, stopping at the first one on a different shard. */
  #getLeading(keys: readonly Uint8Array[], deadline: Deadline): Promise<CurrentRecords> {
    const intervalOf = (key: Uint8Array): Interval => keyInterval(toBound(key));
    return this.#router.reads.atOwners(intervalOf(first(keys)), deadline, (pieces) => {
      const { shard } = first(pieces);
      const end = keys.findIndex((key) => !owns(stateOf(shard), intervalOf(key)));
      return shard.call("getMany", end < 0 ? keys : keys.slice(0, end), deadline);
    });
  }

  #writableOwner(): ShardClient | null {
    this.#checkScope();
    if (this.#scope === null) return this.#topology.home;
    const pieces = this.#topology.route(this.#scope);
    if (typeof pieces === "string") return null;
    const { shard } = first(pieces);
    return acceptsWrites(stateOf(shard), this.#scope) ? shard : null;
  }

  /** Whether a write's error is retryable: a wrong shard, or an encryption key now replaced. */
  #isRetried(code: string, before: ShardClient["report"]): boolean {
    if (code !== "SEALING_KEY_REPLACED") return code === "WRONG_SHARD";
    const { sealingKey } = this.#router.options.driver().status().state.settings;
    return !isSameKey(sealingKey, before?.sealingKey ?? null);
  }

  /** Compacts all shards' history. It succeeds if one does, as the others follow by themselves. */
  async #compact(revision: Revision, deadline: Deadline): Promise<CommandResult> {
    const { reads } = this.#router;
    if (!(await reads.exists(revision))) {
      const failure = reads.failure("REVISION_IN_FUTURE");
      return { ...failure, current: toRevision(0) };
    }
    const compact = async (shard: ShardClient): Promise<CommandResult> => {
      await shard.advanceTo(revision);
      return await shard.call(
        "propose",
        { command: { type: "compact", revision }, writer: null },
        deadline,
      );
    };
    const attempts = this.#topology.shards.map(compact);
    const results = await Promise.all(attempts.map((attempt) => attempt.catch(tolerate)));
    const compacted = results.find((result) => result?.type === "compacted");
    return compacted ?? results.find((result) => result !== null) ?? (await first(attempts));
  }
}

/** Tags a command's idempotency record with a data key, so both move between shards together. */
function anchored(command: Command, key: string): Command {
  return command.type === "idempotent" ? { ...command, mark: { ...command.mark, key } } : command;
}
