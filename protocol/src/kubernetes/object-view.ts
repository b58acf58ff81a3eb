/**
 * Prepares decoded objects for people: it masks Secrets, hides `managedFields`, and finds out who
 * changed an object. A mask reveals only a value's size and whether it changed, and never a hash.
 */
import { fieldsOf, type Json, type JsonObject, type KubernetesObject } from "./json.ts";

export interface ViewOptions {
  readonly showSecrets?: boolean;
  readonly showManagedFields?: boolean;
  /** The version that the object is compared with. Masks then say which values differ from it. */
  readonly previous?: KubernetesObject | null;
}

/** Options for the package `yaml` that give kubectl's layout. */
export const kubectlLayout = {
  sortMapEntries: true,
  indentSeq: false,
  blockQuote: "literal",
} as const;

/** Maximum length of an annotation that is shown for a Secret. */
const ANNOTATION_LENGTH_MAX = 64;
const MANAGERS_MAX = 5;

export function isSecret({ apiVersion, kind }: KubernetesObject): boolean {
  return apiVersion === "v1" && kind === "Secret";
}

/** kubectl, kapp and others copy a whole Secret into an annotation, as JSON or encoded. */
function mayBeCopy(annotation: Json): boolean {
  if (typeof annotation !== "string") return true;
  return annotation.includes("{") || annotation.length > ANNOTATION_LENGTH_MAX;
}

function maskFields(fields: Json, before: Json | undefined, part: string): JsonObject {
  const entries = Object.entries(fieldsOf(fields)).map(([name, value]) => {
    if (part === "annotations" && !mayBeCopy(value)) return [name, value];
    const old = Object.hasOwn(fieldsOf(before), name) ? fieldsOf(before)[name] : value;
    const isSame = JSON.stringify(old) === JSON.stringify(value);
    const length = typeof value === "string" ? value.replace(/==?$/, "").length : 0;
    const bytes = Math.floor((length * 3) / 4);
    const size = part === "data" ? `, ${bytes} ${bytes === 1 ? "byte" : "bytes"}` : "";
    return [name, `(masked${size}${isSame ? "" : ", changed"})`];
  });
  return Object.fromEntries(entries);
}

function maskParts(object: JsonObject, before: JsonObject, parts: readonly string[]): JsonObject {
  const masked = parts.flatMap((part) => {
    const fields = object[part] ?? null;
    return fields === null ? [] : [[part, maskFields(fields, before[part], part)]];
  });
  return { ...object, ...Object.fromEntries(masked) };
}

export function viewOf(object: KubernetesObject, options: ViewOptions): KubernetesObject {
  const { showSecrets = false, showManagedFields = false, previous = null } = options;
  const { managedFields: _, ...others } = object.metadata;
  const metadata = showManagedFields ? object.metadata : others;
  if (showSecrets || !isSecret(object)) return { ...object, metadata };
  return {
    ...object,
    ...maskParts(object, previous ?? {}, ["data", "stringData"]),
    metadata: maskParts(metadata, previous?.metadata ?? {}, ["annotations"]),
  };
}

/** When and by whom a version was written, as far as the object itself records it. */
export interface ObjectChange {
  readonly time: string | null;
  /** The field that `time` is from. */
  readonly timeSource: "creationTimestamp" | "managedFields" | null;
  /** The field managers, such as `kubectl-edit`. Clients choose these names themselves. */
  readonly managers: readonly string[];
}

function updatesOf({ metadata: { managedFields } }: KubernetesObject): Map<string, JsonObject> {
  const entries = Array.isArray(managedFields) ? managedFields.map(fieldsOf) : [];
  const identify = ({ manager, operation, subresource, time }: JsonObject): string =>
    JSON.stringify([manager, operation, subresource, time]);
  return new Map(entries.map((entry) => [identify(entry), entry]));
}

function textsOf(values: readonly (Json | undefined)[]): string[] {
  return [...new Set(values.filter((value) => typeof value === "string"))].sort();
}

/**
 * Finds the entries of `managedFields` that a write added or renewed. There are none if the write
 * only removed fields, or if the same manager wrote twice within a second.
 * @param previous the version before, or null if this one created the key
 */
export function changeOf(
  object: KubernetesObject,
  previous: KubernetesObject | null,
): ObjectChange {
  const known = previous === null ? new Map<string, JsonObject>() : updatesOf(previous);
  const updates = [...updatesOf(object)].flatMap(([id, entry]) => (known.has(id) ? [] : [entry]));
  const managers = textsOf(updates.map(({ manager }) => manager)).slice(0, MANAGERS_MAX);
  if (previous === null) {
    const [time = null] = textsOf([object.metadata["creationTimestamp"]]);
    return { time, timeSource: time === null ? null : "creationTimestamp", managers };
  }
  const latestOf = (entries: Iterable<JsonObject>): string | undefined =>
    textsOf([...entries].map((entry) => entry["time"])).at(-1);
  const time = latestOf(updates);
  // A write that restores an older version, such as an undo, brings that version's times back.
  const isRestored = time !== undefined && time < (latestOf(known.values()) ?? "");
  if (isRestored) return { time: null, timeSource: null, managers: [] };
  return { time: time ?? null, timeSource: time === undefined ? null : "managedFields", managers };
}

/** Describes a change, as in `2026-01-02T03:04:05Z (from managedFields) by kubectl-edit`. */
export function describeObjectChange({ time, timeSource, managers }: ObjectChange): string {
  const when = time === null ? "time not recorded" : `${time} (from ${timeSource})`;
  return managers.length === 0 ? when : `${when} by ${managers.join(", ")}`;
}
