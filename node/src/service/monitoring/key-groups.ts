/** Names the keys of a request, and the prefixes that group them. Names are in Latin-1. Pure. */
import type { JsonKey } from "@kvcluster/protocol";
import type { Permission } from "../authorization.ts";
import { keyToJson } from "../kv/keys.ts";

/** Only this much of a key is kept, after its tenant's prefix. */
export const NAME_BYTES_MAX = 256;
/** Only this many keys of a request are counted. */
const KEYS_MAX = 8;
const LEVELS_MAX = 3;

/**
 * Matches a Kubernetes key up to its kind, and its namespace. The kind follows an API group, which
 * has a dot, and Services and Endpoints share the directory `services`.
 */
const KUBERNETES_KEY = /^((?:.*?\/)?registry\/(?:[^/.]+\.[^/]+\/|services\/)?[^/]+\/)([^/]+\/)?/s;

/**
 * Returns the first keys of a request, and whether each is a single key or the start of a range.
 * @param tenantBytes the length of the prefix that all keys share, which is left out
 */
export function namesOf(
  permissions: readonly Permission[],
  tenantBytes: number,
): ReadonlyMap<string, boolean> {
  const names = new Map<string, boolean>();
  for (const { ranges } of permissions.slice(0, KEYS_MAX)) {
    for (const { start, end } of ranges.slice(0, KEYS_MAX - names.size)) {
      const bytes = Buffer.from(start.buffer, start.byteOffset, start.length);
      names.set(bytes.toString("latin1", tenantBytes, tenantBytes + NAME_BYTES_MAX), end === null);
    }
  }
  return names;
}

/** Returns a key's first three directories, or for Kubernetes its kind and its namespace. */
export function prefixesOf(name: string): readonly string[] {
  const [withNamespace, kind, namespace] = KUBERNETES_KEY.exec(name) ?? [];
  if (kind !== undefined) return namespace && withNamespace ? [kind, withNamespace] : [kind];
  const prefixes: string[] = [];
  for (let at = name.indexOf("/", 1); at > 0; at = name.indexOf("/", at + 1)) {
    if (prefixes.push(name.slice(0, at + 1)) === LEVELS_MAX) break;
  }
  return prefixes.length === 0 ? [""] : prefixes;
}

/** Converts a name to JSON, after the prefix `base`. */
export function nameToJson(base: string, name: string): JsonKey {
  return keyToJson(Buffer.concat([Buffer.from(base), Buffer.from(name, "latin1")]));
}
