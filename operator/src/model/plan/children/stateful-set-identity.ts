/**
 * The immutable fields of a StatefulSet. To change one, the operator deletes the StatefulSet
 * without its pods and recreates it. The new one adopts the pods, and none restarts.
 */
import { childKey } from "../../desired/children.ts";
import { differsFrom } from "../../desired/difference.ts";
import { immutableFields } from "../../desired/intent.ts";
import { isJsonObject, type JsonObject } from "../../desired/json.ts";
import type { KubeObject } from "../../kube-object.ts";
import { CLASS_ANNOTATION } from "../../names.ts";
import type { Observed } from "../../observed.ts";

/** Describes the first immutable field that differs, or returns null if none does. */
export function immutableDifference(intent: KubeObject, live: KubeObject): string | null {
  return differsFrom(withoutMetadata(intent), withoutMetadata(live));
}

/**
 * Strips the claim templates' labels and annotations, so that an upgrade that changes them doesn't
 * recreate the StatefulSet: claims get them by a patch (ownership.ts). The exception is the
 * requested-class annotation, which reveals that a storage class was removed from the spec.
 */
function withoutMetadata(object: KubeObject): KubeObject {
  const identity = identityOf(object);
  const spec = specOf(identity);
  const templates = spec["volumeClaimTemplates"];
  if (!Array.isArray(templates)) return identity;
  const volumeClaimTemplates = templates.map((claim: KubeObject) => ({
    ...claim,
    metadata: {
      name: claim.metadata.name,
      annotations: { [CLASS_ANNOTATION]: claim.metadata.annotations?.[CLASS_ANNOTATION] },
    },
  }));
  return { ...identity, spec: { ...spec, volumeClaimTemplates } };
}

/** Returns the object to apply, reusing a live StatefulSet's immutable fields if equivalent. */
export function keepIdentity({ children }: Observed, object: KubeObject): KubeObject {
  const live = children.get(childKey(object));
  if (live === undefined || object.kind !== "StatefulSet") return object;
  return immutableDifference(object, live) === null ? withIdentityOf(live, object) : object;
}

/** Returns the desired StatefulSet with the live one's immutable fields, so it can be applied. */
export function withIdentityOf(live: KubeObject, intent: KubeObject): KubeObject {
  return {
    ...intent,
    spec: { ...specOf(intent), ...specOf(identityOf(live)) },
  };
}

function identityOf(object: KubeObject): KubeObject {
  const { apiVersion, kind, metadata } = object;
  const { name, namespace } = metadata;
  const spec = specOf(object);
  return {
    apiVersion,
    kind,
    metadata: { name, namespace },
    spec: Object.fromEntries(immutableFields.map((field) => [field, spec[field]])),
  };
}

function specOf({ spec }: KubeObject): JsonObject {
  return isJsonObject(spec) ? spec : {};
}
