/** Responses of the routes for operators and probes: a node's status, state hash and health. */
import Type from "typebox";
import type { NodeRole } from "./cluster.ts";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** A node's lifecycle phase. */
export type NodePhase =
  | "blank"
  | "starting"
  | "serving"
  | "draining"
  | "removed"
  | "corrupt"
  /** A newer version wrote the node's data, which is intact. */
  | "incompatible";

const phaseField = Type.Union([
  Type.Literal("blank"),
  Type.Literal("starting"),
  Type.Literal("serving"),
  Type.Literal("draining"),
  Type.Literal("removed"),
  Type.Literal("corrupt"),
  Type.Literal("incompatible"),
]);

/** A cluster-wide change that is waiting for some members. */
export interface PendingChange {
  /** An upgrade, or the rotation of the encryption key. */
  readonly change: "featureVersion" | "sealingKey";
  /** The target feature version, or the ID of the new encryption key. */
  readonly to: string;
  /** The names of the members that don't support the change yet, or that are unreachable. */
  readonly awaited: readonly string[];
}
const pendingChangeField = Type.Object({
  change: Type.Union([Type.Literal("featureVersion"), Type.Literal("sealingKey")]),
  to: Type.String({ description: "Feature version or key id" }),
  awaited: Type.Array(Type.String(), { description: "Members that can't follow yet" }),
});

/** A key that values are encrypted with, and the members that need it. */
export interface EncryptionKey {
  readonly id: string;
  /** The members that may need the key or are unreachable. If empty, the key can be deleted. */
  readonly neededBy: readonly string[];
}

/** A value that can't be re-encrypted, which keeps older encryption keys in use. */
export interface UnreadableValue extends JsonKey {
  /** Why the value can't be decrypted. */
  readonly reason: string;
}

/** The encryption keys of the cluster, as its leader knows them. */
export interface EncryptionStatus {
  readonly keys: readonly EncryptionKey[];
  /** Keys whose values use the current encryption key. null: re-encryption hasn't begun. */
  readonly reencryptedKeys: number | null;
  /** Set once current values are re-encrypted. History before this revision needs older keys. */
  readonly historyRevision: number | null;
  /** Set while a value blocks a key rotation. */
  readonly unreadable?: UnreadableValue;
}
const encryptionField = Type.Object(
  {
    keys: Type.Array(
      Type.Object({
        id: Type.String(),
        neededBy: Type.Array(Type.String(), {
          description: "Members that may need it or are unreachable; if empty, it can be deleted",
        }),
      }),
    ),
    reencryptedKeys: Type.Union([Type.Integer(), Type.Null()], {
      description: "Keys whose values a rotation has encrypted again; null before it begins",
    }),
    historyRevision: Type.Union([Type.Integer(), Type.Null()], {
      description: "The history before this revision needs older keys; null before the end",
    }),
    unreadable: Type.Optional(
      Type.Object(
        {
          key: Type.Optional(Type.String()),
          keyBase64: Type.Optional(Type.String()),
          reason: Type.String({ description: "Why it can't be decrypted" }),
        },
        { description: "The value that blocks a key rotation" },
      ),
    ),
  },
  { description: "Encryption keys and the members that need them; only in the leader's response" },
);

const keysField = Type.Integer({ description: "Keys that exist" });
const sealingKeyField = Type.Union([Type.String(), Type.Null()], {
  description: "ID of the key that new values are encrypted with",
});
const pendingChangesField = Type.Array(pendingChangeField, {
  description: "Upgrades and key rotations that wait for members; only in the leader's response",
});

/** A reason why a node rejects or fails writes. It clears by itself when the cause is gone. */
export interface Alarm {
  /**
   * - `DISK_FULL`: less than the reserve is free. Puts are rejected, on a leader also those of
   *   other nodes.
   * - `DISK_LOW`: the disk is filling up, and clients that write a lot are rejected.
   * - `AUDIT_LOG_BLOCKED`: the audit log can't be written, so audited requests are rejected.
   * - `IMPORT_IN_PROGRESS`: an import from etcd is unfinished, so other writes are rejected.
   * - `DEMOTED`: the store is read-only, so that a standby can take over.
   * - `WRITES_FAILING`: writes keep timing out or are rejected, for any reason.
   */
  readonly code:
    | "DISK_FULL"
    | "DISK_LOW"
    | "AUDIT_LOG_BLOCKED"
    | "IMPORT_IN_PROGRESS"
    | "DEMOTED"
    | "WRITES_FAILING";
  /** The alarm's effect and remedy. The text doesn't change while the alarm lasts. */
  readonly message: string;
}
const alarmsField = Type.Array(
  Type.Object({
    code: Type.Union([
      Type.Literal("DISK_FULL"),
      Type.Literal("DISK_LOW"),
      Type.Literal("AUDIT_LOG_BLOCKED"),
      Type.Literal("IMPORT_IN_PROGRESS"),
      Type.Literal("DEMOTED"),
      Type.Literal("WRITES_FAILING"),
    ]),
    message: Type.String(),
  }),
  { description: "Why writes fail on this node; omitted if there is no alarm" },
);

/** Response to `GET /v1/status`: this node, with its effective configuration, secrets masked. */
export interface NodeStatus {
  readonly name: string;
  readonly version: string;
  readonly phase: NodePhase;
  readonly uptimeSeconds: number;
  /** The cluster's ID. Null while the node is blank. */
  readonly clusterId: string | null;
  /** The setting `sharding.shard`, if the node has it. Sizes and revisions are this shard's. */
  readonly shard?: number;
  /** Identifies the node's process when it's added. A blank node gets a new one at each start. */
  readonly incarnation: string;
  readonly logBytes: number;
  readonly stateBytes: number;
  /** The parts that the native add-on runs: `cipher`, `storage`. The others run in TypeScript. */
  readonly native?: readonly string[];
  readonly keys: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** Feature version that the whole cluster uses. */
  readonly featureVersion: number;
  /** Highest feature version that this node's binary supports. */
  readonly featureVersionSupported: number;
  /** ID of the key that the cluster encrypts new values with; null while it isn't known. */
  readonly sealingKey: string | null;
  /** The pending cluster-wide changes. Empty unless this node is the leader. */
  readonly pendingChanges: readonly PendingChange[];
  /** The state of the encryption keys. Present only in the leader's response. */
  readonly encryption?: EncryptionStatus;
  /** When the first of the node's certificates expires, RFC 3339. Omitted without TLS. */
  readonly certificateNotAfter?: string;
  /** Why writes fail on this node. Omitted if there is no alarm. */
  readonly alarms?: readonly Alarm[];
  /** The value of each setting, by its path in the configuration reference. */
  readonly config: { readonly [setting: string]: unknown };
}

/** JSON schema of {@link NodeStatus}. */
export const nodeStatusSchema: JsonSchema<NodeStatus> = schemaOf<NodeStatus>()(
  Type.Object(
    {
      name: Type.String(),
      version: Type.String({ description: "Version of KVCluster" }),
      phase: phaseField,
      uptimeSeconds: Type.Number(),
      clusterId: Type.Union([Type.String(), Type.Null()]),
      shard: Type.Optional(Type.Integer({ description: "The setting sharding.shard, if any" })),
      incarnation: Type.String({
        description: "Identifies this node when it is added",
      }),
      logBytes: Type.Integer(),
      stateBytes: Type.Integer(),
      native: Type.Optional(
        Type.Array(Type.String(), {
          description: "The parts that the native add-on runs: cipher, storage",
        }),
      ),
      keys: keysField,
      revision: Type.Integer(),
      compactRevision: Type.Integer(),
      featureVersion: Type.Integer({ description: "Feature version that the cluster uses" }),
      featureVersionSupported: Type.Integer({
        description: "Highest feature version that this node supports",
      }),
      sealingKey: sealingKeyField,
      pendingChanges: pendingChangesField,
      encryption: Type.Optional(encryptionField),
      certificateNotAfter: Type.Optional(
        Type.String({
          description: "When the first of the node's certificates expires; omitted without TLS",
        }),
      ),
      alarms: Type.Optional(alarmsField),
      config: Type.Record(Type.String(), Type.Unknown(), {
        description: "Effective configuration, secrets masked",
      }),
    },
    { title: "NodeStatus" },
  ),
);

/** How the values of a node are encrypted, and the progress of a key rotation. */
export type ValueEncryption = Pick<
  NodeStatus,
  "keys" | "sealingKey" | "pendingChanges" | "encryption"
>;

/** JSON schema of {@link ValueEncryption}. */
export const valueEncryptionSchema: JsonSchema<ValueEncryption> = schemaOf<ValueEncryption>()(
  Type.Object({
    keys: keysField,
    sealingKey: sealingKeyField,
    pendingChanges: pendingChangesField,
    encryption: Type.Optional(encryptionField),
  }),
);

/** Response to `GET /v1/maintenance/hash`. Equal hashes at the same index mean equal states. */
export interface StateHash {
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: number;
  /** A rolling CRC-32 of every state change since the bootstrap, as 8 hexadecimal digits. */
  readonly hash: string;
}

/** JSON schema of {@link StateHash}. */
export const stateHashSchema: JsonSchema<StateHash> = schemaOf<StateHash>()(
  Type.Object(
    {
      appliedIndex: Type.Integer(),
      appliedTerm: Type.Integer(),
      revision: Type.Integer(),
      compactRevision: Type.Integer(),
      keys: Type.Integer(),
      hash: Type.String({ pattern: "^[0-9a-f]{8}$", description: "Rolling CRC-32 of all effects" }),
    },
    { title: "StateHash" },
  ),
);

/** One named part of a health response. */
export interface HealthCheck {
  readonly name: string;
  readonly ok: boolean;
  /** The reason for a failure, or a measurement. May be empty. */
  readonly detail: string;
}
const healthChecksField = Type.Array(
  Type.Object({ name: Type.String(), ok: Type.Boolean(), detail: Type.String() }),
);

/** Response to `GET /livez` and `GET /startupz`; 503 when `ok` is false. */
export interface Health {
  readonly ok: boolean;
  readonly node: string;
  /** The individual health checks. Present only with `?verbose`. */
  readonly checks?: readonly HealthCheck[];
}

/** JSON schema of {@link Health}. */
export const healthSchema: JsonSchema<Health> = schemaOf<Health>()(
  Type.Object(
    { ok: Type.Boolean(), node: Type.String(), checks: Type.Optional(healthChecksField) },
    { title: "Health" },
  ),
);

/** Response to `GET /readyz`; 503 when not ready. Needs no token, so that balancers can use it. */
export interface Readiness {
  readonly ready: boolean;
  /** Name of the node that responds. */
  readonly node: string;
  /** The node's Raft role. Null while the node has no identity. */
  readonly role: NodeRole | null;
  readonly phase: NodePhase;
  readonly leader: { readonly name: string; readonly clientAddress: string } | null;
  /** Set if the node works, and isn't ready only because its shard isn't part of a store. */
  readonly detached?: boolean;
  /** Why the node isn't ready. Empty if it is. */
  readonly reasons: readonly string[];
  /** The individual readiness checks. Present only with `?verbose`. */
  readonly checks?: readonly HealthCheck[];
}

/** JSON schema of {@link Readiness}. */
export const readinessSchema: JsonSchema<Readiness> = schemaOf<Readiness>()(
  Type.Object(
    {
      ready: Type.Boolean(),
      node: Type.String({ description: "Name of the node that responds" }),
      role: Type.Union([
        Type.Literal("leader"),
        Type.Literal("follower"),
        Type.Literal("candidate"),
        Type.Literal("learner"),
        Type.Null(),
      ]),
      phase: phaseField,
      leader: Type.Union([
        Type.Object({ name: Type.String(), clientAddress: Type.String() }),
        Type.Null(),
      ]),
      detached: Type.Optional(
        Type.Boolean({ description: "The node works, but its shard isn't part of a store" }),
      ),
      reasons: Type.Array(Type.String(), { description: "Why it is not ready" }),
      checks: Type.Optional(healthChecksField),
    },
    { title: "Readiness" },
  ),
);
