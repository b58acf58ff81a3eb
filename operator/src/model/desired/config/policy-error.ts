/**
 * Policies that the nodes would reject although the resource's schema allows them. A node takes a
 * policies file whole or not at all, and does not start with a bad one: one such policy must not
 * shut everybody out, so it is left out and told (node/src/auth/policies/policies.ts has the
 * rules).
 */
import type { KVCluster, PolicySpec } from "../../api/types.ts";

const PREFIX_BYTES_MAX = 4096;
const CLAIM_PARTS_MAX = 8;
/** YAML takes no longer key on one line. */
const CLAIM_CHARACTERS_MAX = 1000;

/** UTF-8 bytes; a pure layer has no TextEncoder. */
function bytesOf(text: string): number {
  const sizeOf = (character: string): number => {
    const code = character.codePointAt(0) ?? 0;
    if (code < 0x80) return 1;
    if (code < 0x800) return 2;
    return code < 0x1_0000 ? 3 : 4;
  };
  return [...text].reduce((total, character) => total + sizeOf(character), 0);
}

const prefixFault = `a prefix is not UTF-8 or has more than ${PREFIX_BYTES_MAX} bytes: shorten it`;

export function hasUsablePrefix({ prefix }: { readonly prefix: string }): boolean {
  return prefix.isWellFormed() && bytesOf(prefix) <= PREFIX_BYTES_MAX;
}

/** What is wrong with a policy, in words that say what to do; null: nothing. */
export function policyFault({ grants, claims }: PolicySpec): string | null {
  if (!grants.every(hasUsablePrefix)) return prefixFault;
  const names = Object.keys(claims?.match ?? {});
  if (names.some((name) => name.split(".").length > CLAIM_PARTS_MAX)) {
    return `a claim has more than ${CLAIM_PARTS_MAX} parts: name one nearer to the top`;
  }
  if (names.some((name) => name.length > CLAIM_CHARACTERS_MAX)) {
    return `a claim's name has more than ${CLAIM_CHARACTERS_MAX} characters: name another`;
  }
  return claims?.issuer?.endsWith("*") === true ? "an issuer ends in *: name it exactly" : null;
}

/** The policies and quotas that are left out, and why. */
export function policyFaults({ spec }: KVCluster): readonly string[] {
  return [
    ...spec.auth.policies.flatMap((policy) => {
      const fault = policyFault(policy);
      return fault === null ? [] : [`policy ${policy.name} is left out: ${fault}`];
    }),
    ...(spec.auth.quotas.every(hasUsablePrefix) ? [] : [`a quota is left out: ${prefixFault}`]),
  ];
}
