/**
 * Stores the tokens of `kv login`, one file per context, with mode 0600. Only one process at a time
 * renews them, because a provider may end the sign-in if a refresh token is used twice.
 */
import { closeSync, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { KVClientError, pause } from "@kvcluster/client/internal";
import { contextPath, replaceFile } from "../contexts.ts";
import type { Registration, Tokens } from "./provider.ts";

export interface SavedLogin extends Registration, Tokens {}

type Environment = Readonly<NodeJS.ProcessEnv>;

/** A token is renewed this long before it expires, so that it's still valid when it arrives. */
const RENEW_BEFORE_MS = 30_000;
/** Age at which a renewal lock counts as stale. It exceeds the provider's time limits. */
const LOCK_MS_MAX = 60_000;
const LOCK_POLL_MS = 100;

/**
 * Returns the path of a saved login.
 * @throws CREDENTIALS if there is no config directory
 */
export function loginPath(env: Environment, context: string): string {
  const config = contextPath(env);
  if (config !== null) return join(dirname(config), "logins", `${context}.json`);
  throw new KVClientError("CREDENTIALS", { message: "set HOME or KV_CONFIG to sign in" });
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ENOENT";
}

/** Reads a saved login. Returns null if the user isn't signed in. */
export function readLogin(path: string): SavedLogin | null {
  try {
    const { issuer, clientId, idToken, refreshToken } = JSON.parse(readFileSync(path, "utf8"));
    return { issuer, clientId, idToken, refreshToken };
  } catch (error) {
    if (isMissing(error)) return null;
    throw new KVClientError("CREDENTIALS", {
      message: `${path} can't be used; run kv login again`,
      cause: error,
    });
  }
}

/** Reads an ID token's expiry time. It doesn't verify the token, because the nodes do. */
export function expiresAtMs({ idToken }: Tokens): number {
  const [, payload = ""] = idToken.split(".");
  const { exp } = JSON.parse(Buffer.from(payload, "base64url").toString());
  return Number(exp) * 1_000;
}

function isFresh(login: SavedLogin): boolean {
  return expiresAtMs(login) - Date.now() > RENEW_BEFORE_MS;
}

/** Runs a task under the lock file for renewing login tokens. An abandoned lock expires. */
async function withLock<T>(path: string, task: () => Promise<T>): Promise<T> {
  const lock = `${path}.lock`;
  for (;;) {
    try {
      closeSync(openSync(lock, "wx", 0o600));
      break;
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "EEXIST")) throw error;
      const sinceMs = statSync(lock, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
      if (Date.now() - sinceMs > LOCK_MS_MAX) rmSync(lock, { force: true });
      else await pause(LOCK_POLL_MS, new AbortController().signal);
    }
  }
  try {
    return await task();
  } finally {
    rmSync(lock, { force: true });
  }
}

/**
 * Returns a valid token for a request.
 * @throws KVClientError CREDENTIALS with advice
 */
export async function currentToken(env: Environment, context: string): Promise<string> {
  const path = loginPath(env, context);
  const saved = readLogin(path);
  if (saved === null) {
    const message = `you aren't signed in to ${context}: kv --context ${context} login`;
    throw new KVClientError("CREDENTIALS", { message });
  }
  if (isFresh(saved)) return saved.idToken;
  return await withLock(path, async () => {
    const now = readLogin(path) ?? saved;
    if (isFresh(now)) return now.idToken;
    const { renew } = await import("./provider.ts");
    const renewed = { ...now, ...(await renew(now, now)) };
    replaceFile(path, renewed);
    return renewed.idToken;
  });
}
