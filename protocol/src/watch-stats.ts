/** The open watches of each member: the response to `GET /v1/cluster/watches`. */
import Type from "typebox";
import { integer, silentMembers } from "./fields.ts";
import { type DocumentOf, jsonKey, jsonObject, keyFields } from "./schema.ts";

/** Maximum number of groups that a member reports. Those furthest behind come first. */
export const WATCH_GROUPS_MAX = 100;

/** All watches of one client for the same keys. */
export type WatchGroup = DocumentOf<typeof watchGroupSchema>;
export const watchGroupSchema = jsonObject({
  subject: Type.String(),
  issuer: Type.String(),
  keys: Type.Enum(["key", "prefix", "range"], {
    description: "What is watched: the key `start`, the keys with that prefix, or [`start`, `end`)",
  }),
  start: jsonKey,
  end: Type.Optional(
    Type.Object(keyFields, { description: "Exclusive end of a range. Empty means no upper bound" }),
  ),
  watches: Type.Integer(),
  behind: integer("Revisions that haven't been sent to the slowest watch yet"),
});

/** The watches of one member. */
export type MemberWatches = DocumentOf<typeof memberWatches>;
const memberWatches = jsonObject({
  name: Type.String(),
  open: integer("Total number of watches, including those that `groups` omits"),
  groups: Type.Array(watchGroupSchema, {
    description: "By client and keys; the furthest behind come first",
  }),
});

/** Response to `GET /v1/cluster/watches`. */
export type ClusterWatches = DocumentOf<typeof clusterWatchesSchema>;
export const clusterWatchesSchema = jsonObject(
  { members: Type.Array(memberWatches), silent: silentMembers },
  { title: "ClusterWatches" },
);
