/** Checks the final state of a workload whose history was compacted and can't be read back. */
import { isWrite, type NamedRecord, type Operation, type Request } from "./operation.test-kit.ts";

/** Returns what a request writes to a key: a value, null for a delete, or undefined. */
function effectOn(key: string, request: Request): string | null | undefined {
  switch (request.type) {
    case "put":
      return request.key === key ? request.value : undefined;
    case "delete":
      return request.key === key ? null : undefined;
    case "deletePrefix":
      return key.startsWith(request.prefix) ? null : undefined;
    case "batch":
      return request.items.find((item) => item.key === key)?.value;
    default:
      return undefined;
  }
}

function keysOf(request: Request): readonly string[] {
  if (request.type === "batch") return request.items.map(({ key }) => key);
  return "key" in request ? [request.key] : [];
}

/**
 * Returns the keys that hold neither their last acknowledged write nor a later write of unknown
 * outcome. The workload must have started without keys.
 */
export function findLostWrites(
  operations: readonly Operation[],
  records: readonly NamedRecord[],
): readonly string[] {
  const writes = operations.filter(({ request }) => isWrite(request));
  const unknown = writes.filter(({ outcome }) => outcome.type === "unknown");
  const acknowledged = writes
    .flatMap(({ request, outcome }) =>
      outcome.type === "ok" && outcome.response.type === "written"
        ? [{ request, revision: outcome.response.revision }]
        : [],
    )
    .sort((a, b) => a.revision - b.revision);
  const found = new Map(records.map((record) => [record.key, record]));
  const keys = new Set([...found.keys(), ...writes.flatMap(({ request }) => keysOf(request))]);
  return [...keys].filter((key) => {
    const { value = null, modRevision = null } = found.get(key) ?? {};
    const last = acknowledged.findLast(({ request }) => effectOn(key, request) !== undefined);
    const expected = last === undefined ? null : effectOn(key, last.request);
    if (value === expected) return modRevision !== null && modRevision !== last?.revision;
    const isLater = modRevision === null || modRevision > (last?.revision ?? 0);
    return !(isLater && unknown.some(({ request }) => effectOn(key, request) === value));
  });
}
