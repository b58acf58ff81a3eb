/** Requests and responses of the key-value routes. Values are base64 (RFC 4648 §4, padded). */
import Type from "typebox";
import { count, flag, integer, nullable, strict, text } from "./fields.ts";
import { leaseOfPutField } from "./leases.ts";
import { type DocumentOf, jsonKey, jsonObject, keyFields } from "./schema.ts";

const revision = count("The store's revision");

/** Response to `PUT /v1/kv/{key}`. */
export type PutResponse = DocumentOf<typeof putResponseSchema>;
export const putResponseSchema = jsonObject(
  {
    revision: count("Revision of this change; also the key's new modRevision"),
    created: flag("Whether the put created the key"),
  },
  { title: "PutResponse" },
);

/** Response to `DELETE /v1/kv/{key}` and to `DELETE /v1/kv?prefix=`. */
export type DeleteResponse = DocumentOf<typeof deleteResponseSchema>;
export const deleteResponseSchema = jsonObject(
  { revision, deleted: count("The number of deleted keys") },
  { title: "DeleteResponse" },
);

/** One key of a list page. */
export type ListItem = DocumentOf<typeof listItemSchema>;
export const listItemSchema = jsonObject(
  {
    ...keyFields,
    value: Type.Optional(text("The value in base64. Absent with `keysOnly`")),
    modRevision: integer("Revision of the last change"),
    createRevision: integer("Revision at which the key was created"),
    version: integer("The number of writes since the key was created, starting at 1"),
    lease: Type.Optional(text("The ID of the key's lease. Absent if the key has none")),
  },
  { title: "ListItem" },
);

/** Response to `GET /v1/kv?prefix=` or `?start=&end=`: one page at one revision, in key order. */
export type ListPage = DocumentOf<typeof listPageSchema>;
export const listPageSchema = jsonObject(
  {
    revision: count("The revision that was read. Every page of one list has the same revision"),
    items: Type.Array(listItemSchema),
    prefixes: Type.Optional(
      Type.Array(jsonKey, {
        description:
          "With `delimiter`: the common prefixes of the other keys, up to the next delimiter, in " +
          "order. Each counts as one item of the page",
      }),
    ),
    continue: Type.Optional(text("Opaque; send it back for the next page. Absent on the last")),
    count: Type.Optional(integer("With `count=true`: keys from the start of this page on")),
    countTruncated: Type.Optional(
      flag("Present and true if there are more keys than were counted"),
    ),
  },
  { title: "ListPage" },
);

/** One operation of a batch. */
export type BatchOperation = BatchRequest["operations"][number];
const batchOperation = Type.Union(
  [
    Type.Object(
      {
        type: Type.Literal("put"),
        ...keyFields,
        value: text("The value in base64"),
        lease: leaseOfPutField,
      },
      strict,
    ),
    Type.Object({ type: Type.Literal("delete"), ...keyFields }, strict),
  ],
  { title: "BatchOperation" },
);

/** Body of `POST /v1/batch`: all or nothing, one revision; each key at most once. */
export type BatchRequest = DocumentOf<typeof batchRequestSchema>;
export const batchRequestSchema = jsonObject(
  { operations: Type.Array(batchOperation, { minItems: 1, description: "Each key at most once" }) },
  { title: "BatchRequest", ...strict },
);

/** Response to `POST /v1/batch`. */
export type BatchResponse = DocumentOf<typeof batchResponseSchema>;
export const batchResponseSchema = jsonObject(
  {
    revision,
    puts: Type.Integer({ minimum: 0 }),
    deletes: count("The number of deletes whose key existed"),
  },
  { title: "BatchResponse" },
);

/** Body of `POST /v1/compact`: discards the history before `revision`. */
export type CompactRequest = DocumentOf<typeof compactRequestSchema>;
export const compactRequestSchema = jsonObject(
  {
    revision: Type.Integer({
      minimum: 1,
      maximum: Number.MAX_SAFE_INTEGER,
      description: "Afterwards, reads of earlier revisions fail with 410",
    }),
  },
  { title: "CompactRequest", ...strict },
);

/** Response to `POST /v1/compact`. */
export type CompactResponse = DocumentOf<typeof compactResponseSchema>;
export const compactResponseSchema = jsonObject(
  { revision, compactRevision: integer("The oldest revision that can still be read") },
  { title: "CompactResponse" },
);

/** Response to `GET /v1/revision`. */
export type RevisionAtTime = DocumentOf<typeof revisionAtTimeSchema>;
export const revisionAtTimeSchema = jsonObject(
  {
    revision: nullable(
      Type.Integer(),
      "It may be compacted. Null if the node's record starts later",
    ),
    timeMs: integer("When the node had this revision, or else when its record starts, in Unix ms"),
  },
  { title: "RevisionAtTime" },
);
