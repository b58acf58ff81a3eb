/** Tenants and their usage: the response to `GET /v1/cluster/tenants`. */
import Type from "typebox";
import { count, silentMembers, text } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";

/** Maximum number of tenants whose usage a node measures. */
export const MEASURED_TENANTS_MAX = 1024;

const prefix = text("The prefix of the tenant's keys");

/** A key prefix to which a user or a policy is confined. */
export type Tenant = DocumentOf<typeof tenant>;
const tenant = jsonObject({
  name: text("The prefix without its outer slashes, or the whole prefix if that is ambiguous"),
  prefix,
  users: Type.Array(Type.String(), { description: "The users that are confined to the prefix" }),
  policies: Type.Array(Type.String(), { description: "The policies that are confined to it" }),
});

/** What a tenant uses on one member. */
export type TenantUsage = DocumentOf<typeof usage>;
const usage = jsonObject({
  prefix,
  keys: count("The keys on this member's shard, without those of nested tenants"),
  bytes: count("The size of those keys and their encrypted values, without the history"),
  requests: count("The requests that this member has admitted since it started"),
  watches: count("The watches that are open on this member"),
  rejections: count("The requests that a client limit has rejected since the member started"),
});

const reportFields = {
  members: Type.Array(jsonObject({ name: Type.String(), usage: Type.Array(usage) })),
  silent: silentMembers,
};

/** The usage that the members of one shard report to each other. */
export const tenantReportSchema = jsonObject(reportFields);

/** Response to `GET /v1/cluster/tenants`. */
export type ClusterTenants = DocumentOf<typeof clusterTenantsSchema>;
export const clusterTenantsSchema = jsonObject(
  {
    tenants: Type.Array(tenant, { description: "All tenants, sorted by prefix" }),
    ...reportFields,
  },
  { title: "ClusterTenants" },
);
