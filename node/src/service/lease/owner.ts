/** What a lease stores about its creator, in `Lease.owner`. Pure. */
import { PrefixSet } from "./prefix-set.ts";

/** Encoded prefixes are Latin-1, so they never contain it. */
const SEPARATOR = "\u241e";
const NAME_CHARS_MAX = 200;

export interface Owner {
  /** The prefixes that it could write. */
  readonly writable: PrefixSet;
  /** Its subject and address, for people. Empty for an imported lease. */
  readonly name: string;
}

export function encodeOwner({ writable, name }: Owner): string {
  return `${writable.encode()}${SEPARATOR}${name.slice(0, NAME_CHARS_MAX).toWellFormed()}`;
}

export function decodeOwner(text: string): Owner {
  const [prefixes = "", ...name] = text.split(SEPARATOR);
  return { writable: PrefixSet.decode(prefixes), name: name.join(SEPARATOR) };
}
