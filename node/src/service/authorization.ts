/**
 * The ports through which the API asks who is calling and whether they may. Routes never decide
 * access themselves: they state what a request needs, and one authorizer grants or rejects it.
 */
import type { AccessRules, Claims, ClientLimits, Grant, Verb } from "@kvcluster/protocol";

import type { KeySpan } from "../kv/index.ts";

/** Keys that a request touches. */
export type KeyRange = KeySpan;

/** A verb needed on every key of every range. `admin` needs no range: it is not bound to keys. */
export interface Need {
  readonly verb: Verb;
  readonly ranges: readonly KeyRange[];
}

/** Who a verified token stands for. What it was granted is the authorizer's own business. */
export interface Identity {
  /** `sub` of the token, for the log. */
  readonly subject: string;
  /** `iss` of the token; empty when it has none. */
  readonly issuer: string;
  /** Of everybody with this subject and issuer together. Left out: none. */
  readonly limits?: ClientLimits;
}

/** Something that a rule may allow. */
export interface Deed {
  readonly verb: Verb;
  /** `admin` isn't bound to keys. */
  readonly key: Uint8Array;
}

/** Which rules an administrator wants to see. */
export interface AccessQuestion {
  /** Only what allows this; null: anything. */
  readonly deed: Deed | null;
  /** Only what matches a token with these claims; null: any token. */
  readonly as: Claims | null;
}

/** What a caller may do, and until when. */
export interface Access {
  /** Milliseconds since 1970. */
  readonly notAfterMs: number;
  readonly grants: readonly Grant[];
}

/** Of a client, issued by one of the CAs in `tls.identityCaFile`. */
export interface ClientCertificate {
  /** The subject's common name. */
  readonly commonName: string;
  /** Milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** Default deny. All calls are on the hot path: synchronous, no I/O. */
export interface Authorizer<I extends Identity = Identity> {
  /**
   * @param authorization the Authorization header as it came, undefined when absent.
   * @throws ApiError UNAUTHENTICATED, TOKEN_INVALID, TOKEN_EXPIRED, TOKEN_NOT_YET_VALID
   */
  authenticate(authorization: string | undefined): I;
  /** For clients that have no token. @throws ApiError TOKEN_EXPIRED, TOKEN_NOT_YET_VALID */
  authenticateCertificate(certificate: ClientCertificate): I;
  /**
   * Rejects a caller who has `verb` on no key at all, before the body of the request is read.
   * @throws ApiError FORBIDDEN
   */
  authorizeVerb(identity: I, verb: Verb): void;
  /**
   * Allows when each range of each need lies wholly inside the prefixes granted for its verb.
   * An empty `needs` is allowed to every authenticated caller.
   * @throws ApiError FORBIDDEN, naming verb and needed range, not the keys that exist.
   */
  authorize(identity: I, needs: readonly Need[]): void;
  /** The same check, without an error or a line in the log. */
  allows(identity: I, need: Need): boolean;
  /**
   * For the eyes of administrators.
   * @throws ApiError INVALID_PARAMETER for claims that could be of several issuers
   */
  rules(question: AccessQuestion): Omit<AccessRules, "quotas">;
  /** For the caller's own eyes. @throws ApiError FORBIDDEN for a token that grants nothing */
  accessOf(identity: I): Access;
}
