/**
 * Mints tokens from a cluster's HS256 secret. Whoever has the secret can grant anything, so the
 * tokens are short-lived and grant only what was requested. It reads no files.
 */
import { createSecretKey } from "node:crypto";
import { type KvClaim, NAMESPACE_BYTES_MAX, NAMESPACE_CLAIM, verbs } from "@kvcluster/protocol";
import jwt from "jsonwebtoken";
import { KVClientError } from "./errors.ts";

/** The issuer and audience that nodes expect by default. */
const DEFAULT_NAME = "kvcluster";

const SECRET_BYTES_MIN = 32;
const TTL_SECONDS_MAX = 366 * 24 * 3600;
const GRANTS_MAX = 64;
/** Maximum length of a token. Many proxies reject longer headers. */
const TOKEN_CHARS_MAX = 8192;

export interface MintOptions {
  /** The bytes of the secret file without its final line break; at least 32. */
  readonly secret: Uint8Array;
  /** The `sub` claim: the user that the token identifies. */
  readonly subject: string;
  /** How long the token is valid from now: 1 second to 366 days. */
  readonly ttlSeconds: number;
  /** The `kv` claim. If omitted, the token has what the nodes' policies grant its subject. */
  readonly grants?: KvClaim;
  /** A key prefix that the token sees as the whole store. Its grants are relative to it. */
  readonly namespace?: string;
  /** The `iss` claim. Defaults to "kvcluster". */
  readonly issuer?: string;
  /** The `aud` claim. Defaults to "kvcluster". */
  readonly audience?: string;
  /** The `kid` header, for nodes that have several keys of one issuer. */
  readonly keyId?: string;
}

function findGrantProblem(grants: KvClaim): string | null {
  if (grants.length > GRANTS_MAX) return `${grants.length} grants, the limit is ${GRANTS_MAX}`;
  for (const grant of grants) {
    if (!grant.prefix.isWellFormed()) return "a prefix is not well-formed Unicode";
    if (grant.verbs.length === 0) return `prefix "${grant.prefix}" has no verb`;
    const unknown = grant.verbs.find((verb) => !verbs.includes(verb));
    if (unknown !== undefined) return `"${unknown}" isn't one of the verbs ${verbs.join(", ")}`;
  }
  return null;
}

function findProblem(options: MintOptions): string | null {
  const { secret, subject, issuer, audience, keyId, ttlSeconds, grants, namespace } = options;
  if (secret.byteLength < SECRET_BYTES_MIN) {
    return `the secret has ${secret.byteLength} bytes, at least ${SECRET_BYTES_MIN} are needed`;
  }
  const names = Object.entries({ subject, issuer, audience, keyId, namespace });
  const empty = names.find(([, name]) => name === "");
  if (empty !== undefined) return `the ${empty[0]} is empty`;
  if (Buffer.byteLength(namespace ?? "") > NAMESPACE_BYTES_MAX) {
    return `the namespace has more than ${NAMESPACE_BYTES_MAX} bytes`;
  }
  if (!Number.isSafeInteger(ttlSeconds) || ttlSeconds < 1 || ttlSeconds > TTL_SECONDS_MAX) {
    return `a life of ${ttlSeconds} s is not between 1 s and ${TTL_SECONDS_MAX} s`;
  }
  return grants === undefined ? null : findGrantProblem(grants);
}

/**
 * Returns a compact JWT, signed with HS256.
 * @throws KVClientError CREDENTIALS if no node would accept the token
 */
export function mintToken(options: MintOptions): string {
  const problem = findProblem(options);
  if (problem !== null) throw new KVClientError("CREDENTIALS", { message: problem });
  const { secret, subject, ttlSeconds, grants, namespace, keyId } = options;
  const claims = { kv: grants, [NAMESPACE_CLAIM]: namespace };
  const token = jwt.sign(claims, createSecretKey(secret), {
    algorithm: "HS256",
    subject,
    expiresIn: ttlSeconds,
    issuer: options.issuer ?? DEFAULT_NAME,
    audience: options.audience ?? DEFAULT_NAME,
    ...(keyId === undefined ? {} : { keyid: keyId }),
  });
  if (token.length <= TOKEN_CHARS_MAX) return token;
  throw new KVClientError("CREDENTIALS", {
    message: `the token would have ${token.length} characters, the limit is ${TOKEN_CHARS_MAX}`,
  });
}
