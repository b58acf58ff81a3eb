/** A set of key prefixes, such as those that a client may write. Pure. */
import { commonPrefix, prefixEnd } from "../../kv/index.ts";

/** Maximum length of an encoded prefix set. Every lease stores one. */
export const ENCODED_CHARS_MAX = 1024;
const SEPARATOR = "\0";

/** Converts a key to one character per byte, so that the strings sort like the keys. */
function toText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

function toBytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

export class PrefixSet {
  /** The prefixes, sorted. No prefix starts with another one. */
  readonly #prefixes: string[] = [];

  private constructor(prefixes: readonly string[]) {
    for (const prefix of prefixes.toSorted()) {
      const last = this.#prefixes.at(-1);
      if (last === undefined || !prefix.startsWith(last)) this.#prefixes.push(prefix);
    }
  }

  static of(prefixes: readonly Uint8Array[]): PrefixSet {
    return new PrefixSet(prefixes.map(toText));
  }

  /** Reverses `encode`. The empty string decodes to the set of all keys. */
  static decode(text: string): PrefixSet {
    return new PrefixSet(text.split(SEPARATOR));
  }

  /** Encodes a non-empty set. Prefixes that don't fit are shortened, which widens the set. */
  encode(): string {
    const whole = this.#prefixes.map((prefix) => prefix.split(SEPARATOR, 1).join(""));
    for (let chars = ENCODED_CHARS_MAX; ; chars >>= 1) {
      const text = [...new Set(whole.map((prefix) => prefix.slice(0, chars)))].join(SEPARATOR);
      if (text.length <= ENCODED_CHARS_MAX) return text;
    }
  }

  /** The longest prefix of all keys in the set. */
  get commonPrefix(): Uint8Array {
    return toBytes(commonPrefix(this.#prefixes[0] ?? "", this.#prefixes.at(-1) ?? ""));
  }

  /** The prefixes of the set, sorted and without overlaps. */
  get prefixes(): readonly Uint8Array[] {
    return this.#prefixes.map(toBytes);
  }

  get hasAllKeys(): boolean {
    return this.#prefixes[0] === "";
  }

  has(key: Uint8Array): boolean {
    return this.#find(toText(key)) !== undefined;
  }

  /** Returns the `prefixEnd` of the prefix that covers `key`, or null if none covers it. */
  endOf(key: Uint8Array): Uint8Array | null {
    const prefix = this.#find(toText(key));
    return prefix === undefined ? null : prefixEnd(toBytes(prefix));
  }

  /** Whether every key of `other` is in this set. */
  covers(other: PrefixSet): boolean {
    return other.#prefixes.every((prefix) => this.#find(prefix) !== undefined);
  }

  /** Whether some key is in both sets. */
  overlaps(other: PrefixSet): boolean {
    return (
      other.#prefixes.some((prefix) => this.#find(prefix) !== undefined) ||
      this.#prefixes.some((prefix) => other.#find(prefix) !== undefined)
    );
  }

  #find(key: string): string | undefined {
    return this.#prefixes.find((prefix) => key.startsWith(prefix));
  }
}
