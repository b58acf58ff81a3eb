/**
 * `spec.podTemplate.patch`: further fields for the `PodSpec` of all of a store's pods. A field that
 * the operator sets or relies on is left out and reported, so that it never restarts a pod.
 */
import { podTemplateSchema } from "../../api/pod-template-schema.ts";
import type { KVCluster } from "../../api/types.ts";
import type { JsonObject } from "../json.ts";

/** The fields that can't be patched, by what depends on them. */
const reserved: Readonly<Record<string, readonly string[]>> = {
  "the nodes' addresses": ["hostname", "hostnameOverride", "subdomain", "hostNetwork"],
  "the nodes' settings": ["enableServiceLinks", "resources"],
  "the pods' identities": ["serviceAccountName", "serviceAccount", "automountServiceAccountToken"],
  "safe restarts": [
    ...["restartPolicy", "activeDeadlineSeconds", "terminationGracePeriodSeconds"],
    ...["readinessGates", "nodeName"],
  ],
};

function whyRejected(field: string, value: unknown): string | null {
  if (Object.hasOwn(podTemplateSchema.properties, field)) return `use spec.podTemplate.${field}`;
  if (field === "dnsPolicy" && value === "Default") return "the nodes need the cluster's DNS";
  const [purpose] = Object.entries(reserved).find(([, fields]) => fields.includes(field)) ?? [];
  return purpose === undefined ? null : `${purpose} depend on it, so remove it`;
}

/** Returns the fields of the patch that apply. */
export function podPatch({ spec }: KVCluster): JsonObject {
  const fields = Object.entries(spec.podTemplate.patch ?? {});
  return Object.fromEntries(
    fields.filter(([field, value]) => value !== null && whyRejected(field, value) === null),
  );
}

export function patchErrors({ spec }: KVCluster): readonly string[] {
  return Object.entries(spec.podTemplate.patch ?? {}).flatMap(([field, value]) => {
    const why = whyRejected(field, value);
    return why === null ? [] : `spec.podTemplate.patch.${field} is rejected: ${why}`;
  });
}
