/**
 * What the API server makes of an applied object when a mutating webhook, such as that of a policy
 * engine, changes it. Such a change is accepted and reported: another apply would end the same.
 */

import type { KubeObject } from "../kube-object.ts";
import { INTENT_ANNOTATION } from "../names.ts";
import { type Difference, differencesFrom } from "./difference.ts";
import { canonicalJson } from "./stable-hash.ts";

/** How the API server's response to an apply differed from the applied object. */
export interface Mutation {
  /** Hash of the applied intent: a changed one is applied whatever became of the last. */
  readonly intent: string | undefined;
  readonly differences: readonly Difference[];
}

function hashOf({ metadata }: KubeObject): string | undefined {
  return metadata.annotations?.[INTENT_ANNOTATION];
}

/** @param response the API server's, to an apply of `object`. Null: it changed nothing. */
export function mutationOf(object: KubeObject, response: KubeObject): Mutation | null {
  const differences = differencesFrom(object, response);
  return differences.length === 0 ? null : { intent: hashOf(object), differences };
}

/** Whether a live object is only what the API server made of the same intent before. */
export function isAccepted(
  mutation: Mutation | undefined,
  object: KubeObject,
  found: readonly Difference[],
): boolean {
  return mutation?.intent === hashOf(object) && explains(mutation, found);
}

/** Whether the API server has responded to an apply or a patch with all of these differences. */
export function explains(mutation: Mutation | undefined, found: readonly Difference[]): boolean {
  if (mutation === undefined) return false;
  const accepted = new Set(mutation.differences.map(canonicalJson));
  return found.every((difference) => accepted.has(canonicalJson(difference)));
}

/** `StatefulSet demo (spec.replicas is 2, wanted 3, and 1 more)` */
export function describeMutation(
  { kind, metadata }: { readonly kind: string; readonly metadata: { readonly name: string } },
  { differences }: Mutation,
): string {
  const [first, ...others] = differences;
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  return `${kind} ${metadata.name} (${first?.message}${more})`;
}
