/**
 * Parses a compact JWS (RFC 7515 §7.1) strictly: each token has only one valid encoding, and its
 * header can't supply a key. Nothing that is read here is trusted before it's verified.
 */
import { type AuthFailure, reject } from "../failures.ts";

export type JsonObject = Readonly<Record<string, unknown>>;

export interface CompactToken {
  readonly type: "token";
  readonly algorithm: string;
  /** The header's `kid`, or null if the header names no key. */
  readonly keyId: string | null;
  /** The token's claims, not yet verified. */
  readonly claims: JsonObject;
  /** `header.payload`, the bytes that are signed. */
  readonly signingInput: string;
  readonly signature: Buffer;
}

const COMPACT_FORM = /^[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+\.[A-Za-z0-9_-]*$/;
/** Allowed `typ` values. Case and `application/` don't matter (RFC 7515 §4.1.9, RFC 9068 §4). */
const TOKEN_TYPES = /^(application\/)?(jwt|at\+jwt|jose)$/i;

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Decodes base64url. Returns null unless `part` is the canonical encoding (RFC 4648 §3.5). */
function decodePart(part: string): Buffer | null {
  const bytes = Buffer.from(part, "base64url");
  return bytes.toString("base64url") === part ? bytes : null;
}

function parseObject(part: string): JsonObject | null {
  const bytes = decodePart(part);
  if (bytes === null) return null;
  try {
    // Keep a byte order mark so that parsing fails here. jsonwebtoken would throw on it later.
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const value: unknown = JSON.parse(decoder.decode(bytes));
    return isJsonObject(value) ? value : null;
  } catch {
    // The part isn't UTF-8 or isn't JSON, so the caller rejects the token.
    return null;
  }
}

/** What is wrong with a header, or null. `jwk`, `jku`, `x5u`, `x5c` are ignored. */
function findHeaderProblem(header: JsonObject): string | null {
  const { alg, kid, typ } = header;
  if (typeof alg !== "string") return "alg is not a string";
  // RFC 7515 §4.1.11 requires rejecting unknown critical extensions, and we support none.
  if ("crit" in header) return "crit names extensions";
  if (kid !== undefined && typeof kid !== "string") return "kid is not a string";
  // A token that was made for another purpose declares that in `typ` (RFC 8725 §3.11).
  if (typ !== undefined && (typeof typ !== "string" || !TOKEN_TYPES.test(typ))) {
    return "typ is not JWT";
  }
  return null;
}

/** Length up to which parsing a token takes no longer than the rest of a request. */
const SHORT_TOKEN_CHARS = 512;

/** Whether a token is expensive to verify: it's long, or its algorithm isn't an HMAC. */
export function isCostlyToken(token: string): boolean {
  if (token.length > SHORT_TOKEN_CHARS) return true;
  const algorithm = parseObject(token.slice(0, token.indexOf(".")))?.["alg"];
  return typeof algorithm === "string" && !algorithm.startsWith("HS");
}

/** Parses `token`, which is at most `charsMax` long; nothing is verified yet. */
export function parseCompactToken(token: string, charsMax: number): CompactToken | AuthFailure {
  if (token.length > charsMax) {
    return reject("tokenTooLarge", `${token.length} characters, the limit is ${charsMax}`);
  }
  if (!COMPACT_FORM.test(token)) return reject("tokenMalformed", "not three base64url parts");
  const signatureAt = token.lastIndexOf(".");
  const headerEnd = token.indexOf(".");
  const header = parseObject(token.slice(0, headerEnd));
  const claims = parseObject(token.slice(headerEnd + 1, signatureAt));
  const signature = decodePart(token.slice(signatureAt + 1));
  if (header === null) return reject("tokenMalformed", "the header is not a JSON object");
  if (claims === null) return reject("tokenMalformed", "the payload is not a JSON object");
  if (signature === null) return reject("tokenMalformed", "the signature is not base64url");
  const problem = findHeaderProblem(header);
  if (problem !== null) return reject("tokenMalformed", problem);
  return {
    type: "token",
    algorithm: String(header["alg"]),
    keyId: typeof header["kid"] === "string" ? header["kid"] : null,
    claims,
    signingInput: token.slice(0, signatureAt),
    signature,
  };
}
