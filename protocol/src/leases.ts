/** Requests and responses of `/v1/leases`. IDs have 64 bits, so they are decimal strings. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** Minimum time to live. A lease must outlast a leader election, which takes about a second. */
export const LEASE_TTL_MS_MIN = 1000;
/** Maximum time to live: ten years. */
export const LEASE_TTL_MS_MAX = 315_360_000_000;

const idField = Type.String({ pattern: "^[0-9]{1,20}$", description: "1 to 2^64 - 1" });
/** The `lease` field of a put in a batch or a transaction. */
export const leaseOfPutField: Type.TOptional<Type.TString> = Type.Optional(
  Type.String({
    pattern: "^([0-9]{1,20}|kept)$",
    description: "ID of the lease to attach the key to, or `kept` to keep its current lease",
  }),
);
const ttlField = Type.Integer({
  minimum: LEASE_TTL_MS_MIN,
  maximum: LEASE_TTL_MS_MAX,
  description: "Milliseconds until the lease expires unless it's renewed",
});
const remainingField = Type.Integer({
  minimum: 0,
  description: "Minimum remaining milliseconds, counted from when the request was sent",
});

/** Body of `POST /v1/leases`. */
export interface LeaseRequest {
  /** Time to live in milliseconds, from {@link LEASE_TTL_MS_MIN} to {@link LEASE_TTL_MS_MAX}. */
  readonly ttlMs: number;
  /** The lease ID, from 1 to 2^64 - 1. By default, the node picks one. */
  readonly id?: string;
}

/** JSON schema of {@link LeaseRequest}. */
export const leaseRequestSchema: JsonSchema<LeaseRequest> = schemaOf<LeaseRequest>()(
  Type.Object(
    { ttlMs: ttlField, id: Type.Optional(idField) },
    { title: "LeaseRequest", additionalProperties: false },
  ),
);

/** Response to `POST /v1/leases`, and an item of `GET /v1/leases`. */
export interface LeaseSummary {
  readonly id: string;
  readonly ttlMs: number;
}

/** JSON schema of {@link LeaseSummary}. */
export const leaseSummarySchema: JsonSchema<LeaseSummary> = schemaOf<LeaseSummary>()(
  Type.Object({ id: idField, ttlMs: ttlField }, { title: "LeaseSummary" }),
);

/** Response to `GET /v1/leases`. */
export interface LeaseList {
  /** The leases, sorted by ID. */
  readonly leases: readonly LeaseSummary[];
  /** The value to send as `from` for the next page. Absent on the last page. */
  readonly next?: string;
}

/** JSON schema of {@link LeaseList}. */
export const leaseListSchema: JsonSchema<LeaseList> = schemaOf<LeaseList>()(
  Type.Object(
    { leases: Type.Array(leaseSummarySchema), next: Type.Optional(idField) },
    { title: "LeaseList" },
  ),
);

/** Response to `POST /v1/leases/{id}/renew`. */
export interface LeaseRenewal {
  /** Minimum remaining time in milliseconds, counted from when the request was sent. */
  readonly remainingMs: number;
}

/** JSON schema of {@link LeaseRenewal}. */
export const leaseRenewalSchema: JsonSchema<LeaseRenewal> = schemaOf<LeaseRenewal>()(
  Type.Object({ remainingMs: remainingField }, { title: "LeaseRenewal" }),
);

/** Response to `GET /v1/leases/{id}`. */
export interface LeaseDetails extends LeaseSummary {
  readonly remainingMs: number;
  readonly keys: readonly JsonKey[];
  /** The subject and address of the client that created the lease. Only for administrators. */
  readonly creator?: string;
}
const leasedKeySchema: JsonSchema<JsonKey> = schemaOf<JsonKey>()(
  Type.Object({ key: Type.Optional(Type.String()), keyBase64: Type.Optional(Type.String()) }),
);

/** JSON schema of {@link LeaseDetails}. */
export const leaseDetailsSchema: JsonSchema<LeaseDetails> = schemaOf<LeaseDetails>()(
  Type.Object(
    {
      id: idField,
      ttlMs: ttlField,
      remainingMs: remainingField,
      keys: Type.Array(leasedKeySchema),
      creator: Type.Optional(
        Type.String({ description: "Subject and address; only for administrators" }),
      ),
    },
    { title: "LeaseDetails" },
  ),
);
