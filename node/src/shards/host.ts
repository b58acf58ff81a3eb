/** Executes calls on the local replica, for this node's router and for those of other nodes. */
import { clip, keysRead, overlaps, prefixInterval, type ShardMember } from "../kv/index.ts";
import {
  announcementOf,
  Deadline,
  type GetResult,
  ReplicaError,
  type ReplicaPort,
  type ScanRequest,
  type ScanResult,
  sleep,
  tolerate,
} from "../replica/index.ts";
import { CensusTaker } from "./balancing/census.ts";
import { LoadMeter } from "./balancing/load.ts";
import { readBatch } from "./moves/read-batch.ts";
import type { QuotaUsage, ShardsOptions } from "./ports.ts";
import { type Handlers, REPORT_MS, type Report, type RequestOf } from "./rpc/calls.ts";
import { OpenSnapshots } from "./snapshots/open-snapshots.ts";
import { Signal } from "./tasks.ts";

/** Requests to raise this shard's revision are batched into one log entry per this interval. */
const ADVANCE_MS = 10;
/** Maximum range scans that this member runs at once for routed requests, to bound memory. */
const SCANS_MAX = 4;
const GET_AT_BYTES_MAX = 256 * 1024;

export class Host {
  readonly handlers: Handlers;
  readonly snapshots: OpenSnapshots;
  readonly #options: ShardsOptions;
  readonly #applied = new Signal();
  readonly #scanEnded = new Signal();
  #scans = 0;
  #advancing: Promise<void> | null = null;
  #advancedAtMs = Number.NEGATIVE_INFINITY;
  #wantedRevision = 0;

  constructor(options: ShardsOptions) {
    this.#options = options;
    const port = (): ReplicaPort => options.port(null);
    const load = new LoadMeter(options.runtime);
    const census = new CensusTaker(options);
    this.snapshots = new OpenSnapshots(options);
    this.handlers = {
      propose: ({ command, writer }, deadlineMs) => {
        if (writer !== null) load.record(() => keysRead(command)[0]);
        return options.port(writer).propose(command, deadlineMs);
      },
      readBarrier: (_, deadlineMs) =>
        port()
          .readBarrier(deadlineMs)
          .then(() => null),
      boundAge: async (stale, deadlineMs) => {
        const age = await port().catchUp({ revision: null, stale }, deadlineMs);
        return age === "unknown" ? null : age;
      },
      get: (key, deadlineMs) => {
        load.record(() => key);
        return port().get(key, deadlineMs);
      },
      getMany: (keys) => port().getMany(keys),
      getAt: (request) => getEach(port(), request),
      scan: (request) => {
        load.record(() => request.start);
        return this.#scan(request);
      },
      events: ({ from, bytesMax }) => port().events(from, bytesMax),
      advance: (revision, deadlineMs) => this.#advance(revision, deadlineMs),
      awaitRevision: (revision) => this.#awaitRevision(revision),
      getLeases: (ids) => port().getLeases(ids),
      listLeases: ({ from, max }) => port().listLeases(from, max),
      countLeases: async () => (await port().summary()).leases,
      leasedKeys: ({ id, from, max }) => port().leasedKeys(id, from, max),
      timeToLive: (query, deadlineMs) => port().timeToLive(query, deadlineMs),
      idempotencyRecord: (number) => port().idempotencyRecord(number),
      readBatch: async (request, deadlineMs) => {
        await port().readBarrier(deadlineMs);
        return await readBatch(port(), options.driver().reader, request);
      },
      census: () => census.take(),
      load: async () => load.recent(),
      usage: async () => {
        const { usage, decidedMove } = this.report("leader");
        return { usage, decidedMove };
      },
      openSnapshot: (pause) => this.snapshots.open(pause),
      readSnapshot: (request) => this.snapshots.read(request),
      closeSnapshot: async (pause) => this.snapshots.close(pause),
      backup: options.backup ?? rejectAdmin,
      logins: async (cursor) => options.logins?.(cursor) ?? (await rejectAdmin()),
      adminRead: options.admin ?? rejectAdmin,
      adminChange: options.admin ?? rejectAdmin,
    };
  }

  /** Wakes the waiting calls. Call it after each applied batch, and at each tick. */
  wake(): void {
    this.#applied.notify();
  }

  members(): readonly ShardMember[] {
    const { members } = this.#options.driver().status().raft.configuration;
    return members.map(({ name, peerAddress }) => ({ name, peerAddress }));
  }

  role(): Report["role"] {
    const { raft, corrupt, removed } = this.#options.driver().status();
    if (raft.leader === null || corrupt || removed) return "leaderless";
    return raft.role === "leader" ? "leader" : "follower";
  }

  report(role: Report["role"]): Omit<Report, "reaches"> {
    const { shard, keys } = this.#options;
    const { raft, state } = this.#options.driver().status();
    const { sealingKey, reencryption } = state.settings;
    const isCompacted =
      reencryption?.next === null && state.compactRevision >= reencryption.revision;
    return {
      shard,
      term: raft.term,
      role,
      members: this.members(),
      announcement: announcementOf(keys, state),
      sealingKey,
      decidedMove: state.settings.sharding?.decided.move ?? 0,
      isReencrypted: isCompacted || keys.olderKeys.length === 0,
      freeBytes: Math.max(0, Math.floor(this.#options.freeBytes())),
      usage: role === "leader" ? this.usage().filter((one) => one.keys > 0) : [],
    };
  }

  /**
   * Returns this shard's quota usage, minus all records that it holds for a move but doesn't own.
   * The result is too low if some of those records lie outside the quota's prefix.
   */
  usage(): readonly QuotaUsage[] {
    const state = this.#options.driver().status().state.settings.sharding;
    if (state === undefined) return this.#options.usage();
    const { incoming, garbage, owned } = state;
    const foreign = incoming === null ? garbage : [...garbage, { ...incoming.move, ...incoming }];
    if (foreign.length === 0) return this.#options.usage();
    return this.#options.usage().map(({ prefix, keys, bytes }) => {
      const interval = prefixInterval(prefix);
      if (clip(owned, interval).length === 0) return { prefix, keys: 0, bytes: 0 };
      const copies = foreign.filter((one) => overlaps(one, interval));
      return {
        prefix,
        keys: copies.reduce((left, one) => Math.max(0, left - one.keys), keys),
        bytes: copies.reduce((left, one) => Math.max(0, left - one.bytes), bytes),
      };
    });
  }

  get #revision(): number {
    return this.#options.driver().status().state.revision;
  }

  async #scan(request: ScanRequest): Promise<ScanResult> {
    // Exempt key counts from the limit on concurrent scans, because they hold only one row.
    if (request.limit <= 1 && request.keysOnly) return await this.#options.port(null).scan(request);
    while (this.#scans >= SCANS_MAX) await this.#scanEnded.wait();
    this.#scans += 1;
    try {
      return await this.#options.port(null).scan(request);
    } finally {
      this.#scans -= 1;
      this.#scanEnded.notify();
    }
  }

  async #advance(revision: number, deadlineMs: number): Promise<null> {
    this.#wantedRevision = Math.max(this.#wantedRevision, revision);
    while (this.#revision < revision) {
      this.#advancing ??= this.#proposeAdvance(deadlineMs).finally(() => {
        this.#advancing = null;
      });
      await this.#advancing;
    }
    return null;
  }

  async #proposeAdvance(deadlineMs: number): Promise<void> {
    const { runtime } = this.#options;
    const waitMs = this.#advancedAtMs + ADVANCE_MS - runtime.monotonicMs();
    if (waitMs > 0) await sleep(runtime, waitMs);
    this.#advancedAtMs = runtime.monotonicMs();
    const step = { type: "advance", revision: this.#wantedRevision } as const;
    const result = await this.#options
      .port(null)
      .propose({ type: "shard", step }, deadlineMs)
      .catch(tolerate);
    // Report any failure as NO_LEADER, since advancing the revision is safe to retry.
    if (result?.type !== "settings")
      throw new ReplicaError("NO_LEADER", "it couldn't advance its revision");
  }

  async #awaitRevision(revision: number): Promise<null> {
    const deadline = new Deadline(this.#options.runtime, REPORT_MS.leader);
    while (this.#revision <= revision && !deadline.hasPassed) await this.#applied.wait();
    return null;
  }
}

function rejectAdmin(): Promise<never> {
  return Promise.reject(new ReplicaError("STARTING", "this node serves no forwarded requests"));
}

async function getEach(
  port: ReplicaPort,
  { reads, window }: RequestOf<"getAt">,
): Promise<readonly GetResult[]> {
  const results: GetResult[] = [];
  let bytes = 0;
  for (const { key, revision } of reads) {
    const result = await port.getAt(key, revision, window);
    results.push(result);
    bytes += result.type === "found" ? result.record.value.length : 0;
    if (bytes >= GET_AT_BYTES_MAX) break;
  }
  return results;
}
