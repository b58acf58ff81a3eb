/** Who causes a store's load, and what its requests wait for: the response to `GET /v1/load`. */
import Type from "typebox";
import { integer, nullable, silentMembers, strict, text } from "./fields.ts";
import { type DocumentOf, jsonObject, keyFields } from "./schema.ts";
import { watchGroupSchema } from "./watch-stats.ts";

/**
 * The kinds of requests. Each method of each API declares one, and a `read` of a range is a `list`.
 * A `stream` lasts as long as its client likes. `admin` includes logins and health checks.
 */
export const requestKinds = ["read", "list", "write", "transaction", "stream", "admin"] as const;
/** One of {@link requestKinds}. */
export type RequestKind = (typeof requestKinds)[number];

const number = (description: string) => Type.Number({ description });

/** The time that requests have spent in each stage, in milliseconds. */
export type StageTimes = DocumentOf<typeof stageTimes>;
const stageTimes = jsonObject({
  receiving: number("Receiving the request from the client"),
  admission: number("Waiting for the client's turn, or for one of its limits"),
  execution: number("Reading, encrypting and decrypting on this node"),
  leader: number("Waiting for a leader to take a write, or to confirm a read"),
  log: number("Replicating a write to the disks of a majority"),
  apply: number("Waiting until this node has applied the log"),
  shards: number("Waiting for another shard, or for shard 0's sequencer"),
  sending: number("Encoding the response, and waiting for the client to read it"),
});
/** A stage of a request. */
export type StageName = keyof StageTimes;

const usageFields = {
  requests: number("Number of requests"),
  bytes: number("Size of the requests and the responses"),
  rows: number("Number of keys that were scanned"),
  rangeMs: number("Time to apply writes that compare or delete ranges, whose rows aren't counted"),
  ms: number("Sum of the requests' durations, without streams"),
  conflicts: number("Number of writes whose condition didn't hold"),
};
/** What some requests have cost. */
export type Usage = { readonly [Name in keyof typeof usageFields]: number };

const clientFields = {
  subject: Type.String(),
  issuer: Type.String(),
  tenant: Type.Optional(text("Prefix of the client's tenant")),
  address: text("IP address from which the client has called"),
};

/** The load that one client causes. */
export type ClientLoad = DocumentOf<typeof clientLoad>;
const clientLoad = jsonObject({ ...clientFields, ...usageFields });

/** The load on one key or prefix. Only its first 256 bytes count. */
export type KeyLoad = DocumentOf<typeof keyLoad>;
const keyLoad = jsonObject({
  ...keyFields,
  subject: text("The client that has caused most of this load, if one has"),
  ...usageFields,
});

/** A request that took longer than `monitoring.slowRequestMs`. */
export type SlowRequest = DocumentOf<typeof slowRequest>;
const slowRequest = jsonObject({
  at: number("When the request ended, in Unix milliseconds"),
  method: Type.String(),
  kind: Type.Enum(requestKinds),
  code: text("OK, CANCELED, or the error code"),
  ...clientFields,
  ...keyFields,
  bytes: usageFields.bytes,
  rows: usageFields.rows,
  ms: number("Duration"),
  stages: stageTimes,
});

/** The state of a node's resources: medians of the last ten seconds, or null without samples. */
export type Resources = DocumentOf<typeof resources>;
const resources = jsonObject({
  zone: text("The member's zone. Empty if it has none"),
  cpuShare: number("Share of the time in which the main thread ran, from 0 to 1"),
  cpuWaitShare: number("Share of the time in which it had work, but got no processor"),
  frozenMs: number("Total time of repeated stalls in which the main thread didn't run"),
  loopDelayMs: number("Mean delay of the event loop"),
  loopStallMs: number("Longest delay of the event loop in the last minute"),
  syncMs: nullable(Type.Number(), "Mean duration of a log write"),
  writeStallShare: number("Share of the time in which RocksDB held back writes"),
  compactionDebtBytes: number("Bytes that RocksDB has yet to rewrite"),
  cacheHitShare: nullable(Type.Number(), "Share of RocksDB's blocks that came from its cache"),
  links: Type.Array(Type.Object({ name: Type.String(), roundTripMs: Type.Number() }), {
    description: "The shortest recent round trip to each member of the shard",
  }),
});

/** How long a node's requests have waited in the last ten seconds. */
export type Delays = DocumentOf<typeof delays>;
const delays = jsonObject({
  seconds: integer("Seconds in which a request was far slower than its size explains"),
  stages: stageTimes,
  shards: Type.Array(Type.Object({ shard: Type.Integer(), ms: Type.Number() }), {
    description: "The typical time that a small request has waited for each shard",
  }),
});

/** The requests that one node has served recently. The busiest come first. */
export type MemberLoad = DocumentOf<typeof memberLoad>;
const memberLoad = jsonObject({
  name: Type.String(),
  shard: Type.Integer(),
  periodMs: number("The period that the usage covers: 15 to 30 s"),
  total: Type.Object(usageFields),
  clients: Type.Array(clientLoad),
  prefixes: Type.Array(keyLoad, { description: "Estimated from samples. Prefixes are nested" }),
  keys: Type.Array(keyLoad, { description: "Estimated from samples" }),
  slow: Type.Array(slowRequest, { description: "From the last ten minutes, the latest first" }),
  watches: Type.Array(watchGroupSchema, { description: "Those that are furthest behind" }),
  resources: Type.Optional(resources),
  delays: Type.Optional(delays),
});

/** Response to `GET /v1/load`. A tenant gets only its own requests, and nothing about the nodes. */
export type StoreLoad = DocumentOf<typeof storeLoadSchema>;
export const storeLoadSchema = jsonObject(
  { members: Type.Array(memberLoad), silent: silentMembers },
  { title: "StoreLoad" },
);

/** The levels of a node's log, the most detailed first. */
export const logLevels = ["trace", "debug", "info", "warn", "error", "fatal"] as const;

/** Body of `PUT /v1/cluster/log-level`. */
export type LogLevelBody = DocumentOf<typeof logLevelBodySchema>;
export const logLevelBodySchema = jsonObject(
  {
    level: Type.Enum(logLevels),
    durationMs: Type.Integer({
      minimum: 1,
      maximum: 7 * 86_400_000,
      description: "Time after which the setting `logLevel` applies again",
    }),
    member: Type.Optional(text("ID or name of the only member to change")),
  },
  { ...strict, title: "LogLevelBody" },
);

/** Response to `PUT /v1/cluster/log-level`. */
export type LogLevels = DocumentOf<typeof logLevelsSchema>;
export const logLevelsSchema = jsonObject(
  {
    members: Type.Array(Type.Object({ name: Type.String(), level: Type.String() })),
    silent: silentMembers,
  },
  { title: "LogLevels" },
);
