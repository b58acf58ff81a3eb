/**
 * Fields that others may not add to. An apply keeps additions by others, which is usually harmless
 * (`kubectl rollout restart` annotates the pod template). But an extra label makes a selector match
 * nothing, and an extra port of the same name makes the next apply invalid. So the operator
 * overwrites these fields first.
 */
import type { KubeObject } from "../../kube-object.ts";
import { isJsonObject, type JsonObject, valueAt } from "../json.ts";
import { itemKey, mergeKeys } from "../merge-keys.ts";

type Path = readonly string[];

const ownFields: Readonly<Record<string, readonly Path[]>> = {
  Service: [
    ["spec", "ports"],
    ["spec", "selector"],
    // Reset these fields if others set them, or clients could reach unready or foreign hosts.
    ["spec", "publishNotReadyAddresses"],
    ["spec", "externalIPs"],
  ],
  PodDisruptionBudget: [
    ["spec", "selector", "matchLabels"],
    ["spec", "selector", "matchExpressions"],
  ],
  NetworkPolicy: [
    ["spec", "podSelector", "matchLabels"],
    ["spec", "podSelector", "matchExpressions"],
  ],
};

export interface Additions {
  /** The paths of the fields to which someone other than the operator has added entries. */
  readonly paths: readonly Path[];
  /** A JSON merge patch (RFC 7386) that removes the unwanted additions. */
  readonly patch: JsonObject;
}

/** Returns what others added to fields that only the operator may set, or null if nothing. */
export function additionsTo(intent: KubeObject, live: KubeObject): Additions | null {
  const found = (ownFields[intent.kind] ?? []).flatMap((path) => {
    const patch = removalOf(valueAt(intent, ...path), valueAt(live, ...path));
    return patch === undefined ? [] : [{ path, patch }];
  });
  if (found.length === 0) return null;
  const patches = found.map(({ path, patch }) => nest(path, patch));
  return { paths: found.map(({ path }) => path), patch: patches.reduce(merge) };
}

/** Returns the patch that removes additions from one field, or undefined if it has none. */
function removalOf(intent: unknown, live: unknown): unknown {
  if (live === undefined) return undefined;
  if (intent === undefined) return null;
  if (Array.isArray(intent) && Array.isArray(live)) {
    const keys = mergeKeys("ports", intent) ?? [];
    const wanted = new Set(intent.map((item) => itemKey(item, keys)));
    return live.every((item) => wanted.has(itemKey(item, keys))) ? undefined : intent;
  }
  if (!isJsonObject(intent) || !isJsonObject(live)) return undefined;
  const added = Object.keys(live).filter((name) => intent[name] === undefined);
  if (added.length === 0) return undefined;
  // Set the operator's labels in the same patch, or the selector could match other clusters' pods.
  return { ...intent, ...Object.fromEntries(added.map((name) => [name, null])) };
}

function nest([field, ...rest]: Path, value: unknown): JsonObject {
  return field === undefined ? {} : { [field]: rest.length === 0 ? value : nest(rest, value) };
}

function merge(a: JsonObject, b: JsonObject): JsonObject {
  const both = Object.entries(b).map(([name, value]) => {
    const other = a[name];
    return [name, isJsonObject(value) && isJsonObject(other) ? merge(other, value) : value];
  });
  return { ...a, ...Object.fromEntries(both) };
}
