/** Health rules for quotas and access policies. */
import type { AccessRules, QuotaInForce } from "@kvcluster/protocol";
import type { Finding } from "./finding.ts";

const QUOTA_USED_MAX = 0.9;
const UNITS = ["keys", "bytes"] as const;

function unitsAbove(quota: QuotaInForce, share: number): readonly ("keys" | "bytes")[] {
  return UNITS.filter((unit) => quota.used[unit] >= share * (quota[unit] ?? Infinity));
}

/** Returns a quota's state. It's almost full at 90% of its keys or bytes. */
export function quotaState(quota: QuotaInForce): "Full" | "Almost full" | "OK" {
  if (unitsAbove(quota, 1).length > 0) return "Full";
  return unitsAbove(quota, QUOTA_USED_MAX).length > 0 ? "Almost full" : "OK";
}

function findInQuota(quota: QuotaInForce): readonly Finding[] {
  const { prefix, used } = quota;
  const name = prefix === "" ? "The store" : `The prefix ${JSON.stringify(prefix)}`;
  return unitsAbove(quota, QUOTA_USED_MAX).map((unit) => ({
    severity: "warning",
    message: `${name} uses ${used[unit]} of the ${quota[unit]} ${unit} that its quota allows`,
    impact: "Writes that exceed the quota are rejected.",
    remedy: "Delete keys or raise the quota.",
  }));
}

function findInPolicy({ name, warning }: AccessRules["policies"][number]): Finding | null {
  if (warning === undefined) return null;
  return {
    severity: "advice",
    message: `The access policy ${name} matches no token: ${warning}`,
    impact: "Its grants and limits have no effect.",
    remedy: "Correct its claims or delete it.",
  };
}

/** Returns quotas that are almost full and policies that can't match, the most severe first. */
export function findAccessProblems({ policies, quotas }: AccessRules): readonly Finding[] {
  return [...quotas.flatMap(findInQuota), ...policies.flatMap((one) => findInPolicy(one) ?? [])];
}
