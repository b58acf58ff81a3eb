/**
 * The port through which the gate authenticates and authorizes. auth/ implements it. Request
 * handlers never decide access themselves: they state the permissions that a request needs.
 */
import type {
  AccessRules,
  Claims,
  ClientLimits,
  Grant,
  LoginRequest,
  LoginResponse,
  Verb,
} from "@kvcluster/protocol";

import type { KeySpan } from "../kv/index.ts";

/**
 * The keys in [start, end). An `end` of null means the key `start` alone, and an empty `end` means
 * all keys from `start` on.
 */
export type KeyRange = KeySpan;

/** A verb on every key of every range. `admin` applies to the cluster and has no ranges. */
export interface Permission {
  readonly verb: Verb;
  readonly ranges: readonly KeyRange[];
}

/** An authenticated client. Only the authorizer knows its grants. */
export interface Identity {
  /** The token's `sub` claim, or a certificate's common name. */
  readonly subject: string;
  /** `iss` of the token; empty when it has none. */
  readonly issuer: string;
  /** Shared by all clients with this subject and issuer. Default: no limits. */
  readonly limits?: ClientLimits;
  /** Set for a user. Identifies the password that it logged in with. */
  readonly credentialId?: string;
}

/** An action that a rule may allow. */
export interface Action {
  readonly verb: Verb;
  /** Ignored for `admin`. */
  readonly key: Uint8Array;
}

/** Filters the rules that an administrator lists. */
export interface RulesFilter {
  /** Only rules that allow this action; null: all. */
  readonly action: Action | null;
  /** Only rules that match a token with these claims; null: all. */
  readonly as: Claims | null;
}

/** What a caller may do, and until when. */
export interface Access {
  /** Milliseconds since 1970. */
  readonly notAfterMs: number;
  readonly grants: readonly Grant[];
}

/** A client's certificate, issued by one of the CAs in `tls.identityCaFile`. */
export interface ClientCertificate {
  /** The subject's common name. */
  readonly commonName: string;
  /** Milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** Denies by default. All calls but `logIn` are on the hot path, so they are synchronous. */
export interface Authorizer<I extends Identity = Identity> {
  /**
   * Verifies a bearer token (RFC 6750 §2.1), and renews it if it's from a login.
   * @param authorization the `Authorization` header; undefined if there is none
   * @throws ApiError UNAUTHENTICATED, TOKEN_INVALID, TOKEN_EXPIRED, TOKEN_NOT_YET_VALID
   */
  authenticate(authorization: string | undefined): I;
  /** For clients that have no token. @throws ApiError TOKEN_EXPIRED, TOKEN_NOT_YET_VALID */
  authenticateCertificate(certificate: ClientCertificate): I;
  /**
   * Exchanges a user's password for a token.
   * @param address the client's IP address
   * @throws ApiError LOGIN_FAILED, LIMIT_REACHED
   */
  logIn(request: LoginRequest, address: string): Promise<LoginResponse>;
  /**
   * Returns a user's identity with its current grants, and renews its token even if it has expired.
   * @throws ApiError TOKEN_INVALID if the user or its password has been removed
   */
  resume(identity: I): I;
  /** Returns another value whenever keys or policies have changed. */
  version(): unknown;
  /** Whether an identity has `verb` on at least one key; null: any verb. */
  hasVerb(identity: I, verb: Verb | null): boolean;
  /** Whether `authenticate` would have to verify a long token or a public-key signature. */
  isCostlyToVerify(authorization: string | undefined): boolean;
  /** For the audit log. A response must never depend on it. */
  hasUser(name: string): boolean;
  /** The prefixes on which an identity has `verb`, in any order. They may overlap. */
  prefixesOf(identity: I, verb: Verb): readonly Uint8Array[];
  /**
   * Rejects a caller who has `verb` on no key at all, before the body of the request is read.
   * @throws ApiError FORBIDDEN
   */
  authorizeVerb(identity: I, verb: Verb): void;
  /**
   * Checks that each range lies wholly inside one prefix that is granted for its verb. An empty
   * list is allowed to every authenticated caller.
   * @throws ApiError FORBIDDEN, which names the verb and the range, but no key that exists
   */
  authorize(identity: I, permissions: readonly Permission[]): void;
  /** The same check, without an error or a line in the log. */
  allows(identity: I, permission: Permission): boolean;
  /**
   * Lists the effective rules. The gate shows them only to administrators.
   * @throws ApiError INVALID_PARAMETER for claims that could belong to several issuers
   */
  rules(filter: RulesFilter): Omit<AccessRules, "quotas">;
  /** Returns a client's own grants. @throws ApiError FORBIDDEN if there are none */
  accessOf(identity: I): Access;
}
