/** Encodes and decodes `Lease.owner`: the creator's name, namespace and writable prefixes. */
import { KeySet } from "./key-set.ts";

/** Separates the prefixes from the name in a lease's owner string. No Latin-1 prefix has it. */
const SEPARATOR = "\u241e";
/** Encloses the ID of the creator's namespace, if it has one, before the prefixes. */
const NAMESPACE_MARK = "\u2402";
const NAME_CHARS_MAX = 200;

export interface Owner {
  /** The key prefixes that the lease's creator could write. */
  readonly writable: KeySet;
  /** The creator's subject and address, for display. Empty for an imported lease. */
  readonly name: string;
  /** The `Namespace.id` of the lease's creator. */
  readonly namespace?: string | undefined;
}

/** The first character of a lease's owner string if a hash of the creating client follows. */
const CREATOR_MARK = "\u2401";
const CREATOR_CHARS = 12;

/**
 * Builds a lease's owner string.
 * @param creator a hash of the client, 12 characters or more
 */
export function withCreator(creator: string, description: string): string {
  return `${CREATOR_MARK}${creator.slice(0, CREATOR_CHARS)}${description}`;
}

/** Splits a lease's owner string into the creating client's hash, if any, and a description. */
export function creatorOf(owner: string): {
  readonly creator: string | null;
  readonly description: string;
} {
  if (!owner.startsWith(CREATOR_MARK)) return { creator: null, description: owner };
  const end = CREATOR_MARK.length + CREATOR_CHARS;
  return { creator: owner.slice(CREATOR_MARK.length, end), description: owner.slice(end) };
}

/** @param creator a hash of the client whose lease limit this lease counts against */
export function encodeOwner({ writable, name, namespace }: Owner, creator: string): string {
  const shortName = name.slice(0, NAME_CHARS_MAX).toWellFormed();
  const scope = namespace === undefined ? "" : marked(namespace);
  return withCreator(creator, `${scope}${writable.encode()}${SEPARATOR}${shortName}`);
}

/** The last result of `decodeOwner`, since a batch may attach thousands of keys to one lease. */
let last: { readonly text: string; readonly owner: Owner } | undefined;

export function decodeOwner(text: string): Omit<Owner, "namespace"> {
  if (last?.text === text) return last.owner;
  const [access = "", ...name] = creatorOf(text).description.split(SEPARATOR);
  const prefixes = access.slice(access.lastIndexOf(NAMESPACE_MARK) + 1);
  last = { text, owner: { writable: KeySet.decode(prefixes), name: name.join(SEPARATOR) } };
  return last.owner;
}

/** Whether a client of the namespace with this ID created the lease with this owner. */
export function isCreatedIn(text: string, namespace: string): boolean {
  return creatorOf(text).description.startsWith(marked(namespace));
}

function marked(namespace: string): string {
  return `${NAMESPACE_MARK}${namespace}${NAMESPACE_MARK}`;
}
