/** Checks a new pod against resource quotas that still count the pod that it replaces. Pure. */
import { type KubeObject, parseQuantity } from "../../model/index.ts";
import { at, recordOf, recordsOf, textOf } from "../client/decode-json.ts";

/** The API server's message. Each list is like `limits.memory=2Gi,pods=1`. */
const EXCEEDED = /exceeded quota: \S+, requested: (\S+), used: (\S+), limited: (\S+)$/;

function amountOf(quantity: unknown): bigint {
  return parseQuantity(textOf(quantity) ?? "") ?? 0n;
}

/** Returns what a pod uses of a quota's resource, such as `limits.cpu` (`PodUsageFunc`). */
function usageOf({ spec }: KubeObject, resource: string): bigint {
  if (resource === "pods" || resource === "count/pods") return amountOf("1");
  const kind = resource.startsWith("limits.") ? "limits" : "requests";
  const name = resource.replace(/^(limits|requests)\./, "");
  // A request defaults to the limit.
  const own = (container: unknown): bigint =>
    amountOf(at(container, "resources", kind, name) ?? at(container, "resources", "limits", name));
  let [running, peak] = [0n, 0n];
  for (const container of recordsOf(at(spec, "initContainers"))) {
    if (running + own(container) > peak) peak = running + own(container);
    if (container["restartPolicy"] === "Always") running += own(container);
  }
  for (const container of recordsOf(at(spec, "containers"))) running += own(container);
  return (running > peak ? running : peak) + amountOf(at(spec, "overhead", name));
}

/** Reports whether a rejection is that of a quota that has room once the old pod is gone. */
export function fitsWithout(rejection: string, old: KubeObject): boolean {
  const [requested, used, limited] = (EXCEEDED.exec(rejection) ?? [])
    .slice(1)
    .map((list) => new URLSearchParams(list.replaceAll(",", "&")));
  if (!(requested && used && limited)) return false;
  return [...requested].every(([resource, amount]) => {
    const others = amountOf(used.get(resource)) - usageOf(old, resource);
    // If the rest is negative, the old pod isn't in the quota's scope.
    return others >= 0n && others + amountOf(amount) <= amountOf(limited.get(resource));
  });
}

/** Describes a quota without scopes that replacing one of the old pods would exceed, or is null. */
export function findExceededQuota(
  quotas: readonly KubeObject[],
  pod: KubeObject,
  old: readonly KubeObject[],
): string | null {
  for (const { metadata, spec, status } of quotas) {
    if (at(spec, "scopes") !== undefined || at(spec, "scopeSelector") !== undefined) continue;
    for (const [resource, limit] of Object.entries(recordOf(at(status, "hard")) ?? {})) {
      const needed = usageOf(pod, resource);
      const free = amountOf(limit) - amountOf(at(status, "used", resource));
      if (needed > 0n && old.some((one) => needed > free + usageOf(one, resource))) {
        return `a new pod would exceed ${resource} of ResourceQuota ${metadata.name}`;
      }
    }
  }
  return null;
}
