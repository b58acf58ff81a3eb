/** Encodes and decodes `Lease.owner`: the creator's name and the prefixes it could write. */
import { hash } from "node:crypto";
import { creatorOf, withCreator } from "../../kv/index.ts";
import { PrefixSet } from "./prefix-set.ts";

/** Separates the prefixes from the name in a lease's owner string. No Latin-1 prefix has it. */
const SEPARATOR = "\u241e";
const NAME_CHARS_MAX = 200;

export interface Owner {
  /** The key prefixes that the lease's creator could write. */
  readonly writable: PrefixSet;
  /** The creator's subject and address, for display. Empty for an imported lease. */
  readonly name: string;
}

/** @param client the `clientKey` of the client whose lease limit this lease counts against */
export function encodeOwner({ writable, name }: Owner, client: string): string {
  const shortName = name.slice(0, NAME_CHARS_MAX).toWellFormed();
  const creator = hash("sha256", client, "base64");
  return withCreator(creator, `${writable.encode()}${SEPARATOR}${shortName}`);
}

export function decodeOwner(text: string): Owner {
  const [prefixes = "", ...name] = creatorOf(text).description.split(SEPARATOR);
  return { writable: PrefixSet.decode(prefixes), name: name.join(SEPARATOR) };
}
