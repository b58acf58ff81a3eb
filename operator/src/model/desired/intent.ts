/**
 * The intent of a child: every field that we want, with a hash of them all as an annotation. The
 * hash tells what a comparison of fields cannot: that a field was taken out of the intent.
 */

import type { KubeObject } from "../kube-object.ts";
import { INTENT_ANNOTATION } from "../names.ts";
import { isJsonObject } from "./json.ts";
import { stableHash } from "./stable-hash.ts";

/** Fields of a StatefulSet that the API server lets nobody change. */
export const immutableFields: readonly string[] = [
  ...["serviceName", "selector", "podManagementPolicy", "volumeClaimTemplates"],
];

/** Immutable fields are compared by themselves: without them, the hash is that of an update. */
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

/** The object with its hash in it: what is applied. */
export function withIntent(object: KubeObject): KubeObject {
  return {
    ...object,
    metadata: {
      ...object.metadata,
      annotations: { ...object.metadata.annotations, [INTENT_ANNOTATION]: intentOf(object) },
    },
  };
}
