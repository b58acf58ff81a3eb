/** Requests and responses of the key-value routes. Values are base64 (RFC 4648 §4, padded). */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { leaseOfPutField } from "./leases.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

const keyFields = {
  key: Type.Optional(Type.String({ description: "The key, when it is UTF-8" })),
  keyBase64: Type.Optional(Type.String({ description: "The key in base64, when it is not UTF-8" })),
};
const revisionField = Type.Integer({ minimum: 0, description: "The store's revision" });
const base64Field = Type.String({ description: "The value in base64" });

/** Response to `PUT /v1/kv/{key}`. */
export interface PutResponse {
  /** The revision of the put, which is also the key's new modRevision. */
  readonly revision: number;
  /** Whether the put created the key. */
  readonly created: boolean;
}

/** JSON schema of {@link PutResponse}. */
export const putResponseSchema: JsonSchema<PutResponse> = schemaOf<PutResponse>()(
  Type.Object(
    {
      revision: revisionField,
      created: Type.Boolean({ description: "The key did not exist before" }),
    },
    { title: "PutResponse" },
  ),
);

/** Response to `DELETE /v1/kv/{key}` and to `DELETE /v1/kv?prefix=`. */
export interface DeleteResponse {
  readonly revision: number;
  /** The number of deleted keys. */
  readonly deleted: number;
}

/** JSON schema of {@link DeleteResponse}. */
export const deleteResponseSchema: JsonSchema<DeleteResponse> = schemaOf<DeleteResponse>()(
  Type.Object(
    {
      revision: revisionField,
      deleted: Type.Integer({ minimum: 0, description: "Keys deleted" }),
    },
    { title: "DeleteResponse" },
  ),
);

/** One key of a list page. */
export interface ListItem extends JsonKey {
  /** The value in base64. Absent with `keysOnly`. */
  readonly value?: string;
  /** Revision of the last change. */
  readonly modRevision: number;
  /** Revision at which the key was created. */
  readonly createRevision: number;
  /** The number of writes since the key was created, starting at 1. */
  readonly version: number;
  /** The ID of the key's lease. Absent if the key has none. */
  readonly lease?: string;
}

/** JSON schema of {@link ListItem}. */
export const listItemSchema: JsonSchema<ListItem> = schemaOf<ListItem>()(
  Type.Object(
    {
      ...keyFields,
      value: Type.Optional(base64Field),
      modRevision: Type.Integer({ description: "Revision of the last change" }),
      createRevision: Type.Integer({ description: "Revision at which it was created" }),
      version: Type.Integer({ description: "Number of writes since it was created, from 1" }),
      lease: Type.Optional(Type.String({ description: "ID of its lease, if it has one" })),
    },
    { title: "ListItem" },
  ),
);

/** Response to `GET /v1/kv?prefix=` or `?start=&end=`: one page at one revision, in key order. */
export interface ListPage {
  /** The revision that was read. Every page of one list has the same revision. */
  readonly revision: number;
  readonly items: readonly ListItem[];
  /**
   * With `delimiter`: the common prefixes of the other keys, up to the next delimiter, in order.
   * Each counts as one item of the page.
   */
  readonly prefixes?: readonly JsonKey[];
  /** The token to send as `continue` for the next page. Absent on the last page. */
  readonly continue?: string;
  /** With `count=true`: the number of keys in the range, from the start of this page on. */
  readonly count?: number;
  /** Present and true when there are more keys than were counted. */
  readonly countTruncated?: boolean;
}

/** JSON schema of {@link ListPage}. */
export const listPageSchema: JsonSchema<ListPage> = schemaOf<ListPage>()(
  Type.Object(
    {
      revision: revisionField,
      items: Type.Array(listItemSchema),
      prefixes: Type.Optional(
        Type.Array(Type.Object(keyFields), {
          description: "With delimiter: what other keys begin with, up to the next delimiter",
        }),
      ),
      continue: Type.Optional(
        Type.String({ description: "Opaque; send it back for the next page. Absent on the last" }),
      ),
      count: Type.Optional(
        Type.Integer({ description: "With count=true: keys from the start of this page on" }),
      ),
      countTruncated: Type.Optional(
        Type.Boolean({ description: "There are more keys than were counted" }),
      ),
    },
    { title: "ListPage" },
  ),
);

/** One operation of a batch. */
export type BatchOperation =
  | (JsonKey & { readonly type: "put"; readonly value: string; readonly lease?: string })
  | (JsonKey & { readonly type: "delete" });

/** Body of `POST /v1/batch`: all or nothing, one revision; each key at most once. */
export interface BatchRequest {
  readonly operations: readonly BatchOperation[];
}

/** JSON schema of {@link BatchRequest}. */
export const batchRequestSchema: JsonSchema<BatchRequest> = schemaOf<BatchRequest>()(
  Type.Object(
    {
      operations: Type.Array(
        Type.Union([
          Type.Object(
            {
              type: Type.Literal("put"),
              ...keyFields,
              value: base64Field,
              lease: leaseOfPutField,
            },
            { additionalProperties: false },
          ),
          Type.Object(
            { type: Type.Literal("delete"), ...keyFields },
            { additionalProperties: false },
          ),
        ]),
        { minItems: 1, description: "Each key at most once" },
      ),
    },
    { title: "BatchRequest", additionalProperties: false },
  ),
);

/** Response to `POST /v1/batch`. */
export interface BatchResponse {
  readonly revision: number;
  readonly puts: number;
  /** The number of deletes whose key existed. */
  readonly deletes: number;
}

/** JSON schema of {@link BatchResponse}. */
export const batchResponseSchema: JsonSchema<BatchResponse> = schemaOf<BatchResponse>()(
  Type.Object(
    {
      revision: revisionField,
      puts: Type.Integer({ minimum: 0 }),
      deletes: Type.Integer({ minimum: 0, description: "Deletes that found their key" }),
    },
    { title: "BatchResponse" },
  ),
);

/** Body of `POST /v1/compact`: discards the history before `revision`. */
export interface CompactRequest {
  readonly revision: number;
}

/** JSON schema of {@link CompactRequest}. */
export const compactRequestSchema: JsonSchema<CompactRequest> = schemaOf<CompactRequest>()(
  Type.Object(
    {
      revision: Type.Integer({
        minimum: 1,
        maximum: Number.MAX_SAFE_INTEGER,
        description: "Afterwards, reads of earlier revisions fail with 410",
      }),
    },
    { title: "CompactRequest", additionalProperties: false },
  ),
);

/** Response to `POST /v1/compact`. */
export interface CompactResponse {
  readonly revision: number;
  /** The oldest revision that can still be read. */
  readonly compactRevision: number;
}

/** JSON schema of {@link CompactResponse}. */
export const compactResponseSchema: JsonSchema<CompactResponse> = schemaOf<CompactResponse>()(
  Type.Object(
    {
      revision: revisionField,
      compactRevision: Type.Integer({ description: "The oldest revision that can be read" }),
    },
    { title: "CompactResponse" },
  ),
);
