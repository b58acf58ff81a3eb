/** A set of key prefixes, such as those that a client may write. Pure. */
import { prefixEnd } from "../../kv/index.ts";

/** Every lease stores one encoded set. */
export const ENCODED_CHARS_MAX = 1024;
const SEPARATOR = "\0";

/** One character for each byte, so that strings compare as the keys do. */
function toText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

function toBytes(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

export class PrefixSet {
  /** In order. None starts with another one. */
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

  /** Reverses `encode`. The empty text is the set of all keys. */
  static decode(text: string): PrefixSet {
    return new PrefixSet(text.split(SEPARATOR));
  }

  /** Encodes a set that isn't empty. It shortens prefixes that don't fit, which widens the set. */
  encode(): string {
    const whole = this.#prefixes.map((prefix) => prefix.split(SEPARATOR, 1).join(""));
    for (let chars = ENCODED_CHARS_MAX; ; chars >>= 1) {
      const text = [...new Set(whole.map((prefix) => prefix.slice(0, chars)))].join(SEPARATOR);
      if (text.length <= ENCODED_CHARS_MAX) return text;
    }
  }

  /** In order, and without overlaps. */
  get prefixes(): readonly Uint8Array[] {
    return this.#prefixes.map(toBytes);
  }

  get hasAllKeys(): boolean {
    return this.#prefixes[0] === "";
  }

  has(key: Uint8Array): boolean {
    return this.#find(toText(key)) !== undefined;
  }

  /** The end of the prefix that covers `key`, as `prefixEnd` returns it; null if none does. */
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
