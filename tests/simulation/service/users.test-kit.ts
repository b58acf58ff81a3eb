/** The simulated users with their keys and tokens, and the real authorizer that checks them. */
import { createSecretKey } from "node:crypto";
import { passwordHashFormat, USER_ISSUER } from "@kvcluster/protocol";
import { createFailureLog } from "../../../node/src/auth/failures.ts";
import { parsePolicies } from "../../../node/src/auth/policies/policies.ts";
import { type Credential, Users } from "../../../node/src/auth/users/credentials.ts";
import { mintLoginToken } from "../../../node/src/auth/users/login-tokens.ts";
import { fromBound, prefixEnd } from "../../../node/src/kv/index.ts";
import type { Authorizer, Directory } from "../../../node/src/service/index.ts";
import { Namespace } from "../../../node/src/service/namespace/namespace.ts";
import {
  AUDIENCE,
  goodClaims,
  ISSUER,
  signToken,
  silentLog,
} from "../../../node/testing/auth/auth.ts";
import { limits } from "../../../node/testing/auth/verifier.ts";
import { EPOCH_MS } from "../simulator/machine.test-kit.ts";
import type { ServiceCode } from "../system.test-kit.ts";

export interface User {
  readonly name: string;
  readonly namespace: string;
  /** The prefix within its namespace that the user may read and write. */
  readonly granted: string;
  readonly token: string;
  /** Translates a lease ID from the user's to the stored one, or back. */
  swapLease(id: bigint): bigint;
}

/** The keys of each namespace. Reads of `a/` are audited, and `q/` has a quota. */
export const KEYS: readonly string[] = "a/0 a/1 a/2 b/0 b/1 b/2 q/0 q/1 q/2 q/3 q/4".split(" ");
export const LOCKS = "locks/";
export const AUDITED: readonly string[] = ["t/red/a/", "t/blue/a/"];
export const QUOTAS: readonly { prefix: string; keys?: number; bytes?: number }[] = [
  { prefix: "t/red/q/", keys: 3 },
  { prefix: "t/blue/q/", bytes: 800 },
];

export function rangeOf(prefix: string): { readonly start: Uint8Array; readonly end: Uint8Array } {
  return { start: fromBound(prefix), end: prefixEnd(fromBound(prefix)) };
}

const SECRET = Buffer.alloc(32, 1);
const PASSWORD_HASH = `${passwordHashFormat.prefix}${"A".repeat(22)}$${"A".repeat(43)}`;

function directoryOf(users: readonly Pick<User, "name" | "namespace" | "granted">[]): Directory {
  return {
    revision: 1,
    users: users.map(({ name, namespace }) => ({
      name,
      namespace,
      passwordHashes: [PASSWORD_HASH],
      ignoresPasswords: false,
      roles: [name],
    })),
    roles: users.map(({ name, granted }) => ({
      name,
      permissions: [{ ...rangeOf(granted), reads: true, writes: true }],
    })),
  };
}

/** Creates a user with the token that a login returns. A real login hashes in another thread. */
function createUser(name: string, namespace: string, granted = ""): User {
  const user = { name, namespace, granted };
  const credential = new Users(directoryOf([user])).get(name)?.credentials[0] as Credential;
  const token = mintLoginToken(credential, SECRET, {
    nowMs: EPOCH_MS,
    ttlMs: limits.loginLifetimeMs,
  });
  const translation = new Namespace(namespace);
  return { ...user, token, swapLease: (id) => translation.swapLease(id) };
}

export const RED: User = createUser("red", "t/red/");
export const BLUE: User = createUser("blue", "t/blue/");
/** Has only a part of its namespace, and a policy that limits it. */
export const CLERK: User = createUser("clerk", "t/red/", "a/");
/** Is removed during the run. */
export const GUEST: User = createUser("guest", "t/blue/");
export const DIRECTORY: Directory = directoryOf([BLUE, CLERK, GUEST, RED]);

export const ADMIN: User = {
  name: "admin",
  namespace: "",
  granted: "",
  token: signToken(
    { algorithm: "HS256", secret: SECRET },
    { ...goodClaims(EPOCH_MS / 1000), kv: [{ prefix: "", verbs: ["read", "write", "admin"] }] },
  ),
  swapLease: (id) => id,
};

const CLERK_POLICY = {
  name: CLERK.name,
  match: { iss: USER_ISSUER, sub: CLERK.name },
  grants: [{ prefix: CLERK.granted, verbs: ["read"] }],
  limits: { requestsInFlight: 3, bytesPerSecond: 2048, leases: 2 },
};
const RULES = {
  keys: [
    {
      name: "admin",
      issuer: ISSUER,
      audiences: [AUDIENCE],
      grants: "trusted",
      algorithm: "HS256",
      keyId: null,
      fingerprint: "admin",
      key: createSecretKey(SECRET),
    },
  ],
  policies: parsePolicies(JSON.stringify({ policies: [CLERK_POLICY] }), "policies.json"),
  loginSecrets: [SECRET],
} as const;

export function createAuthorizer(code: ServiceCode, nowMs: () => number): Authorizer {
  return code.createTokenAuthorizer({
    verifier: code.createVerifier(RULES, limits),
    logIn: () => Promise.reject(new Error("the simulation has no logins")),
    failures: createFailureLog(silentLog, nowMs),
    nowMs,
  });
}
