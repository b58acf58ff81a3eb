/** Who watches what on each member: answer to `GET /v1/cluster/watches`. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** Groups that a member tells of; those that are furthest behind come first. */
export const WATCH_GROUPS_MAX = 100;

/** All watches of one client for the same keys. */
export interface WatchGroup {
  readonly subject: string;
  readonly issuer: string;
  /** The key `start`, all keys that begin with it, or those from `start` to before `end`. */
  readonly keys: "key" | "prefix" | "range";
  readonly start: JsonKey;
  /** Of a range; empty: to the last key. */
  readonly end?: JsonKey;
  readonly watches: number;
  /** Revisions that the slowest of them has yet to be told of. */
  readonly behind: number;
}

export interface MemberWatches {
  readonly name: string;
  /** All, also those that `groups` leaves out. */
  readonly open: number;
  readonly groups: readonly WatchGroup[];
}

export interface ClusterWatches {
  readonly members: readonly MemberWatches[];
  /** Members that didn't respond, and why. */
  readonly silent: readonly { readonly name: string; readonly why: string }[];
}

const keyField = Type.Object({
  key: Type.Optional(Type.String()),
  keyBase64: Type.Optional(Type.String()),
});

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
              behind: Type.Integer({ description: "Revisions that the slowest wasn't told of" }),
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
