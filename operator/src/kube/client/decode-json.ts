/**
 * Decodes the API server's JSON. Field accessors return null for a value of another type. Decoders
 * of whole objects throw.
 */
import type { KubeObject, OwnerReference } from "../../model/index.ts";

export type JsonRecord = Readonly<Record<string, unknown>>;

export function isRecord(value: unknown): value is JsonRecord {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function recordOf(value: unknown): JsonRecord | null {
  return isRecord(value) ? value : null;
}

export function textOf(value: unknown): string | null {
  return typeof value === "string" ? value : null;
}

export function numberOf(value: unknown): number | null {
  return typeof value === "number" && Number.isFinite(value) ? value : null;
}

export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Returns the JSON objects in an array, and skips its other elements. */
export function recordsOf(value: unknown): readonly JsonRecord[] {
  return listOf(value).filter(isRecord);
}

/** Returns the value at a path of field names, or undefined if any of them is missing. */
export function at(value: unknown, ...path: readonly string[]): unknown {
  let here: unknown = value;
  for (const field of path) here = isRecord(here) ? here[field] : undefined;
  return here;
}

/** Parses an RFC 3339 time to ms since the epoch. Returns null for any other value. */
export function timeOf(value: unknown): number | null {
  const ms = typeof value === "string" ? Date.parse(value) : Number.NaN;
  return Number.isNaN(ms) ? null : ms;
}

/** An object read from the API server, which always has a name, a namespace and a version. */
export interface LiveObject extends KubeObject {
  readonly metadata: KubeObject["metadata"] & {
    readonly uid: string;
    readonly resourceVersion: string;
    readonly creationTimestamp?: string;
    /** The spec's generation, for kinds whose spec changes the API server counts. */
    readonly generation?: number;
  };
}

/**
 * Decodes and deep-freezes an object from a list, a watch or a GET. Drops `managedFields`, which
 * the operator doesn't read and which takes half of the memory.
 * @param type the apiVersion and kind, which the items of a list lack
 * @throws TypeError if the object has no name, namespace, uid or resourceVersion
 */
export function decodeObject(
  value: unknown,
  type: { readonly apiVersion: string; readonly kind: string },
): LiveObject {
  const { metadata, ...rest } = recordOf(value) ?? {};
  const { managedFields: _, ...kept } = recordOf(metadata) ?? {};
  for (const field of ["name", "namespace", "uid", "resourceVersion"]) {
    if (typeof kept[field] !== "string") {
      const which = `${type.kind} ${String(kept["namespace"])}/${String(kept["name"])}`;
      throw new TypeError(`${which} has no metadata.${field}`);
    }
  }
  const object = { ...rest, apiVersion: type.apiVersion, kind: type.kind, metadata: kept };
  return freeze(object) as unknown as LiveObject;
}

export function labelOf(object: KubeObject, label: string): string | null {
  return object.metadata.labels?.[label] ?? null;
}

/** Whether an object is owned by the object of that uid. */
export function isOwnedBy(metadata: unknown, uid: string): boolean {
  return recordsOf(at(metadata, "ownerReferences")).some((owner) => owner["uid"] === uid);
}

/** Reports whether an earlier KVCluster with the same name but another uid owns an object. */
export function isOwnedByEarlier(metadata: unknown, uid: string): boolean {
  return ownersOf(metadata).some((owner) => owner.kind === "KVCluster" && owner.uid !== uid);
}

/** Returns an object's owner references unmodified, including any unknown fields. */
export function ownersOf(metadata: unknown): readonly OwnerReference[] {
  return recordsOf(at(metadata, "ownerReferences")).filter(isOwnerReference);
}

function isOwnerReference(owner: JsonRecord): owner is JsonRecord & OwnerReference {
  return ["apiVersion", "kind", "name", "uid"].every((field) => typeof owner[field] === "string");
}

/** Deep-freezes a JSON value, because all reconciles share the cached objects. */
export function freeze<T>(value: T): T {
  if (typeof value === "object" && value !== null && !Object.isFrozen(value)) {
    Object.freeze(value);
    for (const part of Object.values(value)) freeze(part);
  }
  return value;
}
