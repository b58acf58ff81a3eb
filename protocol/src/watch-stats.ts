/** The open watches of each member: the response to `GET /v1/cluster/watches`. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** Maximum number of groups that a member reports. Those furthest behind come first. */
export const WATCH_GROUPS_MAX = 100;

/** All watches of one client for the same keys. */
export interface WatchGroup {
  readonly subject: string;
  readonly issuer: string;
  /** What is watched: the key `start`, the keys with that prefix, or the range [`start`, `end`). */
  readonly keys: "key" | "prefix" | "range";
  readonly start: JsonKey;
  /** Exclusive end of a range. Empty means no upper bound. */
  readonly end?: JsonKey;
  readonly watches: number;
  /** Revisions that haven't been sent to the slowest watch yet. */
  readonly behind: number;
}

/** The watches of one member. */
export interface MemberWatches {
  readonly name: string;
  /** Total number of watches, including those that `groups` omits. */
  readonly open: number;
  readonly groups: readonly WatchGroup[];
}

/** Response to `GET /v1/cluster/watches`. */
export interface ClusterWatches {
  readonly members: readonly MemberWatches[];
  /** Members that didn't respond, and why. */
  readonly silent: readonly { readonly name: string; readonly why: string }[];
}

const keyField = Type.Object({
  key: Type.Optional(Type.String()),
  keyBase64: Type.Optional(Type.String()),
});

/** JSON schema of {@link ClusterWatches}. */
export const clusterWatchesSchema: JsonSchema<ClusterWatches> = schemaOf<ClusterWatches>()(
  Type.Object(
    {
      members: Type.Array(
        Type.Object({
          name: Type.String(),
          open: Type.Integer({ description: "All watches, also those that aren't listed" }),
          groups: Type.Array(
            Type.Object({
              subject: Type.String(),
              issuer: Type.String(),
              keys: Type.Union(
                [Type.Literal("key"), Type.Literal("prefix"), Type.Literal("range")],
                { description: "The key `start`, all that begin with it, or up to before `end`" },
              ),
              start: keyField,
              end: Type.Optional(keyField),
              watches: Type.Integer(),
              behind: Type.Integer({ description: "Revisions not yet sent to the slowest watch" }),
            }),
            { description: "By client and keys; the furthest behind come first" },
          ),
        }),
      ),
      silent: Type.Array(Type.Object({ name: Type.String(), why: Type.String() }), {
        description: "Members that didn't respond",
      }),
    },
    { title: "ClusterWatches" },
  ),
);
