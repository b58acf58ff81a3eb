/** Requests and responses of `/v1/shards` (docs/sharding.md). */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** How long a drained shard serves its history by default: ten minutes. */
export const SHARD_RETAIN_MS_DEFAULT = 600_000;

const strict = { additionalProperties: false } as const;
const count = Type.Integer({ minimum: 0 });
const key = Type.Object({
  key: Type.Optional(Type.String()),
  keyBase64: Type.Optional(Type.String()),
});
const bounds = { start: key, end: Type.Union([key, Type.Null()]) };
const name = Type.String({ minLength: 1, maxLength: 300 });
const address = {
  clusterId: Type.String({ pattern: "^[0-9a-f]{32}$" }),
  members: Type.Array(Type.Object({ name, peerAddress: name }, strict), {
    minItems: 1,
    maxItems: 16,
  }),
};

/** How to reach a shard. `GET /v1/cluster` on one of its nodes has these fields. */
export interface ShardAddress {
  /** The shard's cluster ID. The ID of shard 0 also identifies the store. */
  readonly clusterId: string;
  /** The shard's current members. Later membership changes are followed automatically. */
  readonly members: readonly { readonly name: string; readonly peerAddress: string }[];
}

/** Body of `PUT /v1/shards`. */
export interface ShardingRequest {
  /** The prefixes whose direct children are partitions. Each is empty or ends in `/`. */
  readonly prefixes: readonly string[];
  /** The shards from 1 on. A new shard must be empty. Unlisted ones are drained and removed. */
  readonly shards: readonly ShardAddress[];
  /** Enables the balancer (default). If false, ranges move only on request or to drain a shard. */
  readonly balance?: boolean;
  /** How long a drained shard still serves its history. See {@link SHARD_RETAIN_MS_DEFAULT}. */
  readonly retainMs?: number;
}

/** JSON schema of {@link ShardingRequest}. */
export const shardingRequestSchema: JsonSchema<ShardingRequest> = schemaOf<ShardingRequest>()(
  Type.Object(
    {
      prefixes: Type.Array(Type.String({ maxLength: 256 }), { maxItems: 64 }),
      shards: Type.Array(Type.Object(address, strict), {
        maxItems: 15,
        description: "All but shard 0",
      }),
      balance: Type.Optional(Type.Boolean()),
      retainMs: Type.Optional(Type.Integer({ minimum: 0, maximum: 86_400_000 })),
    },
    strict,
  ),
);

/** Body of `POST /v1/shards/recover`. */
export interface RecoverShardsRequest {
  /** All shards, from 0 on. Each is the cluster in the shard map, or one salvaged from it. */
  readonly shards: readonly ShardAddress[];
}

/** JSON schema of {@link RecoverShardsRequest}. */
export const recoverShardsRequestSchema: JsonSchema<RecoverShardsRequest> =
  schemaOf<RecoverShardsRequest>()(
    Type.Object(
      { shards: Type.Array(Type.Object(address, strict), { minItems: 2, maxItems: 16 }) },
      strict,
    ),
  );

/** Body of `POST /v1/shards/move`. */
export interface MoveRequest {
  /** The prefix of the keys to move. It must not split a partition. */
  readonly prefix: string;
  /** The number of the target shard. */
  readonly shard: number;
}

/** JSON schema of {@link MoveRequest}. */
export const moveRequestSchema: JsonSchema<MoveRequest> = schemaOf<MoveRequest>()(
  Type.Object({ prefix: Type.String({ maxLength: 512 }), shard: count }, strict),
);

/** A range of keys. */
export interface KeyBounds {
  /** The first key of the range, inclusive. */
  readonly start: JsonKey;
  /** The end of the range, exclusive. Null means no upper bound. */
  readonly end: JsonKey | null;
}

/** Usage estimates from a background scan and from samples. They're 0 while the shard is down. */
export interface ShardUsage {
  /** The number of keys. */
  readonly keys: number;
  /** The size of the keys and their encrypted values, without the history. */
  readonly bytes: number;
  /** The request rate, averaged over about ten seconds. */
  readonly requestsPerSecond: number;
}

/** One shard, as the responding node sees it. */
export interface ShardStatus extends ShardAddress, ShardUsage {
  /** The shard's number, from 0 to 15. */
  readonly number: number;
  /** A `filling` shard is new and receives its share of keys. A `draining` one will be removed. */
  readonly phase: "filling" | "active" | "draining";
  /** False if requests for the shard's keys fail with SHARD_UNAVAILABLE. */
  readonly available: boolean;
  /** The name of the shard's leader, if one is known. */
  readonly leader: string | null;
  /** The shard's latest known revision. */
  readonly revision: number;
  /** The free disk space beyond the reserve, on the shard's member that has the least. */
  readonly freeBytes: number;
}

/** A key range and the shard that owns it. */
export interface ShardRange extends KeyBounds, ShardUsage {
  /** The number of the shard that owns the range. */
  readonly shard: number;
}

/** The status of moving one key range between shards. */
export interface MoveStatus extends KeyBounds {
  /** The move's ID, which is higher than that of every earlier move. */
  readonly id: number;
  /** The number of the source shard. */
  readonly from: number;
  /** The number of the target shard. */
  readonly to: number;
  /** Why the range moves. `gather`: its prefix is being removed. `bytes`, `requests`: balancing. */
  readonly reason: "manual" | "fill" | "drain" | "gather" | "bytes" | "requests";
  /** The move's phase. Writes to the range wait during `switching`. */
  readonly phase: "copying" | "switching" | "purging" | "canceling" | "finished" | "canceled";
  /** The size of the keys and values that the target shard has received. */
  readonly copiedBytes: number;
  /** The estimated size of the range. It's never below `copiedBytes`. */
  readonly totalBytes: number;
  /** When the move started (RFC 3339). */
  readonly startedAt: string;
  /** Why the move was canceled. Empty unless its phase is `canceling` or `canceled`. */
  readonly cancelReason: string;
}

/** Response of `GET /v1/shards`, and of the requests that change shards. */
export interface ShardsResponse {
  /** The shard map's version. A node that can't reach shard 0 may report an older one. */
  readonly version: number;
  /** Whether shard 0 has confirmed, with a linearizable read, that this version is the latest. */
  readonly confirmed: boolean;
  /** How long a drained shard serves its history. See {@link ShardingRequest.retainMs}. */
  readonly retainMs: number;
  /**
   * With prefixes and one shard: the clients whose requests a second shard would reject. Each node
   * reports those that it has served since its start, at most the latest 32.
   */
  readonly dryRun: readonly {
    readonly subject: string;
    readonly issuer: string;
    readonly requests: number;
    /** A description of two partitions that the client's latest request spanned. */
    readonly partitions: string;
    /** When the client last sent such a request (RFC 3339). */
    readonly lastSeen: string;
  }[];
  /** The declared prefixes in force. */
  readonly prefixes: readonly string[];
  /** The next prefixes, which apply once the removed ones' keys are on shard 0. Null if none. */
  readonly pendingPrefixes: readonly string[] | null;
  /** Whether the balancer is on. */
  readonly balance: boolean;
  /** True if no shard is filling or draining, and no move is running or requested. */
  readonly settled: boolean;
  /** The shards, indexed by number. An unsharded store has one. */
  readonly shards: readonly ShardStatus[];
  /** The ranges in key order. Those that are switching or on unseen shards may be missing. */
  readonly ranges: readonly ShardRange[];
  /** The move that an administrator requested. It takes one move per shard that has its keys. */
  readonly requested: (KeyBounds & { readonly shard: number }) | null;
  /** The range move that is running, if any. */
  readonly move: MoveStatus | null;
  /** The latest range move that has ended, if any. */
  readonly lastMove: MoveStatus | null;
  /** Partitions that keep a shard out of balance. `partition` is null for the default one. */
  readonly hotspots: readonly {
    readonly shard: number;
    readonly kind: "hot" | "large";
    readonly partition: JsonKey | null;
  }[];
}

const usage = { keys: count, bytes: count, requestsPerSecond: count };
const move = Type.Union([
  Type.Object({
    ...bounds,
    id: count,
    from: count,
    to: count,
    reason: Type.Enum(["manual", "fill", "drain", "gather", "bytes", "requests"]),
    phase: Type.Enum(["copying", "switching", "purging", "canceling", "finished", "canceled"]),
    copiedBytes: count,
    totalBytes: count,
    startedAt: Type.String(),
    cancelReason: Type.String(),
  }),
  Type.Null(),
]);

/** JSON schema of {@link ShardsResponse}. */
export const shardsResponseSchema: JsonSchema<ShardsResponse> = schemaOf<ShardsResponse>()(
  Type.Object({
    version: count,
    confirmed: Type.Boolean(),
    retainMs: count,
    dryRun: Type.Array(
      Type.Object({
        subject: Type.String(),
        issuer: Type.String(),
        requests: count,
        partitions: Type.String(),
        lastSeen: Type.String(),
      }),
    ),
    prefixes: Type.Array(Type.String()),
    pendingPrefixes: Type.Union([Type.Array(Type.String()), Type.Null()]),
    balance: Type.Boolean(),
    settled: Type.Boolean(),
    shards: Type.Array(
      Type.Object({
        ...address,
        ...usage,
        number: count,
        phase: Type.Enum(["filling", "active", "draining"]),
        available: Type.Boolean(),
        leader: Type.Union([Type.String(), Type.Null()]),
        revision: count,
        freeBytes: count,
      }),
    ),
    ranges: Type.Array(Type.Object({ ...bounds, ...usage, shard: count })),
    requested: Type.Union([Type.Object({ ...bounds, shard: count }), Type.Null()]),
    move,
    lastMove: move,
    hotspots: Type.Array(
      Type.Object({
        shard: count,
        kind: Type.Enum(["hot", "large"]),
        partition: Type.Union([key, Type.Null()]),
      }),
    ),
  }),
);

/** Response of `GET /v1/shards/locate`. */
export interface KeyLocation {
  /** The directory or key that names the key's partition. Null outside all declared prefixes. */
  readonly partition: JsonKey | null;
  /** The number of the shard that owns the key. */
  readonly shard: number;
}

/** JSON schema of {@link KeyLocation}. */
export const keyLocationSchema: JsonSchema<KeyLocation> = schemaOf<KeyLocation>()(
  Type.Object({ partition: Type.Union([key, Type.Null()]), shard: count }),
);
