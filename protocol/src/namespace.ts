/** The rules for a namespace: a key prefix that a client sees as the whole store. */

/** Maximum size of a namespace in bytes. */
export const NAMESPACE_BYTES_MAX = 128;

/** Returns what is wrong with a namespace, or null. */
export function findNamespaceProblem(namespace: string): string | null {
  // Without the slash, a client in `red` could read and write the keys of `red2`.
  if (!namespace.endsWith("/")) return "a namespace must end with a slash";
  if (!namespace.isWellFormed()) return "a namespace is not well-formed Unicode";
  // This package has no TextEncoder. In a URI, each byte of UTF-8 is a character or an escape.
  const bytes = encodeURI(namespace).replaceAll(/%../g, "x").length;
  return bytes > NAMESPACE_BYTES_MAX
    ? `a namespace has more than ${NAMESPACE_BYTES_MAX} bytes`
    : null;
}
