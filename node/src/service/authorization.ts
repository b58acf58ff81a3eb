/**
 * The port through which the gate authenticates and authorizes. auth/ implements it. Request
 * handlers never decide access themselves: they state the permissions that a request needs.
 */

import type {
  AccessResponse,
  AccessRules,
  Claims,
  ClientLimits,
  Grant,
  LoginRequest,
  LoginResponse,
  Tenant,
  Verb,
} from "@kvcluster/protocol";
import type { KeySpan } from "../kv/index.ts";
import type { Directory } from "./users/directory.ts";
import type { Binding, HistoryFloor } from "./users/records.ts";

/**
 * The keys in [start, end). An `end` of null means the key `start` alone, and an empty `end` means
 * all keys from `start` on.
 */
export type KeyRange = KeySpan;

/** A permission to use a verb on all keys in some ranges. `admin` is cluster-wide and has none. */
export interface Permission {
  readonly verb: Verb;
  readonly ranges: readonly KeyRange[];
}

/** An authenticated client. Only the authorizer knows its grants. */
export interface Identity {
  /** The token's `sub` claim, or a certificate's common name. */
  readonly subject: string;
  /** The token's `iss` claim. Empty if it has none. */
  readonly issuer: string;
  /** The limits that clients with this subject, issuer and namespace share. Default: none. */
  readonly limits?: ClientLimits;
  /** The key prefix that the client sees as the whole store. It's never empty. */
  readonly namespace?: string;
  /** The user that has logged in, or that a certificate names. Absent for other clients. */
  readonly user?: string;
  /** Identifies the password with which a user logged in. Absent for other clients. */
  readonly credentialId?: string;
}

/** An action that a rule may allow. */
export interface Action {
  readonly verb: Verb;
  /** The key that the action concerns. It's ignored for the `admin` verb. */
  readonly key: Uint8Array;
}

/** A filter for an administrator's request to list the access rules. */
export interface RulesFilter {
  /** Lists only the rules that allow this action. Null lists all rules. */
  readonly action: Action | null;
  /** Lists only the rules that match a token with these claims. Null lists all rules. */
  readonly as: Claims | null;
}

/** What a caller may do, and until when. */
export interface Access {
  /** When the caller's access expires, in milliseconds since 1970. */
  readonly notAfterMs: number;
  readonly grants: readonly Grant[];
  /** What the caller may do on keys and ranges that no prefix describes. */
  readonly ranges: NonNullable<AccessResponse["ranges"]>;
}

/** A client's certificate, issued by one of the CAs in `tls.identityCaFile`. */
export interface ClientCertificate {
  /** The common name (CN) in the certificate's subject. */
  readonly commonName: string;
  /** The start of the certificate's validity, in milliseconds since 1970. */
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

/** Authenticates and authorizes, denying by default. All calls but `logIn` are synchronous. */
export interface Authorizer<I extends Identity = Identity> {
  /**
   * Verifies a bearer token (RFC 6750 §2.1), and renews it if it's from a login.
   * @param authorization the `Authorization` header; undefined if there is none
   * @throws ApiError UNAUTHENTICATED, TOKEN_INVALID, TOKEN_EXPIRED, TOKEN_NOT_YET_VALID
   */
  authenticate(authorization: string | undefined): I;
  /**
   * Authenticates a client without a token.
   * @throws ApiError TOKEN_EXPIRED, TOKEN_NOT_YET_VALID
   */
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
  /**
   * Replaces the users and roles. While they're null (unknown), their clients get STARTING.
   * @param isRecovering whether the node is replaying its log, which may add a user or password.
   * Until it has finished, a client with an unknown one gets STARTING too.
   */
  setUsers(directory: Directory | null, isRecovering?: () => boolean): void;
  /**
   * Returns what is hidden of deleted tenants.
   * @throws ApiError STARTING while it's unknown
   */
  historyFloors(): readonly HistoryFloor[];
  /** Returns the stored bindings as this node's policies change them, or null if they don't. */
  wantedBindings(): readonly Binding[] | null;
  /** Returns the bindings to store with a change of the users and roles. */
  bindingsAfter(before: Directory, after: Directory): readonly Binding[];
  /** Returns a value that changes whenever the token keys, policies, users or roles change. */
  version(): unknown;
  /** Whether an identity has `verb` on at least one key; null: any verb. */
  hasVerb(identity: I, verb: Verb | null): boolean;
  /** Whether `authenticate` would have to verify a long token or a public-key signature. */
  isCostlyToVerify(authorization: string | undefined): boolean;
  /** Reports whether a user exists, for the audit log. A response must never depend on this. */
  hasUser(name: string): boolean;
  /** The ranges on which an identity has `verb`, in any order. They may overlap. */
  rangesOf(identity: I, verb: Verb): readonly KeyRange[];
  /**
   * Rejects a caller who has `verb` on no key at all, before the body of the request is read.
   * @throws ApiError FORBIDDEN
   */
  authorizeVerb(identity: I, verb: Verb): void;
  /**
   * Checks that each range lies wholly inside one range that is granted for its verb. An empty
   * list is allowed to every authenticated caller.
   * @throws ApiError FORBIDDEN, which names the verb and the range, but no key that exists
   */
  authorize(identity: I, permissions: readonly Permission[]): void;
  /** Reports whether an identity has a permission, without throwing or logging. */
  allows(identity: I, permission: Permission): boolean;
  /**
   * Lists the effective rules. The gate shows them only to administrators.
   * @throws ApiError INVALID_PARAMETER for claims that could belong to several issuers
   */
  rules(filter: RulesFilter): Omit<AccessRules, "quotas">;
  /** Lists the tenants, sorted by prefix. The list changes only when `version` does. */
  tenants(): readonly Tenant[];
  /** Lists the namespaces of the users, and then those of the policies. */
  namespaces(): readonly string[];
  /** Returns the prefix to which a client is confined, or null if there is none. */
  tenantOf(identity: I): string | null;
  /**
   * Returns a client's own grants.
   * @throws ApiError FORBIDDEN if there are none
   */
  accessOf(identity: I): Access;
}
