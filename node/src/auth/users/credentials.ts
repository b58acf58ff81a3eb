/** The users of the policies file, in the form in which logins and tokens are checked. */
import { hash } from "node:crypto";
import type { User } from "@kvcluster/protocol";
import { AuthConfigurationError } from "../failures.ts";

/** One password of one user. */
export interface Credential {
  /** The `kid` of this password's tokens. Equal on all nodes, and reveals neither salt nor key. */
  readonly id: string;
  readonly user: string;
  readonly salt: Buffer;
  /** The password's scrypt hash. */
  readonly key: Buffer;
}

/** The credentials of each user, by name. */
export type Users = ReadonlyMap<string, readonly Credential[]>;

const ID_CHARS = 22;

/**
 * Builds the credentials of each user. @param users validated against the protocol's schema
 * @throws AuthConfigurationError naming `source` if two users have the same name
 */
export function compileUsers(users: readonly User[], source: string): Users {
  const compiled = new Map<string, readonly Credential[]>();
  for (const { name, passwordHashes } of users) {
    if (compiled.has(name)) {
      throw new AuthConfigurationError(`${source}: two users are named "${name}"`);
    }
    compiled.set(
      name,
      passwordHashes.map((text) => toCredential(name, text)),
    );
  }
  return compiled;
}

function toCredential(user: string, passwordHash: string): Credential {
  const [salt = "", key = ""] = passwordHash.split("$").slice(-2);
  const id = hash("sha256", `${user}:${passwordHash}`, "base64url").slice(0, ID_CHARS);
  return { id, user, salt: Buffer.from(salt, "base64"), key: Buffer.from(key, "base64") };
}

/** Finds a user's credential. Returns undefined if the user or that password was removed. */
export function findCredential(users: Users, user: unknown, id: unknown): Credential | undefined {
  return typeof user === "string" ? users.get(user)?.find((one) => one.id === id) : undefined;
}
