/**
 * Schema of `spec.settings`: the node settings that depend on how a store is used. A node accepts
 * every combination within these bounds (`node-config.test.ts`).
 */
import { ORIGIN_PATTERN } from "@kvcluster/protocol";
import Type, { type TInteger, type TOptional } from "typebox";
import { checked, emptiable, list, oneOf, text } from "./fields.ts";

const MEBIBYTE = 1024 * 1024;
/** Longest key that `limits.keyBytesMax` can allow. */
export const KEY_BYTES_MAX_MAX = 8192;

function setting(
  description: string,
  { min = 0, max }: { readonly min?: number; readonly max: number },
): TOptional<TInteger> {
  return Type.Optional(Type.Integer({ description, minimum: min, maximum: max }));
}

function visibility(description: string) {
  return Type.Optional(oneOf(description, { values: ["hidden", "shown"] }));
}

export const settingsSchema = Type.Object(
  {
    limits: Type.Optional(
      Type.Object(
        {
          keyBytesMax: setting("Maximum size of a key.", { min: 16, max: KEY_BYTES_MAX_MAX }),
          valueBytesMax: setting("Maximum size of a value.", { min: 1024, max: 8 * MEBIBYTE }),
          batchOperationsMax: setting("Maximum number of operations in a batch.", {
            min: 1,
            max: 10_000,
          }),
          pageItemsMax: setting("Maximum number of items in a page.", { min: 100, max: 100_000 }),
          rangeDeleteKeysMax: setting("Maximum number of keys in a range delete.", {
            min: 1,
            max: 1_000_000,
          }),
          connectionsMax: setting("Maximum number of HTTP connections of a node.", {
            min: 64,
            max: 1_000_000,
          }),
          requestsInFlightMax: setting("Maximum number of requests in flight on a node.", {
            min: 64,
            max: 1_000_000,
          }),
          leasesMax: setting("Maximum number of leases. Each write with a ttl has one.", {
            min: 1,
            max: 1_000_000,
          }),
        },
        { description: "Limits of requests.", ...emptiable },
      ),
    ),
    storage: Type.Optional(
      Type.Object(
        {
          blockCacheBytes: setting("Cache of data blocks.", {
            min: MEBIBYTE,
            max: 4095 * MEBIBYTE,
          }),
          writeBufferBytes: setting("Memory for writes that are not yet in a table file.", {
            min: MEBIBYTE,
            max: 2 ** 30,
          }),
          recordCacheBytes: setting("Cache of the records written last.", {
            min: 65_536,
            max: 2 ** 30,
          }),
        },
        {
          description: "Caches of each node. Their defaults follow from the memory limit.",
          ...emptiable,
        },
      ),
    ),
    compaction: Type.Optional(
      Type.Object(
        {
          retentionRevisions: setting("Revisions of history that are kept. 0: all.", {
            max: 1_000_000_000,
          }),
          retentionMs: setting("Minimum time for which history is kept. Milliseconds.", {
            max: 365 * 86_400_000,
          }),
          historyBytesMax: setting("Maximum size of the history. 0: a tenth of the volume.", {
            max: 64 * 2 ** 40,
          }),
          oldKeyRetentionMs: setting(
            "How long history that needs an older encryption key is kept after a rotation. " +
              "Milliseconds.",
            { max: 365 * 86_400_000 },
          ),
        },
        { description: "How much history the store keeps.", ...emptiable },
      ),
    ),
    replica: Type.Optional(
      Type.Object(
        {
          featureVersionMax: setting(
            "Highest feature version that the store switches to. Set it to the current one " +
              "during an upgrade, so that you can still go back. 0: no limit.",
            { max: 255 },
          ),
          preferredZones: Type.Optional(
            list(text("Name of a zone.", { min: 1, max: 63 }), {
              description:
                "Zones for the leader, the most preferred first. Without any, each shard prefers the " +
                "zone of shard 0's leader; `*` turns that off. Needs Kubernetes 1.35.",
              max: 16,
            }),
          ),
        },
        { description: "Replication.", ...emptiable },
      ),
    ),
    auth: Type.Optional(
      Type.Object(
        {
          loginLifetimeMs: setting(
            "How long the token of a user's login stays valid without use. Milliseconds.",
            { min: 2000, max: 86_400_000 },
          ),
          tokenLifetimeMaxMs: setting(
            "Longest lifetime of a token. Tokens that live longer are rejected, also those of " +
              "service accounts. 0: no limit. Milliseconds.",
            { max: 366 * 86_400_000 },
          ),
        },
        {
          description: "Tokens.",
          ...emptiable,
          ...checked([
            {
              rule:
                "!has(self.tokenLifetimeMaxMs) || self.tokenLifetimeMaxMs == 0 || " +
                "self.tokenLifetimeMaxMs >= 600000",
              message:
                "tokenLifetimeMaxMs must be 0 or at least 600000: the operator and service " +
                "accounts have tokens that live for minutes",
            },
          ]),
        },
      ),
    ),
    cors: Type.Optional(
      Type.Object(
        {
          origins: Type.Optional(
            list(
              text("An origin.", {
                max: 300,
                rules: [
                  {
                    rule: `self.matches(r'${ORIGIN_PATTERN.source}')`,
                    message: "must be an origin without a path, such as https://shop.example",
                  },
                ],
              }),
              {
                description:
                  "Origins whose web pages may call the HTTP API: `https://shop.example`.",
                max: 64,
                unique: "value",
              },
            ),
          ),
        },
        { description: "Access from browsers (Cross-Origin Resource Sharing).", ...emptiable },
      ),
    ),
    monitoring: Type.Optional(
      Type.Object(
        {
          slowRequestMs: setting("Duration from which a request is logged as slow. Milliseconds.", {
            min: 1,
            max: 3_600_000,
          }),
          keysInLogs: visibility("Whether the log names the first key of a slow request."),
          keysInTraces: visibility("Whether a trace names the first keys of a request."),
          tenantsInMetrics: visibility("Whether the metrics, which need no token, name tenants."),
        },
        { description: "What logs, traces and metrics show.", ...emptiable },
      ),
    ),
    audit: Type.Optional(
      Type.Object(
        {
          file: Type.Optional(
            oneOf("`-`: standard output. The other one is on the node's volume.", {
              values: ["-", "/var/lib/kvcluster/audit.log"],
            }),
          ),
          whenFull: Type.Optional(
            oneOf(
              "What happens when the log can't be written. `drop`: entries are left out and " +
                "counted. `block`: writes are OVERLOADED.",
              { values: ["block", "drop"] },
            ),
          ),
          readPrefixes: Type.Optional(
            list(text("Prefix of keys.", { min: 0, max: 4096 }), {
              description: "Prefixes whose reads are recorded, too.",
              max: 64,
              unique: "value",
            }),
          ),
        },
        {
          description: "The log of what clients did. Without `file`, there is none.",
          ...emptiable,
        },
      ),
    ),
  },
  {
    description:
      "Settings of the nodes, by the names of their own configuration. Left out: the node's " +
      "defaults. A change rolls the pods.",
    ...emptiable,
  },
);
