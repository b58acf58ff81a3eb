/** What the access policies have that somebody should look at. Pure. */
import type { AccessRules, QuotaInForce } from "@kvcluster/protocol";
import type { Finding } from "./diagnosis.ts";

/** With more of its quota in use, a prefix is reported. */
const USED_PART_MAX = 0.9;

const units = ["keys", "bytes"] as const;

function findFull({ prefix, used, ...quota }: QuotaInForce): Finding[] {
  return units.flatMap((unit) => {
    const max = quota[unit];
    if (max === undefined || used[unit] < max * USED_PART_MAX) return [];
    const name = prefix === "" ? "The store" : `The prefix ${JSON.stringify(prefix)}`;
    return [
      {
        severity: "warning",
        message: `${name} uses ${used[unit]} of the ${max} ${unit} that its quota allows.`,
        remedy: "Delete keys, or raise the quota: beyond it, writes are rejected.",
      },
    ];
  });
}

export function findAccessProblems({ policies, quotas }: AccessRules): readonly Finding[] {
  return [
    ...quotas.flatMap(findFull),
    ...policies.flatMap(({ name, warning }): Finding[] =>
      warning === undefined
        ? []
        : [
            {
              severity: "advice",
              message: `The access policy ${name} matches nobody: ${warning}.`,
              remedy: "Correct its claims, or delete it.",
            },
          ],
    ),
  ];
}
