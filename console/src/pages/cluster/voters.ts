/** Arithmetic of members. Pure. */

/** The next number after those that the names end with. */
export function nextName(names: readonly string[]): string {
  const parts = names.map((name) => /^(.*-)(\d+)$/.exec(name));
  const [, start = "node-"] = parts.find((one) => one !== null) ?? [];
  const numbers = parts.map((one) => Number(one?.[2] ?? 0));
  return `${start}${Math.max(0, ...numbers) + 1}`;
}

/** How many voters can fail while the others still have a majority. */
export function describeSpare(voters: number): string {
  const spare = Math.ceil(voters / 2) - 1;
  const failures = spare === 0 ? "no failures" : spare === 1 ? "1 failure" : `${spare} failures`;
  return `${voters} voters tolerate ${failures}.`;
}
