/**
 * A bounded cache of verified tokens. It's keyed by SHA-256 digest, so that no usable token stays
 * in memory. Recent headers are also kept as they are for a moment, because a digest costs more
 * than all other checks of a request together.
 */
import { hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { ValidityWindow } from "./claims.ts";

/** Headers that are kept as they came; when there are more, all of them are dropped. */
export const RECENT_HEADERS_MAX = 1024;
/** A longer header is hashed for each request, so that the recent ones take at most 8 MiB. */
const RECENT_HEADER_CHARS_MAX = 8192;
const POWERLESS_TOKENS_MAX = 1024;
/** How often the owner calls `forgetHeaders`: a memory image shows tokens of this time only. */
export const RECENT_HEADERS_MS = 10_000;

export interface TokenCache<T extends ValidityWindow> {
  /** What was remembered for `token`, which came in `header`. The caller asks its times. */
  recall(header: string, token: string, nowMs: number): T | undefined;
  /** @param grantsNothing anyone can get many such tokens, so they evict only each other */
  remember(token: string, verified: T, grantsNothing?: boolean): void;
  /** Keys or policies changed: nothing that was verified counts any more. */
  forgetAll(): void;
  /** Drops the headers, which hold usable tokens. Their digests stay. */
  forgetHeaders(): void;
  /** Tokens that are remembered by digest. */
  size(): number;
}

function digestOf(token: string): string {
  return hash("sha256", token, "base64");
}

/** @param tokensMax beyond it, the least recently used token is evicted; 0 disables the cache */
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
      // The caller will reject it, now and ever after.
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
