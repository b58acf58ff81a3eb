/**
 * Tokens with which members ask each other something on behalf of an administrator. The address of
 * a member may lead anywhere, so the administrator's own token never leaves the node that got it.
 * What arrives instead is for one member and one question, lasts a minute and grants nothing.
 */
import { createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import jwt from "jsonwebtoken";
import type { AuthConfig } from "../config/index.ts";
import type { ClusterQuestion } from "../service/index.ts";
import { AuthConfigurationError } from "./reasons.ts";
import { fingerprintOf, type VerificationKey } from "./tokens/keys.ts";
import { lifetimeWithin } from "./tokens/own-token.ts";

const ISSUER = "kvcluster members";
const ALGORITHM = "HS256";
const LIFETIME_SECONDS = 60;

const KEY_BYTES = 32;
/** Peers prove themselves with the secret, too: what is signed here must be of no use there. */
const KEY_PURPOSE = "kvcluster member questions";

function deriveKey(peerSecret: Uint8Array): Buffer {
  return Buffer.from(hkdfSync("sha256", peerSecret, "", KEY_PURPOSE, KEY_BYTES));
}

/**
 * What verifies the questions to the member `self`: one key for each peer secret, since others may
 * still use the old one during a rotation.
 */
export function memberKeys(
  peerSecrets: readonly Uint8Array[],
  self: string,
): readonly VerificationKey[] {
  return peerSecrets.map(deriveKey).map((key) => ({
    name: "members",
    keyId: null,
    algorithm: ALGORITHM,
    issuer: ISSUER,
    audiences: [self],
    grants: "policies",
    key: createSecretKey(key),
    fingerprint: fingerprintOf(key),
  }));
}

/** What a node signs its questions with. */
export interface QuestionSigner {
  readonly peerSecrets: () => readonly Uint8Array[];
  readonly config: AuthConfig;
  readonly nowMs: () => number;
}

/** @throws AuthConfigurationError without a peer secret */
function signingKey([first]: readonly Uint8Array[]): KeyObject {
  if (first !== undefined) return createSecretKey(deriveKey(first));
  throw new AuthConfigurationError("peers.secretFile is not set, so no other member can be asked");
}

/** A token for one question to `member`. @throws AuthConfigurationError without a peer secret */
export function mintQuestion(
  { peerSecrets, config, nowMs }: QuestionSigner,
  member: string,
  question: ClusterQuestion,
): string {
  return jwt.sign({ iat: Math.floor(nowMs() / 1000) }, signingKey(peerSecrets()), {
    algorithm: ALGORITHM,
    issuer: ISSUER,
    audience: member,
    subject: question,
    expiresIn: lifetimeWithin(config, LIFETIME_SECONDS),
  });
}
