/** What `GET /v1/watch` sends: Server-Sent Events, each with a JSON document. */
import Type from "typebox";
import { type ListItem, listItemSchema } from "./kv.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** One change of one key. A deleted key has neither value nor revisions. */
export interface WatchedChange extends Partial<ListItem> {
  readonly type: "put" | "delete";
  /** Whether the change created the key. */
  readonly created?: boolean;
  /** The key before the change, if `previous=true` was requested and it isn't compacted. */
  readonly previous?: ListItem;
}

/** Data of an event: all matching changes of one revision. Empty in a `progress` event. */
export interface WatchedRevision {
  readonly revision: number;
  readonly changes: readonly WatchedChange[];
}

/** JSON schema of {@link WatchedRevision}. */
export const watchedRevisionSchema: JsonSchema<WatchedRevision> = schemaOf<WatchedRevision>()(
  Type.Object(
    {
      revision: Type.Integer({ description: "Also the id of the event" }),
      changes: Type.Array(
        Type.Object({
          type: Type.Union([Type.Literal("put"), Type.Literal("delete")]),
          key: Type.Optional(Type.String()),
          keyBase64: Type.Optional(Type.String()),
          value: Type.Optional(Type.String({ description: "Base64" })),
          modRevision: Type.Optional(Type.Integer()),
          createRevision: Type.Optional(Type.Integer()),
          version: Type.Optional(Type.Integer()),
          lease: Type.Optional(Type.String()),
          created: Type.Optional(Type.Boolean({ description: "The key didn't exist before" })),
          previous: Type.Optional(listItemSchema),
        }),
      ),
    },
    { title: "WatchedRevision" },
  ),
);
