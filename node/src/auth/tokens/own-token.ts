/**
 * Mints a token with which a process in the node's pod, such as the preStop hook, calls the node.
 * The secret is read from the node's own file and isn't sent anywhere.
 */
import { createSecretKey } from "node:crypto";
import jwt from "jsonwebtoken";
import type { AuthConfig } from "../../config/index.ts";
import { readSecretFile } from "../auth-files.ts";
import { AuthConfigurationError } from "../failures.ts";

/** The token's lifetime, which is longer than any request that uses it can take. */
const LIFETIME_SECONDS = 30;

/** Returns the wanted lifetime in seconds, capped at the maximum that nodes accept. */
function lifetimeWithin({ tokenLifetimeMaxMs }: AuthConfig, wanted: number): number {
  return tokenLifetimeMaxMs === 0
    ? wanted
    : Math.max(1, Math.min(wanted, Math.floor(tokenLifetimeMaxMs / 1000)));
}

/**
 * Returns a 30-second `admin` token, signed with the first HS256 key with `grants: trusted`.
 * @throws AuthConfigurationError if there is no such key, or its file can't be read
 */
export async function mintOwnToken(config: AuthConfig, subject: string): Promise<string> {
  const key = config.keys.find((one) => one.algorithm === "HS256" && one.grants === "trusted");
  if (key?.file === undefined) {
    throw new AuthConfigurationError("auth.keys has no HS256 secret that is trusted to grant");
  }
  const secret = await readSecretFile(key.file);
  return jwt.sign({ kv: [{ prefix: "", verbs: ["admin"] }] }, createSecretKey(secret), {
    algorithm: "HS256",
    subject,
    issuer: key.issuer,
    audience: [...key.audiences].slice(0, 1),
    expiresIn: lifetimeWithin(config, LIFETIME_SECONDS),
    ...(key.keyId === undefined ? {} : { keyid: key.keyId }),
  });
}
