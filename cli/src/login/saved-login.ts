/**
 * The tokens of `kv login`, one file for each context, mode 0600. They are renewed when they
 * expire, by one process at a time: a provider may end the sign-in if a refresh token comes twice.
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
/** Longer than the provider may take for its responses. */
const LOCK_MS_MAX = 60_000;
const LOCK_POLL_MS = 100;

/** @throws KVClientError CREDENTIALS where there is no directory for it */
export function loginPath(env: Environment, context: string): string {
  const config = contextPath(env);
  if (config !== null) return join(dirname(config), "logins", `${context}.json`);
  throw new KVClientError("CREDENTIALS", { message: "set HOME or KV_CONFIG to sign in" });
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ENOENT";
}

/** Returns null if the user isn't signed in. */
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

/** `exp` of a token that its provider has just made, or a node will verify. */
export function expiresAtMs({ idToken }: Tokens): number {
  const [, payload = ""] = idToken.split(".");
  const { exp } = JSON.parse(Buffer.from(payload, "base64url").toString());
  return Number(exp) * 1_000;
}

function isFresh(login: SavedLogin): boolean {
  return expiresAtMs(login) - Date.now() > RENEW_BEFORE_MS;
}

/** Waits for the process that renews now. One that was killed doesn't keep others for ever. */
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

/** The token for a request. @throws KVClientError CREDENTIALS that says what to do */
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
