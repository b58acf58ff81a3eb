/** Requests and responses of `/v1/shards` (docs/sharding.md). */
import Type from "typebox";
import { count, flag, nullable, strict, text } from "./fields.ts";
import { type DocumentOf, jsonKey, jsonObject, keyFields } from "./schema.ts";

/** How long a shard that gave up all its keys still serves their old revisions, by default. */
export const SHARD_RETAIN_MS_DEFAULT = 600_000;

const name = Type.String({ minLength: 1, maxLength: 300 });
const addressFields = {
  clusterId: Type.String({
    pattern: "^[0-9a-f]{32}$",
    description: "The shard's cluster ID. The ID of shard 0 also identifies the store",
  }),
  members: Type.Array(Type.Object({ name, peerAddress: name }, strict), {
    minItems: 1,
    maxItems: 16,
    description: "The shard's current members. Later membership changes are followed automatically",
  }),
};

/** How to reach a shard. `GET /v1/cluster` on one of its nodes has these fields. */
export type ShardAddress = DocumentOf<typeof address>;
const address = jsonObject(addressFields, strict);

/** Body of `PUT /v1/shards`. An omitted field keeps its value. */
export type ShardingRequest = DocumentOf<typeof shardingRequestSchema>;
export const shardingRequestSchema = jsonObject(
  {
    shards: Type.Optional(
      Type.Array(address, {
        maxItems: 15,
        description:
          "The shards from 1 on. A new shard must be empty. Unlisted ones are drained and removed",
      }),
    ),
    prefixes: Type.Optional(
      Type.Array(Type.String({ maxLength: 256 }), {
        maxItems: 64,
        description:
          "Hints: the balancer keeps each directory directly below them on one shard if it can. " +
          "Each is empty or ends in `/`",
      }),
    ),
    balance: Type.Optional(
      flag("Enables the balancer (default). If false, ranges move only on request or for a drain"),
    ),
    clearLosses: Type.Optional(flag("If true, empties the list of the latest recovery's `losses`")),
    retainMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 86_400_000,
        description: "How long a drained shard still serves its history. Ten minutes by default",
      }),
    ),
  },
  strict,
);

/** Body of `POST /v1/shards/recover`. */
export type RecoverShardsRequest = DocumentOf<typeof recoverShardsRequestSchema>;
export const recoverShardsRequestSchema = jsonObject(
  {
    shards: Type.Array(address, {
      minItems: 2,
      maxItems: 16,
      description:
        "All shards, from 0 on. Each is the cluster in the shard map, or one built to replace it",
    }),
  },
  strict,
);

/** Body of `POST /v1/shards/move`. */
export type MoveRequest = DocumentOf<typeof moveRequestSchema>;
export const moveRequestSchema = jsonObject(
  {
    prefix: Type.String({
      maxLength: 512,
      description: "The prefix of the keys to move",
    }),
    shard: count("The number of the target shard"),
    dedicated: Type.Optional(
      flag(
        "Whether to reserve the shard for the prefix. Other keys then move off it, and the " +
          "balancer ignores it until the prefix is moved again. Shard 0 can't be reserved",
      ),
    ),
  },
  strict,
);

/** A range of keys. */
export type KeyBounds = Pick<ShardRange, "start" | "end">;
const boundFields = {
  start: Type.Object(keyFields, { description: "The first key of the range, inclusive" }),
  end: nullable(jsonKey, "The end of the range, exclusive. Null means no upper bound"),
};

/** Usage estimates from a background scan and from samples. They're 0 while the shard is down. */
export type ShardUsage = Pick<ShardRange, "keys" | "bytes" | "requestsPerSecond">;
const usageFields = {
  keys: count("The estimated number of keys"),
  bytes: count("The estimated size of the keys and their encrypted values, without the history"),
  requestsPerSecond: count("The request rate, averaged over about ten seconds"),
};

/** One shard, as the responding node sees it. */
export type ShardStatus = DocumentOf<typeof shardStatus>;
const shardStatus = jsonObject({
  ...addressFields,
  ...usageFields,
  number: count("The shard's number, from 0 to 15"),
  phase: Type.Enum(["filling", "active", "draining"], {
    description:
      "A `filling` shard is new and receives its share of keys. A `draining` one will be removed",
  }),
  available: flag("False if requests for the shard's keys fail with SHARD_UNAVAILABLE"),
  rolledBack: Type.Optional(
    flag("True if the shard has lost committed writes. It's unavailable until it's recovered"),
  ),
  dedicatedTo: Type.Optional(text("The prefix for which the shard is reserved")),
  leader: nullable(Type.String(), "The name of the shard's leader, if one is known"),
  revision: count("The shard's latest known revision"),
  freeBytes: count("The free disk space beyond the reserve, on the member that has the least"),
});

/** A key range and the shard that owns it. */
export type ShardRange = DocumentOf<typeof range>;
const range = jsonObject({
  ...boundFields,
  ...usageFields,
  shard: count("The number of the shard that owns the range"),
});

/** The status of moving one key range between shards. */
export type MoveStatus = DocumentOf<typeof move>;
const move = jsonObject({
  ...boundFields,
  id: count("The move's ID, which is higher than that of every earlier move"),
  from: count("The number of the source shard"),
  to: count("The number of the target shard"),
  reason: Type.Enum(["manual", "fill", "drain", "bytes", "requests"], {
    description: "Why the range moves. `bytes`, `requests`: balancing",
  }),
  phase: Type.Enum(["copying", "switching", "purging", "canceling", "finished", "canceled"], {
    description: "The move's phase. Writes to the range wait during `switching`",
  }),
  copiedBytes: count("The size of the keys and values that the target shard has received"),
  totalBytes: count("The estimated size of the range. It's never below `copiedBytes`"),
  startedAt: text("When the move started (RFC 3339)"),
  cancelReason: text("Why the move was canceled. Empty unless it's `canceling` or `canceled`"),
});

/** A key range whose shard was lost and replaced. */
export type RangeLoss = DocumentOf<typeof loss>;
const loss = jsonObject({
  ...boundFields,
  lost: Type.Enum(["recentWrites", "someKeys", "allKeys"], {
    description:
      "`recentWrites`: the range was set back to an older copy, which may lack the latest " +
      "writes, including its part of a transaction whose other parts remain. " +
      "`someKeys`: only a move's partial copy was left, so keys may be missing or " +
      "outdated. `allKeys`: the range was emptied",
  }),
});

const hotspot = Type.Object({
  shard: Type.Integer({ minimum: 0 }),
  key: jsonKey,
});

/** Response of `GET /v1/shards`, and of the requests that change shards. */
export type ShardsResponse = DocumentOf<typeof shardsResponseSchema>;
export const shardsResponseSchema = jsonObject(
  {
    version: count(
      "The shard map's version. A node that can't reach shard 0 may have an older one",
    ),
    confirmed: flag(
      "Whether a linearizable read on shard 0 confirmed that the version is the latest",
    ),
    retainMs: count("How long a drained shard still serves its history"),
    prefixes: Type.Array(Type.String(), { description: "The hints for the balancer" }),
    balance: flag("Whether the balancer is on"),
    settled: flag("True if no shard is filling or draining, and no move is running or requested"),
    shards: Type.Array(shardStatus, {
      description: "Indexed by number. An unsharded store has one",
    }),
    ranges: Type.Array(range, {
      description:
        "In key order. One may be missing if it's switching or its shard was never reached",
    }),
    requested: nullable(
      Type.Object({ ...boundFields, shard: count("The number of the target shard") }),
      "The move that an administrator requested. It takes one move per shard that has its keys",
    ),
    move: nullable(move, "The running move"),
    lastMove: nullable(move, "The latest move that has ended"),
    losses: Type.Array(loss, {
      description: "The ranges that the latest recovery of shards has affected, in key order",
    }),
    hotspots: Type.Array(hotspot, { description: "Keys so busy that they overload a shard" }),
  },
  { title: "ShardsResponse" },
);

/** Response of `GET /v1/shards/locate`. */
export type KeyLocation = DocumentOf<typeof keyLocationSchema>;
export const keyLocationSchema = jsonObject({
  shard: count("The number of the shard that owns the key"),
});
