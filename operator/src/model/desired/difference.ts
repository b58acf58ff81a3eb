/**
 * Checks whether a live object has every field of the desired one. It may have more, such as
 * defaults, or fields and list items that others added. Without a difference, an apply would change
 * nothing, so none is sent.
 */

import type { KubeObject } from "../kube-object.ts";
import { INTENT_ANNOTATION } from "../names.ts";
import { compareQuantities } from "../quantity.ts";
import { isJsonObject, type JsonObject, valueAt } from "./json.ts";
import { itemKey, mergeKeys } from "./merge-keys.ts";
import { additionsTo } from "./pod/additions.ts";

/** A field whose live value differs from the desired one. */
export interface Difference {
  /** A description such as `spec.replicas is 2, wanted 3`. Long values are truncated. */
  readonly message: string;
  /** The field's live value, not truncated. */
  readonly live: unknown;
}

interface Location {
  /** The field's path for messages: `spec.template.spec.containers[name=node].image`. */
  readonly path: string;
  /** The field's name, which determines how a list is merged. */
  readonly field: string;
  /** Whether the field is in a list that Kubernetes replaces whole, so added fields count too. */
  readonly isWhole: boolean;
  /** Whether the values here are Kubernetes quantities, which are compared by value. */
  readonly isQuantity: boolean;
  /** Whether this is a custom resource, to which the API server may add defaults inside lists. */
  readonly isCustom: boolean;
}

/** Maps that the API server leaves out when they are empty; any other empty object is kept. */
const droppedMaps: ReadonlySet<string> = new Set([
  ...["labels", "annotations", "matchLabels", "nodeSelector", "data", "requests", "limits"],
]);

/** Reports whether the API server drops a value as empty. It never drops numbers or booleans. */
function isEmpty(value: unknown, field: string): boolean {
  if (value === undefined || value === null || value === "") return true;
  if (Array.isArray(value)) return value.length === 0;
  return isJsonObject(value) && droppedMaps.has(field) && Object.keys(value).length === 0;
}

const CHARACTERS_MAX = 60;

/** Formats a value for a message, and truncates it if it's long. */
function show(value: unknown): string {
  const text = JSON.stringify(value) ?? "absent";
  return text.length <= CHARACTERS_MAX ? text : `${text.slice(0, CHARACTERS_MAX - 1)}…`;
}

function differ(location: Location, intent: unknown, live: unknown): readonly Difference[] {
  return [{ message: `${location.path} is ${show(live)}, wanted ${show(intent)}`, live }];
}

const quantityFields: ReadonlySet<string> = new Set(["requests", "limits"]);

function step(location: Location, field: string): Location {
  return {
    ...location,
    path: /^[\w-]+$/.test(field) ? `${location.path}.${field}` : `${location.path}["${field}"]`,
    field,
    isQuantity: quantityFields.has(location.field),
  };
}

function compare(intent: unknown, live: unknown, location: Location): readonly Difference[] {
  if (isEmpty(intent, location.field) && isEmpty(live, location.field)) return [];
  if (Array.isArray(intent)) {
    return Array.isArray(live)
      ? compareLists(intent, live, location)
      : differ(location, intent, live);
  }
  if (isJsonObject(intent)) {
    return isJsonObject(live)
      ? compareObjects(intent, live, location)
      : differ(location, intent, live);
  }
  if (intent === live) return [];
  const isSame = location.isQuantity && compareQuantities(String(intent), String(live ?? "")) === 0;
  return isSame ? [] : differ(location, intent, live);
}

function compareObjects(
  intent: JsonObject,
  live: JsonObject,
  location: Location,
): readonly Difference[] {
  const found = Object.entries(intent).flatMap(([field, value]) =>
    value === live[field] ? [] : compare(value, live[field], step(location, field)),
  );
  if (!location.isWhole || location.isCustom) return found;
  const added = Object.keys(live).filter(
    (field) => intent[field] === undefined && !isEmpty(live[field], field),
  );
  return [
    ...found,
    ...added.flatMap((field) => differ(step(location, field), undefined, live[field])),
  ];
}

function compareLists(
  intent: readonly unknown[],
  live: readonly unknown[],
  location: Location,
): readonly Difference[] {
  const keys = location.isWhole ? null : mergeKeys(location.field, intent);
  if (keys !== null) return compareMaps(intent, live, { location, keys });
  if (intent.length !== live.length) {
    const message = `${location.path} has ${live.length} items, wanted ${intent.length}`;
    return [{ message, live }];
  }
  // The API server fills in defaults in a StatefulSet's claim templates, so allow extra fields.
  const isWhole = location.field !== "volumeClaimTemplates";
  return intent.flatMap((item, i) =>
    compare(item, live[i], { ...location, path: `${location.path}[${i}]`, isWhole }),
  );
}

/** Compares lists with merge keys. Ignores items that others added, which an apply keeps too. */
function compareMaps(
  intent: readonly unknown[],
  live: readonly unknown[],
  { location, keys }: { readonly location: Location; readonly keys: readonly string[] },
): readonly Difference[] {
  const liveByKey = new Map(live.map((item) => [itemKey(item, keys), item]));
  return intent.flatMap((item) => {
    const key = itemKey(item, keys);
    return compare(item, liveByKey.get(key), {
      ...location,
      path: `${location.path}[${key}]`,
      field: "",
    });
  });
}

function isCustomKind({ apiVersion }: KubeObject): boolean {
  return apiVersion.startsWith("monitoring.coreos.com/");
}

/** Strips the hash annotation, so that a reported difference names a real field if possible. */
function withoutHash(object: KubeObject): JsonObject {
  const { annotations = {}, ...metadata } = object.metadata;
  const others = Object.entries(annotations).filter(([name]) => name !== INTENT_ANNOTATION);
  return { ...object, metadata: { ...metadata, annotations: Object.fromEntries(others) } };
}

/** Returns the desired fields that a live object lacks, and additions to fields that we own. */
export function differencesFrom(intent: KubeObject, live: KubeObject): readonly Difference[] {
  const isCustom = isCustomKind(intent);
  const fields = Object.entries(withoutHash(intent)).flatMap(([field, value]) =>
    compare(value, live[field], {
      path: field,
      field,
      isWhole: false,
      isQuantity: false,
      isCustom,
    }),
  );
  const additions = (additionsTo(intent, live)?.paths ?? []).map((path) => ({
    message: `${path.join(".")} has extra entries`,
    live: valueAt(live, ...path),
  }));
  const hash = live.metadata.annotations?.[INTENT_ANNOTATION];
  const isSameIntent = intent.metadata.annotations?.[INTENT_ANNOTATION] === hash;
  const message = "fields were removed from the desired object";
  return [...fields, ...additions, ...(isSameIntent ? [] : [{ message, live: hash }])];
}

/** Describes the first difference with its path, or returns null if there is none. */
export function differsFrom(intent: KubeObject, live: KubeObject): string | null {
  return differencesFrom(intent, live)[0]?.message ?? null;
}
