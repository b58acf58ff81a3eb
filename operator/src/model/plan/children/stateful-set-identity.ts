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

/** The first immutable field that differs, in words; null: none. */
export function immutableDifference(intent: KubeObject, live: KubeObject): string | null {
  return differsFrom(withoutMetadata(intent), withoutMetadata(live));
}

/**
 * Labels and annotations of the claim templates are no reason to make a StatefulSet again, as after
 * each upgrade that changes them: a claim gets them as soon as it exists (ownership.ts).
 * The exception is `classAnnotation`, which reveals that a storage class was removed from the spec.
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

/** A wanted child; a StatefulSet that can stay keeps the immutable fields that it has. */
export function keepIdentity({ children }: Observed, object: KubeObject): KubeObject {
  const live = children.get(childKey(object));
  if (live === undefined || object.kind !== "StatefulSet") return object;
  return immutableDifference(object, live) === null ? withIdentityOf(live, object) : object;
}

/** The intent as far as the live object can be changed to it. */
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
