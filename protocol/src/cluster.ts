/** Requests and responses of the cluster routes: status, membership, leadership. */
import Type from "typebox";
import { MEMBER_NAME_PATTERN } from "./limits.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** A learner replicates the log but doesn't vote (Raft dissertation, §4.2.1). */
export type MemberRole = "voter" | "learner";
/** A node's current Raft state (Raft paper, §5.1). */
export type NodeRole = "leader" | "follower" | "candidate" | "learner";

const nodeIdField = Type.Integer({
  minimum: 1,
  maximum: Number.MAX_SAFE_INTEGER,
  description: "Unique for the life of the cluster",
});
const nameField = Type.String({ pattern: MEMBER_NAME_PATTERN.source, description: "A DNS label" });
const peerAddressField = Type.String({
  minLength: 1,
  maxLength: 262,
  description: "host:port of the peer listener",
});
const clientAddressField = Type.String({
  minLength: 1,
  maxLength: 270,
  description: "Base URL of the HTTP listener",
});
const clusterIdField = Type.String({
  pattern: "^[0-9a-f]{32}$",
  description: "32 hexadecimal digits",
});
const incarnationField = Type.String({
  pattern: "^[0-9a-f]{32}$",
  description: "Picked at random by the node while it is blank; GET /v1/status reports it",
});
const memberRoleField = Type.Union([Type.Literal("voter"), Type.Literal("learner")]);
const indexField = Type.Integer({ minimum: 0, description: "Log index" });
const plainMemberFields = {
  id: nodeIdField,
  incarnation: incarnationField,
  name: nameField,
  role: memberRoleField,
  demoted: Type.Optional(
    Type.Literal(true, { description: "A learner that isn't promoted automatically" }),
  ),
  peerAddress: peerAddressField,
  clientAddress: clientAddressField,
};

/** A member in the cluster's configuration. */
export interface MemberInfo {
  readonly id: number;
  /** The member's incarnation. Peers reject any other, such as a wiped node's. */
  readonly incarnation: string;
  readonly name: string;
  readonly role: MemberRole;
  /** A learner that an administrator demoted. It isn't promoted automatically. */
  readonly demoted?: true;
  /** The address for Raft peers, as `host:port`. */
  readonly peerAddress: string;
  /** The address for clients, as `http://host:port`. */
  readonly clientAddress: string;
}

/** A member with its replication progress. */
export interface ClusterMember extends MemberInfo {
  /** Highest log index known to be durable on the member. Only in the leader's response. */
  readonly matchIndex?: number;
  /** The member responded within the last election timeout. Only in the leader's response. */
  readonly healthy?: boolean;
}
const clusterMemberFields = {
  ...plainMemberFields,
  matchIndex: Type.Optional(
    Type.Integer({ description: "Highest durable log index; only in the leader's response" }),
  ),
  healthy: Type.Optional(
    Type.Boolean({ description: "Responded recently; only in the leader's response" }),
  ),
};

/** Response to `GET /v1/cluster`: how this node sees the cluster. */
export interface ClusterStatus {
  readonly clusterId: string;
  /** The shard that this status describes. Omitted unless the store has several. */
  readonly shard?: number;
  readonly node: {
    readonly id: number;
    readonly name: string;
    readonly role: NodeRole;
    readonly term: number;
    readonly appliedIndex: number;
    readonly commitIndex: number;
    /** Term and index of the last entry in the node's log, which may be uncommitted. */
    readonly lastTerm: number;
    readonly lastIndex: number;
    readonly revision: number;
  };
  readonly leader: { readonly id: number; readonly name: string } | null;
  readonly members: readonly ClusterMember[];
}

/** JSON schema of {@link ClusterStatus}. */
export const clusterStatusSchema: JsonSchema<ClusterStatus> = schemaOf<ClusterStatus>()(
  Type.Object(
    {
      clusterId: clusterIdField,
      shard: Type.Optional(Type.Integer({ description: "Omitted unless the store has several" })),
      node: Type.Object({
        id: nodeIdField,
        name: nameField,
        role: Type.Union([
          Type.Literal("leader"),
          Type.Literal("follower"),
          Type.Literal("candidate"),
          Type.Literal("learner"),
        ]),
        term: Type.Integer({ minimum: 0 }),
        appliedIndex: indexField,
        commitIndex: indexField,
        lastTerm: Type.Integer({ minimum: 0, description: "Term of the last log entry" }),
        lastIndex: Type.Integer({
          minimum: 0,
          description: "Index of the last log entry, which may be uncommitted",
        }),
        revision: Type.Integer({ minimum: 0, description: "The store's revision" }),
      }),
      leader: Type.Union([Type.Object({ id: nodeIdField, name: nameField }), Type.Null()]),
      members: Type.Array(Type.Object(clusterMemberFields)),
    },
    { title: "ClusterStatus" },
  ),
);

/** Response to `GET /v1/cluster/members`. */
export interface MemberList {
  readonly members: readonly ClusterMember[];
}

/** JSON schema of {@link MemberList}. */
export const memberListSchema: JsonSchema<MemberList> = schemaOf<MemberList>()(
  Type.Object({ members: Type.Array(Type.Object(clusterMemberFields)) }, { title: "MemberList" }),
);

/** Response to bootstrap and join: the node's new identity. */
export interface NodeIdentity {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly name: string;
}

/** JSON schema of {@link NodeIdentity}. */
export const nodeIdentitySchema: JsonSchema<NodeIdentity> = schemaOf<NodeIdentity>()(
  Type.Object(
    { clusterId: clusterIdField, nodeId: nodeIdField, name: nameField },
    { title: "NodeIdentity" },
  ),
);

/**
 * Body of `POST /v1/cluster/join`, taken from the {@link AddMemberResponse}. `members` includes the
 * new member. The node rejects the request unless its own incarnation is listed there.
 */
export interface JoinBody {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly members: readonly MemberInfo[];
}

/** JSON schema of {@link JoinBody}. */
export const joinBodySchema: JsonSchema<JoinBody> = schemaOf<JoinBody>()(
  Type.Object(
    {
      clusterId: clusterIdField,
      nodeId: nodeIdField,
      members: Type.Array(Type.Object(plainMemberFields, { additionalProperties: false }), {
        minItems: 1,
        maxItems: 64,
      }),
    },
    { title: "JoinBody", additionalProperties: false },
  ),
);

/** Body of `POST /v1/cluster/members`: adds a node as a learner. */
export interface AddMemberBody {
  /** The incarnation that the blank node reports in `GET /v1/status`. */
  readonly incarnation: string;
  /** The node's highest feature version, from `GET /v1/status`. Too low a one is rejected. */
  readonly featureVersionSupported: number;
  readonly name: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

/** JSON schema of {@link AddMemberBody}. */
export const addMemberBodySchema: JsonSchema<AddMemberBody> = schemaOf<AddMemberBody>()(
  Type.Object(
    {
      incarnation: incarnationField,
      featureVersionSupported: Type.Integer({
        minimum: 0,
        description: "As the blank node reports it in `GET /v1/status`",
      }),
      name: nameField,
      peerAddress: peerAddressField,
      clientAddress: clientAddressField,
    },
    { title: "AddMemberBody", additionalProperties: false },
  ),
);

/**
 * Response to `POST /v1/cluster/members`. Its `clusterId`, `nodeId` and `members` are the body of
 * the new node's join.
 */
export interface AddMemberResponse extends JoinBody {
  /** The log index of the membership change. */
  readonly index: number;
}

/** JSON schema of {@link AddMemberResponse}. */
export const addMemberResponseSchema: JsonSchema<AddMemberResponse> = schemaOf<AddMemberResponse>()(
  Type.Object(
    {
      index: indexField,
      clusterId: clusterIdField,
      nodeId: nodeIdField,
      members: Type.Array(Type.Object(plainMemberFields)),
    },
    { title: "AddMemberResponse" },
  ),
);

/** Body of `PATCH /v1/cluster/members/{id}`. At least one address; an omitted one is unchanged. */
export interface MemberAddressesBody {
  readonly peerAddress?: string;
  readonly clientAddress?: string;
}

/** JSON schema of {@link MemberAddressesBody}. */
export const memberAddressesBodySchema: JsonSchema<MemberAddressesBody> =
  schemaOf<MemberAddressesBody>()(
    Type.Object(
      {
        peerAddress: Type.Optional(peerAddressField),
        clientAddress: Type.Optional(clientAddressField),
      },
      { title: "MemberAddressesBody", additionalProperties: false, minProperties: 1 },
    ),
  );

/** Response to promote, demote, remove and address changes: the change is committed and applied. */
export interface ChangeResponse {
  /** The log index of the membership change. */
  readonly index: number;
}

/** JSON schema of {@link ChangeResponse}. */
export const changeResponseSchema: JsonSchema<ChangeResponse> = schemaOf<ChangeResponse>()(
  Type.Object({ index: indexField }, { title: "ChangeResponse" }),
);

/**
 * Body of `POST /v1/cluster/leader`. Without `target`, the leader picks the most suitable voter.
 */
export interface TransferBody {
  /** ID or name of a voter. */
  readonly target?: number | string;
}

/** JSON schema of {@link TransferBody}. */
export const transferBodySchema: JsonSchema<TransferBody> = schemaOf<TransferBody>()(
  Type.Object(
    {
      target: Type.Optional(
        Type.Union([nodeIdField, nameField], { description: "ID or name of a voter" }),
      ),
    },
    { title: "TransferBody", additionalProperties: false },
  ),
);

/** Response to a leadership transfer or a drain. */
export interface LeaderResponse {
  /** The leader afterwards, as far as this node knows; null if there is none. */
  readonly leader: { readonly id: number; readonly name: string } | null;
}

/** JSON schema of {@link LeaderResponse}. */
export const leaderResponseSchema: JsonSchema<LeaderResponse> = schemaOf<LeaderResponse>()(
  Type.Object(
    { leader: Type.Union([Type.Object({ id: nodeIdField, name: nameField }), Type.Null()]) },
    { title: "LeaderResponse" },
  ),
);
