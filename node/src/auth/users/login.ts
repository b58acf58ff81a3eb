/** Exchanges a user's password for a token. */
import type { LoginRequest, LoginResponse } from "@kvcluster/protocol";
import { type AuthFailure, reject } from "../failures.ts";
import type { Verifier } from "../tokens/verifier.ts";
import { findCredential } from "./credentials.ts";
import { mintLoginToken } from "./login-tokens.ts";
import { PasswordChecker } from "./passwords.ts";

/** @param address the client's IP address */
export type LogIn = (
  request: LoginRequest,
  address: string,
) => Promise<LoginResponse | AuthFailure>;

/** Logs in the users of the verifier's current rules. Their tokens last `ttlMs`. */
export function createLogIn(verifier: Verifier, ttlMs: number, nowMs: () => number): LogIn {
  const passwords = new PasswordChecker();
  return async (request, address) => {
    const credentials = verifier.rules.policies.users.get(request.name) ?? [];
    const checked = await passwords.check(request, credentials, address);
    // An unknown name may be a password in the wrong field, so it isn't logged.
    const subject = credentials.length === 0 ? null : request.name;
    if (checked === "limited") return reject("loginLimited", `from ${address}`, subject);
    const { policies, loginSecrets: [secret] = [] } = verifier.rules;
    // The password may have been removed during the check.
    if (checked === "wrong" || !findCredential(policies.users, request.name, checked.id)) {
      const detail = subject === null ? "unknown user" : "wrong password";
      return reject("loginFailed", `${detail}, from ${address}`, subject);
    }
    if (secret === undefined) throw new Error("a node without a peer secret can't sign tokens");
    return { token: mintLoginToken(checked, secret, { nowMs: nowMs(), ttlMs }), ttlMs };
  };
}
