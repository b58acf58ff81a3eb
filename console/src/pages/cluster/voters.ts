/** Calculations about the number and the names of members. Pure. */

/** Suggests a name for a new member, numbered after the existing members' names. */
export function nextName(names: readonly string[]): string {
  const parts = names.map((name) => /^(.*-)(\d+)$/.exec(name));
  const [, start = "node-"] = parts.find((one) => one !== null) ?? [];
  const numbers = parts.map((one) => Number(one?.[2] ?? 0));
  return `${start}${Math.max(0, ...numbers) + 1}`;
}

/** Describes how many voters can fail while the others still have a majority. */
export function describeSpare(voters: number): string {
  const spare = Math.ceil(voters / 2) - 1;
  const failures = spare === 0 ? "no failures" : spare === 1 ? "1 failure" : `${spare} failures`;
  return `${voters} voters tolerate ${failures}.`;
}
