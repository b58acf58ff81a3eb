/** Request and response of `POST /v1/txn`. Values are base64. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type ListItem, listItemSchema } from "./kv.ts";
import { leaseOfPutField } from "./leases.ts";
import type { JsonSchema } from "./schema.ts";

/** One key, or with `end` or `prefix` a range of them. */
export interface JsonRange extends JsonKey {
  /** Exclusive end of the range. Empty means no upper bound. */
  readonly end?: string;
  readonly endBase64?: string;
  /** If true, the range covers all keys that start with the given key. */
  readonly prefix?: boolean;
}

/**
 * A condition, as in etcd's `Compare`. For a range, it must hold for every key. The version,
 * revisions and lease of a missing key are 0, and a comparison of its value is false.
 */
export type TransactionComparison = JsonRange &
  (
    | { readonly target: "exists"; readonly operator: "=" | "!="; readonly operand: boolean }
    | {
        readonly target: "version" | "createRevision" | "modRevision";
        readonly operator: ComparisonOperator;
        readonly operand: number;
      }
    | {
        readonly target: "lease";
        readonly operator: ComparisonOperator;
        /** The number to compare with. A decimal string can hold all 64 bits of a lease ID. */
        readonly operand: number | string;
      }
    | {
        readonly target: "value";
        readonly operator: ComparisonOperator;
        /** The value to compare with, in base64. */
        readonly operand: string;
      }
  );
/** Compares the key's target (on the left) with the operand (on the right). */
export type ComparisonOperator = "=" | "!=" | "<" | ">";

/** One operation of a transaction, as in etcd's `RequestOp`. `returnPrevious` requires `read`. */
export type TransactionStep =
  | (JsonKey & {
      readonly type: "put";
      readonly value: string;
      readonly lease?: string;
      readonly returnPrevious?: boolean;
    })
  | (JsonRange & { readonly type: "delete"; readonly returnPrevious?: boolean })
  | (JsonRange & { readonly type: "get"; readonly limit?: number; readonly keysOnly?: boolean })
  | ({ readonly type: "txn" } & TransactionRequest);

/**
 * Body of `POST /v1/txn`. As in etcd's `Txn`, it's atomic and its changes share one revision. A
 * branch may not change a key twice.
 */
export interface TransactionRequest {
  /** The comparisons, which are evaluated before anything changes. */
  readonly compare?: readonly TransactionComparison[];
  /** The operations that are executed if all comparisons hold. */
  readonly success?: readonly TransactionStep[];
  /** The operations that are executed if a comparison fails. */
  readonly failure?: readonly TransactionStep[];
}

/** The result of one {@link TransactionStep}. */
export type TransactionStepResult =
  | { readonly type: "put"; readonly previous?: ListItem }
  | { readonly type: "delete"; readonly deleted: number; readonly previous?: readonly ListItem[] }
  /** The result of a read. `more` is set if the limit truncated it. */
  | { readonly type: "get"; readonly items: readonly ListItem[]; readonly more?: true }
  | ({ readonly type: "txn" } & TransactionOutcome);

/** The result of a transaction, which may be nested in another one. */
export interface TransactionOutcome {
  /** Whether all comparisons held. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that was executed. */
  readonly results: readonly TransactionStepResult[];
}

/** Response to `POST /v1/txn`. */
export interface TransactionResponse extends TransactionOutcome {
  /** The revision of all the transaction's changes and results. */
  readonly revision: number;
}

const strict = { additionalProperties: false } as const;
const keyFields = {
  key: Type.Optional(Type.String({ description: "The key, when it is UTF-8" })),
  keyBase64: Type.Optional(Type.String({ description: "The key in base64, when it is not UTF-8" })),
};
const rangeFields = {
  ...keyFields,
  end: Type.Optional(
    Type.String({ description: "Makes it a range up to this key, exclusive. Empty: no bound" }),
  ),
  endBase64: Type.Optional(Type.String()),
  prefix: Type.Optional(Type.Boolean({ description: "All keys that start with the key" })),
};
const operator = Type.Union(
  (["=", "!=", "<", ">"] as const).map((one) => Type.Literal(one)),
  { description: "For a range, it must hold for every key" },
);
const wholeNumber = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });
const comparison = Type.Union([
  Type.Object(
    {
      ...rangeFields,
      target: Type.Literal("exists"),
      operator: Type.Union([Type.Literal("="), Type.Literal("!=")]),
      operand: Type.Boolean(),
    },
    strict,
  ),
  Type.Object(
    {
      ...rangeFields,
      target: Type.Union(
        (["version", "createRevision", "modRevision"] as const).map((one) => Type.Literal(one)),
        { description: "Each is 0 for a key that doesn't exist" },
      ),
      operator,
      operand: wholeNumber,
    },
    strict,
  ),
  Type.Object(
    {
      ...rangeFields,
      target: Type.Literal("lease"),
      operator,
      operand: Type.Union([wholeNumber, Type.String({ pattern: "^[0-9]{1,20}$" })], {
        description: "ID of a lease, also as text. 0 for a key without a lease",
      }),
    },
    strict,
  ),
  Type.Object(
    {
      ...rangeFields,
      target: Type.Literal("value"),
      operator,
      operand: Type.String({ description: "Base64. False for a key that doesn't exist" }),
    },
    strict,
  ),
]);
const returnPrevious = Type.Optional(
  Type.Boolean({ description: "Returns the previous value. Requires `read`" }),
);
const branches = {
  compare: Type.Optional(
    Type.Array(comparison, { description: "Evaluated before anything changes" }),
  ),
  success: Type.Optional(
    Type.Array(Type.Ref("TransactionStep"), {
      description: "Executed when all comparisons hold. No key may be changed twice",
    }),
  ),
  failure: Type.Optional(Type.Array(Type.Ref("TransactionStep"))),
};
const step = Type.Union([
  Type.Object(
    {
      type: Type.Literal("put"),
      ...keyFields,
      value: Type.String(),
      lease: leaseOfPutField,
      returnPrevious,
    },
    strict,
  ),
  Type.Object({ type: Type.Literal("delete"), ...rangeFields, returnPrevious }, strict),
  Type.Object(
    {
      type: Type.Literal("get"),
      ...rangeFields,
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })),
      keysOnly: Type.Optional(Type.Boolean()),
    },
    strict,
  ),
  Type.Object({ type: Type.Literal("txn"), ...branches }, strict),
]);

/** JSON schema of {@link TransactionRequest}. */
export const transactionRequestSchema: JsonSchema<TransactionRequest> =
  Type.Unsafe<TransactionRequest>(
    Type.Cyclic(
      { TransactionStep: step, TransactionRequest: Type.Object(branches, strict) },
      "TransactionRequest",
      { title: "TransactionRequest" },
    ),
  );

const outcome = {
  succeeded: Type.Boolean({ description: "All comparisons held" }),
  results: Type.Array(Type.Ref("TransactionStepResult"), {
    description: "One for each operation of the branch that was executed",
  }),
};
const stepResult = Type.Union([
  Type.Object({ type: Type.Literal("put"), previous: Type.Optional(listItemSchema) }),
  Type.Object({
    type: Type.Literal("delete"),
    deleted: Type.Integer({ minimum: 0 }),
    previous: Type.Optional(Type.Array(listItemSchema)),
  }),
  Type.Object({
    type: Type.Literal("get"),
    items: Type.Array(listItemSchema),
    more: Type.Optional(Type.Literal(true, { description: "The limit cut the result short" })),
  }),
  Type.Object({ type: Type.Literal("txn"), ...outcome }),
]);

/** JSON schema of {@link TransactionResponse}. */
export const transactionResponseSchema: JsonSchema<TransactionResponse> =
  Type.Unsafe<TransactionResponse>(
    Type.Cyclic(
      {
        TransactionStepResult: stepResult,
        TransactionResponse: Type.Object({
          revision: Type.Integer({ description: "The revision of all changes and all results" }),
          ...outcome,
        }),
      },
      "TransactionResponse",
      { title: "TransactionResponse" },
    ),
  );
