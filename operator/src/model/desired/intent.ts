/**
 * The intent of a child object: all desired fields, with their hash as an annotation. Only the hash
 * reveals that a field was removed from the intent.
 */

import type { KubeObject } from "../kube-object.ts";
import { INTENT_ANNOTATION } from "../names.ts";
import { isJsonObject } from "./json.ts";
import { stableHash } from "./stable-hash.ts";

/** Fields of a StatefulSet that the API server doesn't allow to change. */
export const immutableFields: readonly string[] = [
  ...["serviceName", "selector", "podManagementPolicy", "volumeClaimTemplates"],
];

/** Drops a StatefulSet's immutable fields from the hash. They're compared separately. */
function withoutImmutable({ kind, spec }: KubeObject): object {
  if (kind !== "StatefulSet" || !isJsonObject(spec)) return {};
  const fields = Object.entries(spec).filter(([field]) => !immutableFields.includes(field));
  return { spec: Object.fromEntries(fields) };
}

/** Hash of an object without the annotation that holds it. */
export function intentOf(object: KubeObject): string {
  const { annotations = {}, ...metadata } = object.metadata;
  const others = Object.entries(annotations).filter(([name]) => name !== INTENT_ANNOTATION);
  return stableHash({
    ...object,
    ...withoutImmutable(object),
    metadata: { ...metadata, annotations: Object.fromEntries(others) },
  });
}

/** Returns an object with its hash annotation added, ready to be applied. */
export function withIntent(object: KubeObject): KubeObject {
  return {
    ...object,
    metadata: {
      ...object.metadata,
      annotations: { ...object.metadata.annotations, [INTENT_ANNOTATION]: intentOf(object) },
    },
  };
}
