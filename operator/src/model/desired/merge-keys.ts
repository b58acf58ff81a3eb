/**
 * How Kubernetes merges lists. Some are maps whose items are keyed by one or two fields, so others
 * may add items and the order doesn't matter. The rest are atomic (API reference,
 * `x-kubernetes-list-map-keys`).
 */
import { isJsonObject } from "./json.ts";

const keysByField: Readonly<Record<string, readonly string[]>> = {
  containers: ["name"],
  initContainers: ["name"],
  env: ["name"],
  volumes: ["name"],
  imagePullSecrets: ["name"],
  volumeMounts: ["mountPath"],
  topologySpreadConstraints: ["topologyKey", "whenUnsatisfiable"],
  ownerReferences: ["uid"],
};
/** The merge keys of a container's ports and of a Service's ports. */
const portKeys = [
  ["containerPort", "protocol"],
  ["port", "protocol"],
];

function hasAll(item: unknown, keys: readonly string[]): boolean {
  return isJsonObject(item) && keys.every((key) => item[key] !== undefined);
}

/** Returns the fields that identify a list's items, or null if the list is atomic. */
export function mergeKeys(field: string, items: readonly unknown[]): readonly string[] | null {
  const candidates = field === "ports" ? portKeys : [keysByField[field] ?? []];
  const found = candidates.find(
    (keys) => keys.length > 0 && items.every((item) => hasAll(item, keys)),
  );
  return found ?? null;
}

/** Returns an item's key, such as `name=http`, for messages and for matching across lists. */
export function itemKey(item: unknown, keys: readonly string[]): string {
  return isJsonObject(item) ? keys.map((key) => `${key}=${String(item[key])}`).join(",") : "";
}
