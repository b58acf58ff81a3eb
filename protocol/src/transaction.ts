/** Request and response of `POST /v1/txn`. Values are base64. */
import Type from "typebox";
import { flag, integer, strict, text } from "./fields.ts";
import { listItemSchema } from "./kv.ts";
import { leaseOfPutField } from "./leases.ts";
import { type DocumentOf, type JsonSchema, jsonObject, keyFields } from "./schema.ts";

export const rangeFields = {
  ...keyFields,
  end: Type.Optional(text("Makes it a range up to this key, exclusive. Empty: no bound")),
  endBase64: Type.Optional(Type.String()),
  prefix: Type.Optional(flag("If true, the range covers all keys that start with the given key")),
};

/** One key, or with `end` or `prefix` a range of them. */
export type JsonRange = Pick<
  TransactionComparison,
  "key" | "keyBase64" | "end" | "endBase64" | "prefix"
>;

/** Compares the key's target (on the left) with the operand (on the right). */
export type ComparisonOperator = TransactionComparison["operator"];
const operator = Type.Union(
  [Type.Literal("="), Type.Literal("!="), Type.Literal("<"), Type.Literal(">")],
  { description: "For a range, it must hold for every key" },
);
const wholeNumber = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER });

/**
 * A condition, as in etcd's `Compare`. For a range, it must hold for every key. The version,
 * revisions and lease of a missing key are 0, and a comparison of its value is false.
 */
export type TransactionComparison = DocumentOf<(typeof comparisons)[number]>;
const comparisons = [
  jsonObject(
    {
      ...rangeFields,
      target: Type.Literal("exists"),
      operator: Type.Union([Type.Literal("="), Type.Literal("!=")]),
      operand: Type.Boolean(),
    },
    strict,
  ),
  jsonObject(
    {
      ...rangeFields,
      target: Type.Union(
        [Type.Literal("version"), Type.Literal("createRevision"), Type.Literal("modRevision")],
        { description: "Each is 0 for a key that doesn't exist" },
      ),
      operator,
      operand: wholeNumber,
    },
    strict,
  ),
  jsonObject(
    {
      ...rangeFields,
      target: Type.Literal("lease"),
      operator,
      operand: Type.Union([wholeNumber, Type.String({ pattern: "^[0-9]{1,20}$" })], {
        description: "A lease ID, or 0 for no lease. A decimal string can hold all 64 bits",
      }),
    },
    strict,
  ),
  jsonObject(
    {
      ...rangeFields,
      target: Type.Literal("value"),
      operator,
      operand: text("The value to compare with, in base64. False for a key that doesn't exist"),
    },
    strict,
  ),
] as const;

const returnPrevious = Type.Optional(flag("Returns the previous value. Requires `read`"));
/** The operations other than a nested transaction. */
const plainSteps = [
  jsonObject(
    {
      type: Type.Literal("put"),
      ...keyFields,
      value: text("The value in base64"),
      lease: leaseOfPutField,
      returnPrevious,
    },
    strict,
  ),
  jsonObject({ type: Type.Literal("delete"), ...rangeFields, returnPrevious }, strict),
  jsonObject(
    {
      type: Type.Literal("get"),
      ...rangeFields,
      limit: Type.Optional(Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER })),
      keysOnly: Type.Optional(Type.Boolean()),
    },
    strict,
  ),
] as const;

// Transactions nest. A declaration file can't spell out a recursive type that has no name, so the
// recursive types below are written by hand.

/** One operation of a transaction, as in etcd's `RequestOp`. `returnPrevious` requires `read`. */
export type TransactionStep =
  | DocumentOf<(typeof plainSteps)[number]>
  | ({ readonly type: "txn" } & TransactionRequest);

/**
 * Body of `POST /v1/txn`. As in etcd's `Txn`, it's atomic and its changes share one revision. A
 * branch may not change a key twice.
 */
export interface TransactionRequest {
  readonly compare?: readonly TransactionComparison[];
  readonly success?: readonly TransactionStep[];
  readonly failure?: readonly TransactionStep[];
}

const branches = {
  compare: Type.Optional(
    Type.Array(Type.Union([...comparisons], { title: "TransactionComparison" }), {
      description: "Evaluated before anything changes",
    }),
  ),
  success: Type.Optional(
    Type.Array(Type.Ref("TransactionStep"), {
      description: "Executed when all comparisons hold. No key may be changed twice",
    }),
  ),
  failure: Type.Optional(
    Type.Array(Type.Ref("TransactionStep"), { description: "Executed if a comparison fails" }),
  ),
};
const step = Type.Union([
  ...plainSteps,
  Type.Object({ type: Type.Literal("txn"), ...branches }, strict),
]);

export const transactionRequestSchema: JsonSchema<TransactionRequest> = Type.Unsafe(
  Type.Cyclic(
    { TransactionStep: step, TransactionRequest: Type.Object(branches, strict) },
    "TransactionRequest",
    { title: "TransactionRequest" },
  ),
);

const plainResults = [
  jsonObject({ type: Type.Literal("put"), previous: Type.Optional(listItemSchema) }),
  jsonObject({
    type: Type.Literal("delete"),
    deleted: Type.Integer({ minimum: 0 }),
    previous: Type.Optional(Type.Array(listItemSchema)),
  }),
  jsonObject({
    type: Type.Literal("get"),
    items: Type.Array(listItemSchema),
    more: Type.Optional(Type.Literal(true, { description: "The limit cut the result short" })),
  }),
] as const;

/** The result of one {@link TransactionStep}. */
export type TransactionStepResult =
  | DocumentOf<(typeof plainResults)[number]>
  | ({ readonly type: "txn" } & TransactionOutcome);

/** The result of a transaction, which may be nested in another one. */
export interface TransactionOutcome {
  readonly succeeded: boolean;
  readonly results: readonly TransactionStepResult[];
}

/** Response to `POST /v1/txn`. */
export interface TransactionResponse extends TransactionOutcome {
  readonly revision: number;
}

const outcome = {
  succeeded: flag("Whether all comparisons held"),
  results: Type.Array(Type.Ref("TransactionStepResult"), {
    description: "One for each operation of the branch that was executed",
  }),
};
const stepResult = Type.Union([
  ...plainResults,
  Type.Object({ type: Type.Literal("txn"), ...outcome }),
]);
const revision = integer("The revision of all changes and all results");

export const transactionResponseSchema: JsonSchema<TransactionResponse> = Type.Unsafe(
  Type.Cyclic(
    {
      TransactionStepResult: stepResult,
      TransactionResponse: Type.Object({ revision, ...outcome }),
    },
    "TransactionResponse",
    { title: "TransactionResponse" },
  ),
);
