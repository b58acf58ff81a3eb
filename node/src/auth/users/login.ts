/** Exchanges a user's password for a token. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LoginRequest, LoginResponse } from "@kvcluster/protocol";
import { LRUCache } from "lru-cache";
import { type AuthFailure, reject } from "../failures.ts";
import type { Verifier } from "../tokens/verifier.ts";
import { findCredential } from "./credentials.ts";
import { mintLoginToken } from "./login-tokens.ts";
import { Pace } from "./pace.ts";
import { PasswordChecker } from "./passwords.ts";

/** Maximum number of login rate limiters (one per password). No store has more passwords. */
const PACES_MAX = 4096;
/** Maximum number of delayed logins. Each stays in memory even if its client disconnects. */
const DELAYED_MAX = 1024;

/**
 * Checks a password and returns a token.
 * @param address the client's IP address
 */
export type LogIn = (
  request: LoginRequest,
  address: string,
) => Promise<LoginResponse | AuthFailure>;

/** Logs in the users of the verifier's current rules. Their tokens last `ttlMs`. */
export function createLogIn(verifier: Verifier, ttlMs: number, nowMs: () => number): LogIn {
  const passwords = new PasswordChecker(() => verifier.rules.users?.bcryptCost ?? 0);
  // Rate-limit logins per password, and all failed ones together, so floods don't delay others.
  const paces = new LRUCache<string, Pace>({ max: PACES_MAX, memoMethod: () => new Pace() });
  const failurePace = new Pace();
  let delayed = 0;
  return async (request, address) => {
    const credentials = verifier.rules.users?.get(request.name)?.credentials ?? [];
    const checked = await passwords.check(request, credentials, address);
    const pace = typeof checked === "string" ? failurePace : paces.memo(checked.id);
    const delayMs = pace.nextDelayMs(performance.now());
    if (delayMs > 0 && delayed < DELAYED_MAX) {
      delayed += 1;
      await sleep(delayMs);
      delayed -= 1;
    }
    // An unknown name may be a password in the wrong field, so it isn't logged.
    const subject = credentials.length === 0 ? null : request.name;
    if (checked === "limited") return reject("loginLimited", `from ${address}`, subject);
    const { users, loginSecrets: [secret] = [] } = verifier.rules;
    // Fail if the password is wrong, or was removed from the user while it was being checked.
    if (checked === "wrong" || !findCredential(users, request.name, checked.id)) {
      const detail = subject === null ? "unknown user" : "wrong password";
      return reject("loginFailed", `${detail}, from ${address}`, subject);
    }
    if (secret === undefined) throw new Error("a node without a peer secret can't sign tokens");
    return { token: mintLoginToken(checked, secret, { nowMs: nowMs(), ttlMs }), ttlMs };
  };
}
