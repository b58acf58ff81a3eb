/** Requests and responses of `/v1/leases`. IDs have 64 bits, so they are decimal strings. */
import Type from "typebox";
import { count, strict, text } from "./fields.ts";
import { type DocumentOf, jsonKey, jsonObject } from "./schema.ts";

/** Minimum time to live. A lease must outlast a leader election, which takes about a second. */
export const LEASE_TTL_MS_MIN = 1000;
/** Maximum time to live: ten years. */
export const LEASE_TTL_MS_MAX = 315_360_000_000;

const idField = (description: string) => Type.String({ pattern: "^[0-9]{1,20}$", description });
/** The `lease` field of a put in a batch or a transaction. */
export const leaseOfPutField = Type.Optional(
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
const remainingMs = count("Minimum remaining milliseconds, counted from when the request was sent");
const summaryFields = { id: idField("1 to 2^64 - 1"), ttlMs: ttlField };

/** Body of `POST /v1/leases`. */
export type LeaseRequest = DocumentOf<typeof leaseRequestSchema>;
export const leaseRequestSchema = jsonObject(
  { ttlMs: ttlField, id: Type.Optional(idField("1 to 2^64 - 1. By default, the node picks one")) },
  { title: "LeaseRequest", ...strict },
);

/** Response to `POST /v1/leases`, and an item of `GET /v1/leases`. */
export type LeaseSummary = DocumentOf<typeof leaseSummarySchema>;
export const leaseSummarySchema = jsonObject(
  {
    ...summaryFields,
    creatorPrefix: Type.Optional(
      text("The prefix of all keys that its creator could write. Only in an administrator's list"),
    ),
  },
  { title: "LeaseSummary" },
);

/** Response to `GET /v1/leases`. */
export type LeaseList = DocumentOf<typeof leaseListSchema>;
export const leaseListSchema = jsonObject(
  {
    leases: Type.Array(leaseSummarySchema, { description: "The leases, sorted by ID" }),
    next: Type.Optional(idField("Send it as `from` for the next page. Absent on the last page")),
  },
  { title: "LeaseList" },
);

/** Response to `POST /v1/leases/{id}/renew`. */
export type LeaseRenewal = DocumentOf<typeof leaseRenewalSchema>;
export const leaseRenewalSchema = jsonObject({ remainingMs }, { title: "LeaseRenewal" });

/** Response to `GET /v1/leases/{id}`. */
export type LeaseDetails = DocumentOf<typeof leaseDetailsSchema>;
export const leaseDetailsSchema = jsonObject(
  {
    ...summaryFields,
    remainingMs,
    keys: Type.Array(jsonKey),
    creator: Type.Optional(
      text("The subject and address of the client that created the lease. Only for administrators"),
    ),
  },
  { title: "LeaseDetails" },
);
