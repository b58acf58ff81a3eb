/**
 * Maps names to single-byte wire codes and back. An unknown byte throws a DecodeError, so a newer
 * peer's message is rejected and never misread.
 */
import { DecodeError } from "../../codec/index.ts";

export interface CodeTable<Name extends string> {
  encode(name: Name): number;
  /** Returns the name for a wire code. @throws DecodeError if the code is unknown */
  decode(code: number): Name;
}

/** @param what the table's name in errors. Codes are part of the format and never reused. */
export function codeTable<Name extends string>(
  what: string,
  codes: Readonly<Record<Name, number>>,
): CodeTable<Name> {
  const names = new Map<number, Name>();
  for (const [name, code] of Object.entries<number>(codes)) {
    if (names.has(code)) throw new RangeError(`${what}: code ${code} is given twice`);
    names.set(code, name as Name);
  }
  return {
    encode: (name) => codes[name],
    decode: (code) => {
      const name = names.get(code);
      if (name === undefined) throw new DecodeError(`${what} ${code} is unknown`);
      return name;
    },
  };
}
