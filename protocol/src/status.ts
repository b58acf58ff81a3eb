/** Responses of the routes for operators and probes: a node's status, state hash and health. */
import Type from "typebox";
import { nodeRoles } from "./cluster.ts";
import { flag, integer, nullable, text } from "./fields.ts";
import { type DocumentOf, jsonObject, keyFields } from "./schema.ts";

/** A node's lifecycle phase. */
export type NodePhase = NodeStatus["phase"];
const phase = Type.Enum(
  ["blank", "starting", "serving", "draining", "removed", "corrupt", "incompatible", "rolledBack"],
  {
    description:
      "`incompatible`: a newer version wrote the node's data, which is intact. `rolledBack`: the " +
      "node has proof that its history lacks committed writes. It may have the only copy of others",
  },
);

/** A cluster-wide change that is waiting for some members. */
export type PendingChange = DocumentOf<typeof pendingChange>;
const pendingChange = jsonObject({
  change: Type.Enum(["featureVersion", "sealingKey"], {
    description: "An upgrade, or the rotation of the encryption key",
  }),
  to: text("The feature version, or the id of the key"),
  awaited: Type.Array(Type.String(), {
    description: "The names of the members that don't support the change yet, or are unreachable",
  }),
});

/** A key that values are encrypted with, and the members that need it. */
export type EncryptionKey = DocumentOf<typeof encryptionKey>;
const encryptionKey = jsonObject({
  id: Type.String(),
  neededBy: Type.Array(Type.String(), {
    description: "Members that may need it or are unreachable; if empty, it can be deleted",
  }),
});

/** The encryption keys of the cluster, as its leader knows them. */
export type EncryptionStatus = DocumentOf<typeof encryption>;
const encryption = jsonObject(
  {
    keys: Type.Array(encryptionKey),
    reencryptedKeys: nullable(
      Type.Integer(),
      "Keys whose values use the current encryption key. Null until re-encryption has begun",
    ),
    historyRevision: nullable(
      Type.Integer(),
      "Set once current values are re-encrypted. History before this revision needs older keys",
    ),
    unreadable: Type.Optional(
      Type.Object(
        { ...keyFields, reason: text("Why the value can't be decrypted") },
        { description: "A value that can't be re-encrypted, which blocks a key rotation" },
      ),
    ),
  },
  { description: "Encryption keys and the members that need them; only in the leader's response" },
);

const keys = integer("Keys that exist");
const encryptionFields = {
  sealingKey: nullable(
    Type.String(),
    "ID of the key that the cluster encrypts new values with; null while it isn't known",
  ),
  pendingChanges: Type.Array(pendingChange, {
    description: "Upgrades and key rotations that wait for members; only in the leader's response",
  }),
  encryption: Type.Optional(encryption),
};

/** How the values of a node are encrypted, and the progress of a key rotation. */
export type ValueEncryption = DocumentOf<typeof valueEncryptionSchema>;
export const valueEncryptionSchema = jsonObject({ keys, ...encryptionFields });

/** A reason why a node rejects or fails writes. It clears by itself when the cause is gone. */
export type Alarm = DocumentOf<typeof alarm>;
const alarm = jsonObject({
  code: Type.Enum(
    [
      "DISK_FULL",
      "DISK_LOW",
      "AUDIT_LOG_BLOCKED",
      "IMPORT_IN_PROGRESS",
      "DEMOTED",
      "WRITES_FAILING",
    ],
    {
      description: `\
- DISK_FULL: less than the reserve is free. Puts are rejected, on a leader also other nodes' puts.
- DISK_LOW: the disk is filling up, and clients that write a lot are rejected.
- AUDIT_LOG_BLOCKED: the audit log can't be written, so audited requests are rejected.
- IMPORT_IN_PROGRESS: an import from etcd is unfinished, so other writes are rejected.
- DEMOTED: the store is read-only, so that a standby can take over.
- WRITES_FAILING: writes keep timing out or are rejected, for any reason.`,
    },
  ),
  message: text("The alarm's effect and remedy. The text doesn't change while the alarm lasts"),
});

/** Response to `GET /v1/status`: this node, with its effective configuration, secrets masked. */
export type NodeStatus = DocumentOf<typeof nodeStatusSchema>;
export const nodeStatusSchema = jsonObject(
  {
    name: Type.String(),
    version: text("Version of KVCluster"),
    phase,
    uptimeSeconds: Type.Number(),
    clusterId: nullable(Type.String(), "The cluster's ID. Null while the node is blank"),
    shard: Type.Optional(
      integer("The setting `sharding.shard`, if any. Sizes and revisions are this shard's"),
    ),
    incarnation: text(
      "Identifies this node when it is added. A blank node has a new one after each start",
    ),
    logBytes: Type.Integer(),
    stateBytes: Type.Integer(),
    native: Type.Optional(
      Type.Array(Type.String(), {
        description: "The parts that the native add-on runs instead of TypeScript: cipher, storage",
      }),
    ),
    keys,
    revision: Type.Integer(),
    compactRevision: Type.Integer(),
    featureVersion: integer("Feature version that the whole cluster uses"),
    featureVersionSupported: integer("Highest feature version that this node's binary supports"),
    ...encryptionFields,
    certificateNotAfter: Type.Optional(
      text("When the first of the node's certificates expires (RFC 3339). Omitted without TLS"),
    ),
    alarms: Type.Optional(
      Type.Array(alarm, { description: "Why writes fail on this node; omitted without an alarm" }),
    ),
    config: Type.Record(Type.String(), Type.Unknown(), {
      description: "Each setting's effective value by its path, with secrets masked",
    }),
  },
  { title: "NodeStatus" },
);

/** Response to `GET /v1/maintenance/hash`: equal hashes at equal indexes are equal states. */
export type StateHash = DocumentOf<typeof stateHashSchema>;
export const stateHashSchema = jsonObject(
  {
    appliedIndex: Type.Integer(),
    appliedTerm: Type.Integer(),
    revision: Type.Integer(),
    compactRevision: Type.Integer(),
    keys: Type.Integer(),
    hash: Type.String({ pattern: "^[0-9a-f]{8}$", description: "Rolling CRC-32 of all effects" }),
  },
  { title: "StateHash" },
);

/** One named part of a health response. */
export type HealthCheck = DocumentOf<typeof check>;
const check = jsonObject({
  name: Type.String(),
  ok: Type.Boolean(),
  detail: text("The reason for a failure, or a measurement. May be empty"),
});
const checks = Type.Optional(Type.Array(check, { description: "Present only with `?verbose`" }));

/** Response to `GET /livez` and `GET /startupz`; 503 when `ok` is false. */
export type Health = DocumentOf<typeof healthSchema>;
export const healthSchema = jsonObject(
  { ok: Type.Boolean(), node: Type.String(), checks },
  { title: "Health" },
);

/** Response to `GET /readyz`; 503 when not ready. Needs no token, so that balancers can use it. */
export type Readiness = DocumentOf<typeof readinessSchema>;
export const readinessSchema = jsonObject(
  {
    ready: Type.Boolean(),
    node: text("Name of the node that responds"),
    role: nullable(Type.Enum(nodeRoles), "The node's Raft role. Null while it has no identity"),
    phase,
    leader: nullable(
      Type.Object({ name: Type.String(), clientAddress: Type.String() }),
      "The leader, if this node knows one",
    ),
    detached: Type.Optional(
      flag("Set if the node works, and isn't ready only because its shard isn't part of a store"),
    ),
    missesShards: Type.Optional(
      flag("Set if another member reaches more shards, so that this node wouldn't stay the leader"),
    ),
    reasons: Type.Array(Type.String(), { description: "Why the node isn't ready. Empty if it is" }),
    checks,
  },
  { title: "Readiness" },
);
