/** Requests and responses of the cluster routes: status, membership, leadership. */
import Type from "typebox";
import { count, flag, integer, nullable, strict } from "./fields.ts";
import { MEMBER_NAME_PATTERN } from "./limits.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";

/** A learner replicates the log but doesn't vote (Raft dissertation, §4.2.1). */
export type MemberRole = MemberInfo["role"];
/** A node's current Raft state (Raft paper, §5.1). */
export type NodeRole = (typeof nodeRoles)[number];
export const nodeRoles = ["leader", "follower", "candidate", "learner"] as const;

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
  description:
    "Picked at random by the node while it is blank; GET /v1/status reports it. Peers reject any " +
    "other, such as that of a node that lost its data",
});
const indexField = count("Log index");
const changeIndexField = count("Log index of the change");
const leaderField = nullable(
  Type.Object({ id: nodeIdField, name: nameField }),
  "The leader, as far as this node knows; null if there is none",
);
const memberFields = {
  id: nodeIdField,
  incarnation: incarnationField,
  name: nameField,
  role: Type.Union([Type.Literal("voter"), Type.Literal("learner")]),
  demoted: Type.Optional(
    Type.Literal(true, {
      description: "A learner that an administrator demoted. It isn't promoted automatically",
    }),
  ),
  peerAddress: peerAddressField,
  clientAddress: clientAddressField,
};

/** A member in the cluster's configuration. */
export type MemberInfo = DocumentOf<typeof memberInfo>;
const memberInfo = jsonObject(memberFields);

/** A member with its replication progress. */
export type ClusterMember = DocumentOf<typeof clusterMember>;
const clusterMember = jsonObject({
  ...memberFields,
  matchIndex: Type.Optional(integer("Highest durable log index. Only in the leader's response")),
  healthy: Type.Optional(
    flag("The member responded within the last election timeout. Only in the leader's response"),
  ),
});

/** One leader's run of entries in a log. It ends where the next epoch starts. */
export type Epoch = DocumentOf<typeof epochSchema>;
const epochSchema = jsonObject({
  term: count("The leader's term"),
  id: count("A random number that the leader drew"),
  firstIndex: count("Index of the leader's first entry"),
  startedAtMs: count("The leader's clock at its election, in ms since 1970"),
});

/** The committed part of a member's log. */
export type Lineage = DocumentOf<typeof lineageSchema>;
const lineageSchema = jsonObject(
  {
    index: count("Index of the last entry that the member knows to be committed"),
    term: count("Term of that entry"),
    epochs: Type.Array(epochSchema, {
      description: "The latest epochs up to that entry, oldest first and without gaps",
    }),
  },
  {
    description: "Which leaders wrote the member's log. It tells two histories of a cluster apart",
  },
);

/** Response to `GET /v1/cluster`: how this node sees the cluster. */
export type ClusterStatus = DocumentOf<typeof clusterStatusSchema>;
export const clusterStatusSchema = jsonObject(
  {
    clusterId: clusterIdField,
    shard: Type.Optional(integer("The shard described here. Omitted unless the store has several")),
    node: Type.Object({
      id: nodeIdField,
      name: nameField,
      role: Type.Enum(nodeRoles),
      term: Type.Integer({ minimum: 0 }),
      appliedIndex: indexField,
      commitIndex: indexField,
      lastTerm: count("Term of the last log entry"),
      lastIndex: count("Index of the last log entry, which may be uncommitted"),
      revision: count("The store's revision"),
      lineage: Type.Optional(lineageSchema),
    }),
    leader: leaderField,
    members: Type.Array(clusterMember),
  },
  { title: "ClusterStatus" },
);

/** Response to `GET /v1/cluster/members`. */
export type MemberList = DocumentOf<typeof memberListSchema>;
export const memberListSchema = jsonObject(
  { members: Type.Array(clusterMember) },
  { title: "MemberList" },
);

/** Response to bootstrap and join: the node's new identity. */
export type NodeIdentity = DocumentOf<typeof nodeIdentitySchema>;
export const nodeIdentitySchema = jsonObject(
  { clusterId: clusterIdField, nodeId: nodeIdField, name: nameField },
  { title: "NodeIdentity" },
);

/**
 * Body of `POST /v1/cluster/join`, taken from the {@link AddMemberResponse}. The node rejects the
 * request unless `members` lists it with the unique ID of its current data directory.
 */
export type JoinBody = DocumentOf<typeof joinBodySchema>;
export const joinBodySchema = jsonObject(
  {
    clusterId: clusterIdField,
    nodeId: nodeIdField,
    members: Type.Array(Type.Object(memberFields, strict), { minItems: 1, maxItems: 64 }),
  },
  { title: "JoinBody", ...strict },
);

/** Body of `POST /v1/cluster/members`: adds a node as a learner. */
export type AddMemberBody = DocumentOf<typeof addMemberBodySchema>;
export const addMemberBodySchema = jsonObject(
  {
    incarnation: incarnationField,
    featureVersionSupported: count(
      "The node's highest feature version, from `GET /v1/status`. Rejected if it's too old",
    ),
    name: nameField,
    peerAddress: peerAddressField,
    clientAddress: clientAddressField,
  },
  { title: "AddMemberBody", ...strict },
);

/**
 * Response to `POST /v1/cluster/members`. Its `clusterId`, `nodeId` and `members` are the body of
 * the new node's join.
 */
export type AddMemberResponse = DocumentOf<typeof addMemberResponseSchema>;
export const addMemberResponseSchema = jsonObject(
  {
    index: changeIndexField,
    clusterId: clusterIdField,
    nodeId: nodeIdField,
    members: Type.Array(memberInfo),
  },
  { title: "AddMemberResponse" },
);

/** Body of `PATCH /v1/cluster/members/{id}`. At least one address; an omitted one is unchanged. */
export type MemberAddressesBody = DocumentOf<typeof memberAddressesBodySchema>;
export const memberAddressesBodySchema = jsonObject(
  {
    peerAddress: Type.Optional(peerAddressField),
    clientAddress: Type.Optional(clientAddressField),
  },
  { title: "MemberAddressesBody", ...strict, minProperties: 1 },
);

/** Response to promote, demote, remove and address changes: the change is committed and applied. */
export type ChangeResponse = DocumentOf<typeof changeResponseSchema>;
export const changeResponseSchema = jsonObject(
  { index: changeIndexField },
  { title: "ChangeResponse" },
);

/**
 * Body of `POST /v1/cluster/leader`. Without `target`, the leader picks the most suitable voter.
 */
export type TransferBody = DocumentOf<typeof transferBodySchema>;
export const transferBodySchema = jsonObject(
  {
    target: Type.Optional(
      Type.Union([nodeIdField, nameField], { description: "ID or name of a voter" }),
    ),
  },
  { title: "TransferBody", ...strict },
);

/** Response to a leadership transfer or a drain. */
export type LeaderResponse = DocumentOf<typeof leaderResponseSchema>;
export const leaderResponseSchema = jsonObject(
  { leader: leaderField },
  { title: "LeaderResponse" },
);
