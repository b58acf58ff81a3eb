/** Verifiers for tests, over keys in files of a test directory. */

import { noPolicies } from "../../src/auth/policies/policies.ts";
import { type AuthKeySpec, loadKeys } from "../../src/auth/tokens/keys.ts";
import {
  createVerifier,
  type Verifier,
  type VerifierLimits,
} from "../../src/auth/tokens/verifier.ts";
import { makeSecret, makeSpec, nowMs, type Signer, type TestDirectory } from "./auth.ts";

export const limits: VerifierLimits = {
  clockSkewSeconds: 30,
  lifetimeSecondsMax: null,
  loginLifetimeMs: 900_000,
  tokenCharsMax: 8192,
  cachedTokensMax: 100,
};

export async function makeVerifier(
  specs: readonly AuthKeySpec[],
  overrides: Partial<VerifierLimits> = {},
): Promise<Verifier> {
  const rules = { keys: await loadKeys(specs), policies: noPolicies };
  return createVerifier(rules, { ...limits, ...overrides });
}

export async function makeSecretVerifier(
  directory: TestDirectory,
  overrides: Partial<VerifierLimits> = {},
): Promise<{ verifier: Verifier; signer: Signer; secret: Buffer }> {
  const signer = makeSecret();
  const spec = makeSpec({ file: directory.write("secret", signer.secret) });
  return { verifier: await makeVerifier([spec], overrides), signer, secret: signer.secret };
}

export function reasonOf(verifier: Verifier, token: string, atMs: number = nowMs): string {
  const outcome = verifier.verify(`Bearer ${token}`, atMs);
  return outcome.type === "rejected" ? outcome.reason : outcome.type;
}
