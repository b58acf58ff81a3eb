/** What `GET /v1/watch` sends: Server-Sent Events, each with a JSON document. */
import Type from "typebox";
import { flag, integer, text } from "./fields.ts";
import { listItemSchema } from "./kv.ts";
import { type DocumentOf, jsonObject, keyFields } from "./schema.ts";

/** One change of one key. A deleted key has neither value nor revisions. */
export type WatchedChange = DocumentOf<typeof change>;
const change = jsonObject({
  type: Type.Enum(["put", "delete"]),
  ...keyFields,
  value: Type.Optional(text("The value in base64")),
  modRevision: Type.Optional(Type.Integer()),
  createRevision: Type.Optional(Type.Integer()),
  version: Type.Optional(Type.Integer()),
  lease: Type.Optional(Type.String()),
  created: Type.Optional(flag("Whether the change created the key")),
  /** The key before the change, if `previous=true` was requested and it isn't compacted. */
  previous: Type.Optional(listItemSchema),
});

/** Data of an event: all matching changes of one revision. Empty in a `progress` event. */
export type WatchedRevision = DocumentOf<typeof watchedRevisionSchema>;
export const watchedRevisionSchema = jsonObject(
  {
    revision: integer("All changes up to this revision have been sent"),
    changes: Type.Array(change),
  },
  { title: "WatchedRevision" },
);
