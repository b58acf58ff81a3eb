/** Pads values to a realistic size in requests, and strips the padding for the history. */

/** The default size of a padded value, which is the size that the benchmark writes. */
const VALUE_BYTES = 256;
const FILLER = ".";

/** Marks a value so that `packValue` pads it to another size. */
export function withSize(value: string, bytes: number): string {
  return bytes === VALUE_BYTES ? value : `${bytes}#${value}`;
}

export function packValue(value: string): string {
  return value.padEnd(Number(/^(\d{1,7})#/.exec(value)?.[1] ?? VALUE_BYTES), FILLER);
}

/** Strips the padding from a value. Returns the whole text if `packValue` didn't make it. */
export function unpackValue(text: string): string {
  const end = text.indexOf(FILLER);
  const value = end === -1 ? text : text.slice(0, end);
  return packValue(value) === text ? value : `damaged: ${text}`;
}
