/** Values are padded on the wire and short in a history. */

/** The size that the benchmark writes. */
const VALUE_BYTES = 256;
const FILLER = ".";

/** Marks a value so that `packValue` pads it to another size. */
export function withSize(value: string, bytes: number): string {
  return bytes === VALUE_BYTES ? value : `${bytes}#${value}`;
}

export function packValue(value: string): string {
  return value.padEnd(Number(/^(\d{1,7})#/.exec(value)?.[1] ?? VALUE_BYTES), FILLER);
}

/** The value, or the whole text when it is not one that `packValue` made. */
export function unpackValue(text: string): string {
  const end = text.indexOf(FILLER);
  const value = end === -1 ? text : text.slice(0, end);
  return packValue(value) === text ? value : `damaged: ${text}`;
}
