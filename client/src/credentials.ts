/**
 * Where the token of a request comes from: given, read from a file that rotates (a projected
 * service-account token), minted here from the cluster's secret, or returned by a login. Tokens,
 * secrets and passwords never reach an error message.
 */

import { readFile, stat } from "node:fs/promises";
import type { KvClaim, LoginRequest, LoginResponse } from "@kvcluster/protocol";
import { KVClientError } from "./errors.ts";
import { unlessAborted } from "./pause.ts";
import type { MintOptions } from "./token.ts";

/** The source of the bearer token that every request carries. */
export type Auth =
  | { readonly token: string }
  /** A function that provides the token. It's called for each request, so it should cache. */
  | { readonly getToken: () => Promise<string> }
  /** A file with the token. It's read again when it changes. */
  | { readonly tokenFile: string }
  /** The client logs in as this user, and again before its token expires. */
  | { readonly user: string; readonly password: string }
  /** A login with a password file. It's read for each login, so the password can be rotated. */
  | { readonly user: string; readonly passwordFile: string }
  /** Short-lived tokens are made from the HS256 secret and renewed. */
  | {
      readonly secretFile: string;
      /** The `sub` of the tokens; policies may give it grants. */
      readonly user: string;
      /** The tokens' `kv` claim. If omitted, the user has only what the policies grant. */
      readonly grants?: KvClaim;
      readonly issuer?: string;
      readonly audience?: string;
    }
  /** Short-lived tokens are signed with an HS256 secret that is held in memory. */
  | { readonly secret: Uint8Array; readonly user: string; readonly grants?: KvClaim };

export interface TokenSource {
  /**
   * Returns the token for a request, or null to send none.
   * @param signal stops waiting for a login
   * @throws KVClientError CREDENTIALS, ABORTED, or the error of a login
   */
  token(signal?: AbortSignal): Promise<string | null>;
  /** Discards a rejected token. Returns false if a retry would use the same token. */
  renew(): boolean;
}

/** Minimum time between two checks of a credential file for changes. */
const FILE_CHECK_INTERVAL_MS = 1_000;
const MINTED_TOKEN_TTL_SECONDS = 600;
/** A minted token is replaced this long before it expires, well beyond any clock skew. */
const MINTED_TOKEN_RENEW_MS = 120_000;
/** If a node rejects an auth token younger than this, no new one is fetched for a retry. */
const NEW_TOKEN_MS = 60_000;
const SECRET_BYTES_MIN = 32;

/** The fraction of a token's lifetime after which the client logs in again. */
const LOGIN_RENEW_RATIO = 0.8;

type LogIn = (request: LoginRequest) => Promise<LoginResponse>;

/**
 * Creates a token source.
 * @param logIn needed for passwords
 * @throws KVClientError CREDENTIALS
 */
export function createTokenSource(auth: Auth | null, logIn?: LogIn): TokenSource {
  if (auth === null) return { token: () => Promise.resolve(null), renew: () => false };
  if ("token" in auth) {
    const token = checkToken(auth.token, "the token");
    return { token: () => Promise.resolve(token), renew: () => false };
  }
  if ("getToken" in auth) return new AskedTokenSource(auth.getToken);
  if ("password" in auth || "passwordFile" in auth) {
    if (logIn !== undefined) return new LoginTokenSource(auth, logIn);
    throw new KVClientError("CREDENTIALS", { message: "a token is required, not a password" });
  }
  return "tokenFile" in auth ? new FileTokenSource(auth.tokenFile) : new MintedTokenSource(auth);
}

/** Checks that a token is a valid header value: one line of visible characters. */
function checkToken(text: string, what: string): string {
  const token = text.trim();
  if (/^[\x21-\x7e]+$/.test(token)) return token;
  throw new KVClientError("CREDENTIALS", { message: `${what} is empty or not one line of ASCII` });
}

class AskedTokenSource implements TokenSource {
  readonly #getToken: () => Promise<string>;
  #token = "";
  #sinceMs = 0;

  constructor(getToken: () => Promise<string>) {
    this.#getToken = getToken;
  }

  async token(): Promise<string> {
    const token = checkToken(await this.#getToken(), "the token");
    if (token !== this.#token) this.#sinceMs = Date.now();
    this.#token = token;
    return token;
  }

  renew(): boolean {
    return Date.now() - this.#sinceMs > NEW_TOKEN_MS;
  }
}

class FileTokenSource implements TokenSource {
  readonly #path: string;
  #token: string | null = null;
  #seen = "";
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(path: string) {
    this.#path = path;
  }

  async token(): Promise<string> {
    const nowMs = performance.now();
    if (this.#token !== null && nowMs - this.#checkedAtMs < FILE_CHECK_INTERVAL_MS) {
      return this.#token;
    }
    try {
      // Kubernetes swaps a symbolic link, which changes the inode but maybe not the size or time.
      const { ino, mtimeMs, size } = await stat(this.#path);
      const seen = `${ino} ${mtimeMs} ${size}`;
      if (this.#token === null || seen !== this.#seen) {
        this.#token = checkToken(await readFile(this.#path, "utf8"), this.#path);
        this.#seen = seen;
      }
      this.#checkedAtMs = nowMs;
      return this.#token;
    } catch (cause) {
      throw credentialsError(`token file ${this.#path} cannot be used`, cause);
    }
  }

  renew(): boolean {
    this.#seen = "";
    this.#checkedAtMs = Number.NEGATIVE_INFINITY;
    return true;
  }
}

type PasswordAuth = Extract<
  Auth,
  { readonly password: string } | { readonly passwordFile: string }
>;

class LoginTokenSource implements TokenSource {
  readonly #auth: PasswordAuth;
  readonly #logIn: LogIn;
  #current: { readonly token: string; readonly renewAtMs: number } | null = null;
  /** Concurrent calls share one login. */
  #pending: Promise<string> | null = null;

  constructor(auth: PasswordAuth, logIn: LogIn) {
    this.#auth = auth;
    this.#logIn = logIn;
  }

  async token(signal?: AbortSignal): Promise<string> {
    if (this.#current !== null && performance.now() < this.#current.renewAtMs) {
      return this.#current.token;
    }
    this.#pending ??= this.#fetch().finally(() => {
      this.#pending = null;
    });
    const aborted = () => new KVClientError("ABORTED", { message: "aborted during a login" });
    return await unlessAborted(this.#pending, signal, aborted);
  }

  renew(): boolean {
    this.#current = null;
    return true;
  }

  async #fetch(): Promise<string> {
    const startedMs = performance.now();
    const password = await readPassword(this.#auth);
    const { token, ttlMs } = await this.#logIn({ name: this.#auth.user, password });
    this.#current = { token, renewAtMs: startedMs + ttlMs * LOGIN_RENEW_RATIO };
    return token;
  }
}

/**
 * Returns the password.
 * @throws KVClientError CREDENTIALS if its file can't be read
 */
export async function readPassword(auth: PasswordAuth): Promise<string> {
  if ("password" in auth) return auth.password;
  try {
    return new TextDecoder().decode(withoutLineBreak(await readFile(auth.passwordFile)));
  } catch (cause) {
    throw credentialsError(`password file ${auth.passwordFile} cannot be read`, cause);
  }
}

type MintAuth = Exclude<Extract<Auth, { readonly user: string }>, PasswordAuth>;

class MintedTokenSource implements TokenSource {
  readonly #auth: MintAuth;
  #minted: { readonly token: string; readonly renewAtMs: number } | null = null;

  constructor(auth: MintAuth) {
    this.#auth = auth;
  }

  async token(): Promise<string> {
    if (this.#minted !== null && performance.now() < this.#minted.renewAtMs) {
      return this.#minted.token;
    }
    // Imported on demand, because most clients are given a token and never sign one.
    const { mintToken } = await import("./token.ts");
    const token = mintToken(await mintOptions(this.#auth));
    const lifeMs = MINTED_TOKEN_TTL_SECONDS * 1_000;
    this.#minted = { token, renewAtMs: performance.now() + lifeMs - MINTED_TOKEN_RENEW_MS };
    return token;
  }

  renew(): boolean {
    this.#minted = null;
    return true;
  }
}

async function mintOptions(auth: MintAuth): Promise<MintOptions> {
  const { user, grants } = auth;
  const wanted = {
    subject: user,
    ttlSeconds: MINTED_TOKEN_TTL_SECONDS,
    ...(grants === undefined ? {} : { grants }),
  };
  if ("secret" in auth) return { ...wanted, secret: auth.secret };
  const { secretFile, issuer, audience } = auth;
  return {
    ...wanted,
    secret: await readSecret(secretFile),
    ...(issuer === undefined ? {} : { issuer }),
    ...(audience === undefined ? {} : { audience }),
  };
}

/**
 * Reads an HS256 secret from a file, without one final line break, as the node does.
 * @throws KVClientError CREDENTIALS if it's missing or too short
 */
export async function readSecret(path: string): Promise<Uint8Array> {
  let secret: Uint8Array;
  try {
    secret = withoutLineBreak(await readFile(path));
  } catch (cause) {
    throw credentialsError(`secret file ${path} cannot be read`, cause);
  }
  if (secret.byteLength >= SECRET_BYTES_MIN) return secret;
  const held = secret.byteLength;
  const message = `secret file ${path} holds ${held} bytes, at least ${SECRET_BYTES_MIN}`;
  throw new KVClientError("CREDENTIALS", { message });
}

export function withoutLineBreak(bytes: Uint8Array): Uint8Array {
  const lineFeed = bytes.at(-1) === 0x0a ? 1 : 0;
  const carriageReturn = lineFeed === 1 && bytes.at(-2) === 0x0d ? 1 : 0;
  return bytes.subarray(0, bytes.length - lineFeed - carriageReturn);
}

function credentialsError(what: string, cause: unknown): KVClientError {
  if (cause instanceof KVClientError) return cause;
  const why = cause instanceof Error ? cause.message : String(cause);
  return new KVClientError("CREDENTIALS", { message: `${what}: ${why}`, cause });
}
