/**
 * Confines an identity to a namespace. Every way to authenticate passes its grants through
 * `confine`, so the authorizer checks full keys and needs no knowledge of namespaces.
 */
import { prefixEnd } from "@kvcluster/protocol";
import type { KeyRange } from "../../service/index.ts";
import type { KeyGrant } from "./grants.ts";

/** The part of an identity that its namespace determines. */
export interface Confinement {
  /** The grants, on full keys. */
  readonly grants: readonly KeyGrant[];
  readonly namespace?: string;
  /** Why the identity has no grants. It's logged with each denial, and not sent to the client. */
  readonly conflict?: string;
}

/**
 * Makes all grants of an identity relative to its namespace, and removes `admin` from them. An
 * identity with two different namespaces gets no grants.
 *
 * @param namespaces those of its token, its user and each matching policy; undefined for none
 * @param required those in which its grants were given, but which may no longer apply. In any other
 * namespace, or without one, the grants are void.
 */
export function confine(
  grants: readonly KeyGrant[],
  namespaces: readonly (string | undefined)[],
  required: readonly string[],
): Confinement {
  const [namespace, other] = new Set(namespaces.filter((one) => one !== undefined));
  const lost = required.find((one) => one !== namespace);
  if (lost !== undefined) {
    const remedy = "restore the rule that gave it, or list it in the policies' releasedNamespaces";
    const conflict = `it has lost its namespace ${JSON.stringify(lost)}: ${remedy}`;
    return { grants: [], namespace: namespace ?? lost, conflict };
  }
  if (namespace === undefined) return { grants };
  if (other !== undefined) {
    const names = `${JSON.stringify(namespace)} and ${JSON.stringify(other)}`;
    const conflict = `it has two namespaces, ${names}: remove one, and release it`;
    return { grants: [], namespace, conflict };
  }
  const prefix = Buffer.from(namespace);
  const confined = grants.map(({ start, end, verbs }) => ({
    start: Buffer.concat([prefix, start]),
    end: end.length === 0 ? prefixEnd(prefix) : Buffer.concat([prefix, end]),
    verbs: verbs.has("admin") ? new Set([...verbs].filter((verb) => verb !== "admin")) : verbs,
  }));
  return { grants: confined.filter(({ verbs }) => verbs.size > 0), namespace };
}

/** Returns a range or grant within a namespace as the namespace's clients see it. */
export function relativeRange<R extends KeyRange>(range: R, namespace: string | undefined): R {
  if (namespace === undefined) return range;
  // The end of the namespace is as long as its prefix, so it becomes the open end.
  const prefixBytes = Buffer.byteLength(namespace);
  const { start, end } = range;
  return { ...range, start: start.subarray(prefixBytes), end: end?.subarray(prefixBytes) ?? null };
}
