/**
 * Detects how a mutating webhook, such as a policy engine's, changed an applied object. Such a
 * change is accepted and reported, because applying again would give the same result.
 */

import type { KubeObject } from "../kube-object.ts";
import { INTENT_ANNOTATION } from "../names.ts";
import { type Difference, differencesFrom } from "./difference.ts";
import { canonicalJson } from "./stable-hash.ts";

/** How the API server's response to an apply differed from the applied object. */
export interface Mutation {
  /** The hash of the applied object. The webhook's change is accepted only for that version. */
  readonly intent: string | undefined;
  readonly differences: readonly Difference[];
}

function hashOf({ metadata }: KubeObject): string | undefined {
  return metadata.annotations?.[INTENT_ANNOTATION];
}

/** Returns how the API server's `response` differs from the applied `object`, or null. */
export function mutationOf(object: KubeObject, response: KubeObject): Mutation | null {
  const differences = differencesFrom(object, response);
  return differences.length === 0 ? null : { intent: hashOf(object), differences };
}

/** Reports whether a live object differs from the desired one only by known webhook changes. */
export function isAccepted(
  mutation: Mutation | undefined,
  object: KubeObject,
  found: readonly Difference[],
): boolean {
  return mutation?.intent === hashOf(object) && explains(mutation, found);
}

/** Whether all of an object's differences from the desired one are known webhook changes. */
export function explains(mutation: Mutation | undefined, found: readonly Difference[]): boolean {
  if (mutation === undefined) return false;
  const accepted = new Set(mutation.differences.map(canonicalJson));
  return found.every((difference) => accepted.has(canonicalJson(difference)));
}

/** Describes a mutation, such as `StatefulSet demo (spec.replicas is 2, wanted 3, and 1 more)`. */
export function describeMutation(
  { kind, metadata }: { readonly kind: string; readonly metadata: { readonly name: string } },
  { differences }: Mutation,
): string {
  const [first, ...others] = differences;
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  return `${kind} ${metadata.name} (${first?.message}${more})`;
}
