/**
 * Grants in the form in which requests are checked: byte ranges and a set of verbs. All comparisons
 * are of bytes, never of strings, because a key is any bytes and a prefix may end inside a
 * character. What no grant covers is rejected.
 */
import { isUtf8 } from "node:buffer";
import { type Grant, prefixEnd, type Verb } from "@kvcluster/protocol";

/** A compiled grant, which allows verbs on the keys in [start, end). */
export interface KeyGrant {
  readonly start: Uint8Array;
  /** The end of the range, exclusive. Empty means that there's no upper bound. */
  readonly end: Uint8Array;
  readonly verbs: ReadonlySet<Verb>;
}

/** Maximum size of a prefix. One that is longer than the longest key could never match. */
const PREFIX_BYTES_MAX = 4096;

/** Returns what is wrong with the prefix of a grant, or null. */
export function findPrefixProblem(prefix: string): string | null {
  // A lone surrogate has no UTF-8: it would turn into U+FFFD and grant another prefix.
  if (!prefix.isWellFormed()) return "a prefix is not well-formed Unicode";
  if (Buffer.byteLength(prefix) > PREFIX_BYTES_MAX) {
    return `a prefix has more than ${PREFIX_BYTES_MAX} bytes`;
  }
  return null;
}

/** Turns a grant, whose prefix is valid, into the range of keys it covers. */
export function compileGrant(grant: Grant): KeyGrant {
  const start = new TextEncoder().encode(grant.prefix);
  return { start, end: prefixEnd(start), verbs: new Set(grant.verbs) };
}

/** Whether a policy could express a grant. A role can also allow other ranges. */
export function isPrefixGrant({ start, end }: KeyGrant): boolean {
  return isUtf8(start) && Buffer.compare(prefixEnd(start), end) === 0;
}

/** Converts the compiled grant of a prefix back to the form used in policy files. */
export function toGrant({ start, verbs }: KeyGrant): Grant {
  return {
    // TextDecoder would drop a leading byte order mark, which is a part of the prefix.
    prefix: Buffer.from(start).toString("utf8"),
    verbs: [...verbs],
  };
}

/** Whether a granted key range ends at or after a requested one. An empty end is unbounded. */
function endCovers(end: Uint8Array, rangeEnd: Uint8Array): boolean {
  return end.length === 0 || (rangeEnd.length > 0 && Buffer.compare(rangeEnd, end) <= 0);
}

/** The verbs that a role can allow. Grants share these sets, since each outweighs a short key. */
export const roleVerbs: Readonly<Record<"read" | "write" | "both", ReadonlySet<Verb>>> = {
  read: new Set(["read"]),
  write: new Set(["write"]),
  both: new Set(["read", "write"]),
};

/** Joins the ranges that overlap or touch, so that a request may span several, as in etcd. */
export function joinGrants(grants: readonly KeyGrant[]): readonly KeyGrant[] {
  const sorted = grants.toSorted((one, other) => Buffer.compare(one.start, other.start));
  const byRange = new Map<string, KeyGrant>();
  for (const verb of ["read", "write"] as const) {
    const joined: { start: Uint8Array; end: Uint8Array }[] = [];
    for (const { start, end } of sorted.filter(({ verbs }) => verbs.has(verb))) {
      const last = joined.at(-1);
      if (last === undefined || (last.end.length > 0 && Buffer.compare(last.end, start) < 0))
        joined.push({ start, end });
      else if (!endCovers(last.end, end)) last.end = end;
    }
    for (const { start, end } of joined) {
      const name = `${start.length}:${Buffer.concat([start, end]).toString("latin1")}`;
      byRange.set(name, { start, end, verbs: roleVerbs[byRange.has(name) ? "both" : verb] });
    }
  }
  return [...byRange.values()];
}

/** True when one grant has `verb` on `key`. */
export function allowsKey(grants: readonly KeyGrant[], verb: Verb, key: Uint8Array): boolean {
  return grants.some(
    (grant) =>
      grant.verbs.has(verb) &&
      Buffer.compare(key, grant.start) >= 0 &&
      (grant.end.length === 0 || Buffer.compare(key, grant.end) < 0),
  );
}

/**
 * True when one grant has `verb` on all of [start, end); an empty `end` means to the last key. A
 * range over two granted prefixes is rejected even when they touch: a scan is authorized as a
 * whole.
 */
export function allowsRange(
  grants: readonly KeyGrant[],
  verb: Verb,
  range: { readonly start: Uint8Array; readonly end: Uint8Array },
): boolean {
  return grants.some(
    (grant) =>
      grant.verbs.has(verb) &&
      Buffer.compare(range.start, grant.start) >= 0 &&
      endCovers(grant.end, range.end),
  );
}

/** Reports whether a grant has `verb` on every key, as cluster-wide requests require. */
export function allowsEverything(grants: readonly KeyGrant[], verb: Verb): boolean {
  return grants.some(
    (grant) => grant.verbs.has(verb) && grant.start.length === 0 && grant.end.length === 0,
  );
}
