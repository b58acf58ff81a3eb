/** Requests and answers of `/v1/leases`. IDs have 64 bits, so they're digits in a string. */
import Type from "typebox";
import type { JsonKey } from "./keys.ts";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** A leader that fails is replaced within about a second; a lease has to last longer. */
export const LEASE_TTL_MS_MIN = 1000;
/** Ten years. */
export const LEASE_TTL_MS_MAX = 315_360_000_000;

const idField = Type.String({ pattern: "^[0-9]{1,20}$", description: "1 to 2^64 - 1" });
/** Of a put inside of a batch or a transaction. */
export const leaseOfPutField: Type.TOptional<Type.TString> = Type.Optional(
  Type.String({
    pattern: "^([0-9]{1,20}|kept)$",
    description: "Lease with which the key is deleted; kept: the one that it has. Default: none",
  }),
);
const ttlField = Type.Integer({
  minimum: LEASE_TTL_MS_MIN,
  maximum: LEASE_TTL_MS_MAX,
  description: "Milliseconds until the lease ends unless it's renewed",
});
const remainingField = Type.Integer({
  minimum: 0,
  description: "Milliseconds that are left at least, counted from when the request was sent",
});

/** Body of `POST /v1/leases`. */
export interface LeaseRequest {
  readonly ttlMs: number;
  /** Chosen by the node when absent. */
  readonly id?: string;
}
export const leaseRequestSchema: JsonSchema<LeaseRequest> = schemaOf<LeaseRequest>()(
  Type.Object(
    { ttlMs: ttlField, id: Type.Optional(idField) },
    { title: "LeaseRequest", additionalProperties: false },
  ),
);

/** Answer to `POST /v1/leases`, and an item of `GET /v1/leases`. */
export interface LeaseSummary {
  readonly id: string;
  readonly ttlMs: number;
}
export const leaseSummarySchema: JsonSchema<LeaseSummary> = schemaOf<LeaseSummary>()(
  Type.Object({ id: idField, ttlMs: ttlField }, { title: "LeaseSummary" }),
);

/** Answer to `GET /v1/leases`. */
export interface LeaseList {
  /** By ID. */
  readonly leases: readonly LeaseSummary[];
  /** Send it back as `from` for the next page; absent on the last. */
  readonly next?: string;
}
export const leaseListSchema: JsonSchema<LeaseList> = schemaOf<LeaseList>()(
  Type.Object(
    { leases: Type.Array(leaseSummarySchema), next: Type.Optional(idField) },
    { title: "LeaseList" },
  ),
);

/** Answer to `POST /v1/leases/{id}/renew`. */
export interface LeaseRenewal {
  readonly remainingMs: number;
}
export const leaseRenewalSchema: JsonSchema<LeaseRenewal> = schemaOf<LeaseRenewal>()(
  Type.Object({ remainingMs: remainingField }, { title: "LeaseRenewal" }),
);

/** Answer to `GET /v1/leases/{id}`. */
export interface LeaseDetails extends LeaseSummary {
  readonly remainingMs: number;
  readonly keys: readonly JsonKey[];
}
const leasedKeySchema: JsonSchema<JsonKey> = schemaOf<JsonKey>()(
  Type.Object({ key: Type.Optional(Type.String()), keyBase64: Type.Optional(Type.String()) }),
);
export const leaseDetailsSchema: JsonSchema<LeaseDetails> = schemaOf<LeaseDetails>()(
  Type.Object(
    {
      id: idField,
      ttlMs: ttlField,
      remainingMs: remainingField,
      keys: Type.Array(leasedKeySchema),
    },
    { title: "LeaseDetails" },
  ),
);
