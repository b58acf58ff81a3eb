/**
 * A bounded cache of verified tokens. It's keyed by SHA-256 digest, so that no usable token stays
 * in memory. Recent headers are also kept as they are for a moment, because a digest costs more
 * than all other checks of a request together.
 */
import { hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { ValidityWindow } from "./claims.ts";

/** Maximum Authorization headers cached in plain text. Beyond it, that cache is cleared. */
export const RECENT_HEADERS_MAX = 1024;
/** Maximum length of an Authorization header that is cached unhashed. Caps that cache at 8 MiB. */
const RECENT_HEADER_CHARS_MAX = 8192;
const POWERLESS_TOKENS_MAX = 1024;
/** How often to call `forgetHeaders`. A memory dump exposes only tokens from this period. */
export const RECENT_HEADERS_MS = 10_000;

export interface TokenCache<T extends ValidityWindow> {
  /** Returns the cached result for `token`, sent in `header`. The caller checks its expiry. */
  recall(header: string, token: string, nowMs: number): T | undefined;
  /**
   * Caches a token.
   * @param grantsNothing if true, it can't evict tokens that have grants
   */
  remember(token: string, verified: T, grantsNothing?: boolean): void;
  /** Clears the cache. Call it when keys or policies change. */
  forgetAll(): void;
  /** Drops the cached raw Authorization headers. Their tokens stay cached by SHA-256 digest. */
  forgetHeaders(): void;
  /** Returns the number of tokens that are cached by digest. */
  size(): number;
}

function digestOf(token: string): string {
  return hash("sha256", token, "base64");
}

/**
 * Creates an LRU cache of tokens.
 * @param tokensMax its capacity; 0 disables the cache
 */
export function createTokenCache<T extends ValidityWindow>(tokensMax: number): TokenCache<T> {
  if (tokensMax === 0) {
    const nothing = (): void => {};
    const forget = { forgetAll: nothing, forgetHeaders: nothing };
    return { recall: () => undefined, remember: nothing, ...forget, size: () => 0 };
  }
  const byDigest = new LRUCache<string, T>({ max: tokensMax });
  const powerless = new LRUCache<string, T>({ max: Math.min(tokensMax, POWERLESS_TOKENS_MAX) });
  const recent = new Map<string, T>();

  function recallByDigest(header: string, token: string, nowMs: number): T | undefined {
    const digest = digestOf(token);
    const known = byDigest.get(digest) ?? powerless.get(digest);
    if (known === undefined) return undefined;
    if (nowMs >= known.notAfterMs) {
      // Evict the expired token from the cache, because it will never be accepted again.
      for (const cache of [byDigest, powerless]) cache.delete(digest);
      return known;
    }
    if (header.length > RECENT_HEADER_CHARS_MAX) return known;
    if (recent.size >= RECENT_HEADERS_MAX) recent.clear();
    recent.set(header, known);
    return known;
  }

  return {
    recall: (header, token, nowMs) => recent.get(header) ?? recallByDigest(header, token, nowMs),
    remember: (token, verified, grantsNothing) => {
      (grantsNothing ? powerless : byDigest).set(digestOf(token), verified);
    },
    forgetAll: () => {
      for (const cache of [byDigest, powerless, recent]) cache.clear();
    },
    forgetHeaders: () => recent.clear(),
    size: () => byDigest.size + powerless.size,
  };
}
