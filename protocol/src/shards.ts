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
  /** Each shard is a cluster with an ID of its own. That of shard 0 identifies the store. */
  readonly clusterId: string;
  /** Later changes of the membership are followed automatically. */
  readonly members: readonly { readonly name: string; readonly peerAddress: string }[];
}

/** Body of `PUT /v1/shards`. */
export interface ShardingRequest {
  /** Each directory or key directly below one of these is a partition. `""` or ending in `/`. */
  readonly prefixes: readonly string[];
  /** Shards 1, 2 and so on. A new one must be empty. Higher shards are drained and removed. */
  readonly shards: readonly ShardAddress[];
  /** Default true. If false, ranges move only on request, or to drain a shard. */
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
  /** All shards, from shard 0 on. Each is the map's cluster, or one that was salvaged from it. */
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
  /** All keys with this prefix move. It must not cut a partition. */
  readonly prefix: string;
  /** The number of the target. */
  readonly shard: number;
}

/** JSON schema of {@link MoveRequest}. */
export const moveRequestSchema: JsonSchema<MoveRequest> = schemaOf<MoveRequest>()(
  Type.Object({ prefix: Type.String({ maxLength: 512 }), shard: count }, strict),
);

/** A range of keys. */
export interface KeyBounds {
  /** Inclusive. */
  readonly start: JsonKey;
  /** Exclusive. null: to the last key. */
  readonly end: JsonKey | null;
}

/** Estimates from a background scan and from samples. They're 0 while the shard is down. */
export interface ShardUsage {
  /** The number of keys. */
  readonly keys: number;
  /** Of the keys and their encrypted values, without the history. */
  readonly bytes: number;
  /** Averaged over about ten seconds. */
  readonly requestsPerSecond: number;
}

/** One shard, as the responding node sees it. */
export interface ShardStatus extends ShardAddress, ShardUsage {
  /** From 0 to 15. */
  readonly number: number;
  /** `filling`: it's new, and gets its share. `draining`: it's about to be removed. */
  readonly phase: "filling" | "active" | "draining";
  /** False if requests for its keys fail with SHARD_UNAVAILABLE. */
  readonly available: boolean;
  /** The name of its leader, if one is known. */
  readonly leader: string | null;
  /** Its latest known revision. */
  readonly revision: number;
  /** Disk space beyond the reserve, on the member with the least. */
  readonly freeBytes: number;
}

/** A range and its owner. */
export interface ShardRange extends KeyBounds, ShardUsage {
  /** The number of the owner. */
  readonly shard: number;
}

/** The transfer of one range. */
export interface MoveStatus extends KeyBounds {
  /** Higher than that of every earlier move. */
  readonly id: number;
  /** The number of the source. */
  readonly from: number;
  /** The number of the target. */
  readonly to: number;
  /** `gather`: its prefix is being removed. `bytes` and `requests`: the balancer chose it. */
  readonly reason: "manual" | "fill" | "drain" | "gather" | "bytes" | "requests";
  /** Writes to the range wait while it's `switching`. */
  readonly phase: "copying" | "switching" | "purging" | "canceling" | "finished" | "canceled";
  /** Of the keys and values that the target has. */
  readonly copiedBytes: number;
  /** An estimate, which is never below `copiedBytes`. */
  readonly totalBytes: number;
  /** RFC 3339. */
  readonly startedAt: string;
  /** Empty unless it's `canceling` or `canceled`. */
  readonly cancelReason: string;
}

/** Response of `GET /v1/shards`, and of the requests that change shards. */
export interface ShardsResponse {
  /** Grows with each request and move. A node that can't reach shard 0 may report an older one. */
  readonly version: number;
  /** Whether shard 0 has confirmed, with a linearizable read, that this version is the latest. */
  readonly confirmed: boolean;
  /** See {@link ShardingRequest.retainMs}. */
  readonly retainMs: number;
  /**
   * With prefixes and one shard: the clients whose requests a second shard would reject. Each node
   * reports those that it has served since its start, at most the latest 32.
   */
  readonly dryRun: readonly {
    readonly subject: string;
    readonly issuer: string;
    readonly requests: number;
    /** Two partitions of the latest request, in words. */
    readonly partitions: string;
    /** RFC 3339. */
    readonly lastSeen: string;
  }[];
  /** The declared prefixes in force. */
  readonly prefixes: readonly string[];
  /** Those that replace them once the partitions of removed ones are on shard 0, or null. */
  readonly pendingPrefixes: readonly string[] | null;
  /** Whether the balancer is on. */
  readonly balance: boolean;
  /** True if no shard is filling or draining, and no move is running or requested. */
  readonly settled: boolean;
  /** By number. An unsharded store has one. */
  readonly shards: readonly ShardStatus[];
  /** In key order. One that is switching, or whose shard was never reached, may be missing. */
  readonly ranges: readonly ShardRange[];
  /** What an administrator has asked for. It takes one move for each present owner. */
  readonly requested: (KeyBounds & { readonly shard: number }) | null;
  /** The running move. */
  readonly move: MoveStatus | null;
  /** The latest move that has ended. */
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
  /** The directory or key that names its partition. null: it's outside all declared prefixes. */
  readonly partition: JsonKey | null;
  /** The number of the shard that owns it. */
  readonly shard: number;
}

/** JSON schema of {@link KeyLocation}. */
export const keyLocationSchema: JsonSchema<KeyLocation> = schemaOf<KeyLocation>()(
  Type.Object({ partition: Type.Union([key, Type.Null()]), shard: count }),
);
