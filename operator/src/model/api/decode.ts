/**
 * Decodes the API server's JSON to a KVCluster. Fills in the defaults that an object stored under
 * an older CRD lacks, and converts numeric quantities to strings.
 */

import { Value } from "typebox/value";
import { fillDefaults } from "./defaults.ts";
import { isJsonObject, type Json, type JsonObject, objectIn } from "./json.ts";
import { kvRestoreSchema } from "./restore-schema.ts";
import { kvClusterSchema, rootStructure } from "./schema.ts";
import { conditionTypes, memberHealths, memberRoles } from "./status-schema.ts";
import type { KVCluster, KVRestore, KVUser } from "./types.ts";
import { kvUserSchema } from "./user-schema.ts";

export type Decoded =
  | { readonly type: "cluster"; readonly cluster: KVCluster }
  /** The object is invalid. `why` names the field and what is wrong with it. */
  | { readonly type: "invalid"; readonly why: string };

function asText(quantity: Json): Json {
  return typeof quantity === "number" ? `${quantity}` : quantity;
}

function withTextQuantities(spec: JsonObject): JsonObject {
  const resources = Object.entries(objectIn(spec, "resources")).map(([name, quantities]) => {
    if (!isJsonObject(quantities)) return [name, quantities];
    const entries = Object.entries(quantities);
    return [name, Object.fromEntries(entries.map(([key, value]) => [key, asText(value)]))];
  });
  return { ...spec, resources: Object.fromEntries(resources) };
}

function isOneOf(values: readonly string[], value: unknown): boolean {
  return typeof value === "string" && values.includes(value);
}

/**
 * Removes status values that only a newer operator knows, which can remain after a downgrade. They
 * must not block the reconcile, which rewrites the status anyway.
 */
function withKnownValues(status: JsonObject): JsonObject {
  const { conditions, members } = status;
  const known = (member: Json): Json => {
    if (!isJsonObject(member)) return member;
    // Count a member with an unknown role as a voter, so that the quorum isn't underestimated.
    const role = isOneOf(memberRoles, member["role"]) ? member["role"] : "voter";
    const health = isOneOf(memberHealths, member["health"]) ? member["health"] : "unknown";
    return { ...member, role, health } as JsonObject;
  };
  const isKnown = (condition: Json): boolean =>
    !isJsonObject(condition) || isOneOf(conditionTypes, condition["type"]);
  return {
    ...status,
    ...(Array.isArray(conditions) ? { conditions: conditions.filter(isKnown) } : {}),
    ...(Array.isArray(members) ? { members: members.map(known) } : {}),
  };
}

/** Decodes and validates a KVCluster from the API server's JSON. Never throws. */
export function decodeKVCluster(json: unknown): Decoded {
  if (!isJsonObject(json)) return { type: "invalid", why: "it is not an object" };
  const filled = fillDefaults(rootStructure, json);
  if (!isJsonObject(filled)) return { type: "invalid", why: "it is not an object" };
  const { status } = filled;
  const cluster = {
    ...filled,
    spec: withTextQuantities(objectIn(filled, "spec")),
    ...(isJsonObject(status) ? { status: withKnownValues(status) } : {}),
  };
  if (isKVCluster(cluster)) return { type: "cluster", cluster };
  const [first] = Value.Errors(kvClusterSchema, cluster);
  const where = (first?.instancePath ?? "").replaceAll("/", ".").slice(1);
  return { type: "invalid", why: `${where === "" ? "it" : where} ${first?.message ?? "is wrong"}` };
}

function isKVCluster(value: unknown): value is KVCluster {
  return Value.Check(kvClusterSchema, value);
}

/** Reports whether a value is a valid KVRestore. One that needs a newer operator isn't. */
export function isKVRestore(value: unknown): value is KVRestore {
  return Value.Check(kvRestoreSchema, value);
}

export function isKVUser(value: unknown): value is KVUser {
  return Value.Check(kvUserSchema, value);
}
