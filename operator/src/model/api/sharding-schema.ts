/** Schemas of `spec.sharding`, `spec.shardOf` and `status.sharding`. */
import Type from "typebox";
import { SHARDS_MAX } from "../names.ts";
import { checked, count, flag, list, objectName, oneOf, string, text, whole } from "./fields.ts";

const prefix = text("A prefix, such as `users/`.", {
  min: 0,
  max: 128,
  rules: [
    {
      rule: "self == '' || self.endsWith('/')",
      message: `must end with '/', such as users/, or be "" for all top-level directories`,
    },
  ],
});

export const shardingSchema = Type.Object(
  {
    shards: whole("Number of shards, each with `replicas` nodes. A change moves the data.", {
      min: 1,
      max: SHARDS_MAX,
      default: 1,
    }),
    prefixes: Type.Optional(
      list(prefix, {
        description:
          "Hints: the balancer keeps each directory directly below them on one shard if it can. " +
          "If omitted, the store keeps its current hints, which `kv shards` can set.",
        max: 32,
        unique: "value",
      }),
    ),
    balance: flag("Whether ranges move by themselves to even out size and load.", true),
    retainSeconds: whole(
      "How long a drained shard serves its history before it is deleted. Seconds.",
      { min: 10, max: 86_400, default: 600 },
    ),
  },
  {
    description:
      "Spreads the keys over several Raft groups behind the same Service. Adding this field " +
      "rolls the pods. Removing it moves all data to shard 0 first.",
  },
);

export const shardOfSchema = Type.Object(
  {
    name: objectName("Name of the parent."),
    uid: text("UID of the parent, which owns this shard's objects.", { max: 64 }),
    number: Type.Integer({
      description: "Number of this shard.",
      minimum: 1,
      maximum: SHARDS_MAX - 1,
    }),
    joined: flag("The store has this shard, so it must never start empty again.", false),
    leaving: Type.Optional(
      Type.Boolean({ description: "The store lacks this shard, and asks if it's empty." }),
    ),
    restoreTime: Type.Optional(text("Identifies the restore of all shards.", { max: 64 })),
    restartedAt: Type.Optional(text("The parent's last `kubectl rollout restart`.", { max: 64 })),
  },
  {
    description:
      "Set by the operator on the KVCluster of each further shard. Edit the parent instead: " +
      "changes to a shard have no effect, and are reverted.",
    ...checked([
      {
        rule: "self.name == oldSelf.name && self.number == oldSelf.number",
        message: "name and number are immutable: change spec.sharding of the parent instead",
      },
    ]),
  },
);

const shard = Type.Object({
  number: count("Number of the shard."),
  name: string("Name of its KVCluster and StatefulSet."),
  state: oneOf("`Starting` and `Removing` shards aren't part of the store.", {
    values: ["Starting", "Filling", "Active", "Draining", "Removing"],
  }),
  available: Type.Boolean({
    description: "Whether it's up. To serve keys, it also needs shard 0.",
  }),
  rolledBackId: Type.Optional(string("Its cluster ID, if shard 0 reports it as rolled back.")),
  ranges: Type.Optional(count("Key ranges that it owns.")),
  size: Type.Optional(string("Estimated size of its keys and values, such as `910Mi`.")),
  leaderNode: Type.Optional(string("Kubernetes node of its leader.")),
});

export const emptyClaims = list(string("UID of a volume claim."), {
  description: "The claims of a leaving shard that it has confirmed to hold no keys.",
  max: 64,
});

const transient = Type.Object({
  number: count("Number of the shard."),
  clusterId: Type.Optional(string("Its cluster ID, if it is leaving.")),
  emptyClaims: Type.Optional(emptyClaims),
});

const move = Type.Object(
  {
    from: count("Number of the source."),
    to: count("Number of the target."),
    phase: string("`copying`, `switching`, `purging` or `canceling`."),
    percent: count("Part of the range that is copied."),
    summary: string("The same, for display."),
  },
  { description: "The range that is moving." },
);

export const shardingStatusSchema = Type.Object(
  {
    ready: string("`AVAILABLE/DESIRED` shards, for display."),
    mapVersion: count("Latest version of the store's shard map that the operator has seen."),
    mapClusterId: Type.Optional(string("Cluster ID of shard 0 in that map.")),
    shards: list(shard, { description: "All shards.", max: SHARDS_MAX }),
    move: Type.Optional(move),
    losses: Type.Optional(
      count("Number of losses of the last recovery that `kv shards` lists, until they're cleared."),
    ),
    unrestored: Type.Optional(
      list(count("Number of a shard."), {
        description: "Shards that are still to be restored, if the backup has them.",
        max: SHARDS_MAX,
      }),
    ),
    restoreTime: Type.Optional(string("Identifies the unfinished restore of all shards.")),
    restoreRequest: Type.Optional(string("Hash of the settings of that restore.")),
    transient: Type.Optional(
      list(transient, {
        description:
          "Shards that are starting or leaving. A recreated parent deletes their objects if the " +
          "store doesn't have them.",
        max: SHARDS_MAX,
      }),
    ),
  },
  { description: "Set on the parent of a sharded store. Its other fields describe shard 0." },
);
