/**
 * Implements the `Authorizer` port over verified tokens. Access is denied by default. Callers get
 * only an error code; the reason goes to the log and the metrics.
 */

import type { ErrorCode, Verb } from "@kvcluster/protocol";
import type { Authorizer, Directory, KeyRange, Permission } from "../service/index.ts";
import { ApiError, rangeToJson } from "../service/index.ts";
import type { AuthFailure, AuthFailureReason, FailureLog } from "./failures.ts";
import { bindingsAfter } from "./policies/bindings.ts";
import { effectiveRules } from "./policies/effective-rules.ts";
import {
  allowsEverything,
  allowsKey,
  allowsRange,
  isPrefixGrant,
  toGrant,
} from "./policies/grants.ts";
import { relativeRange } from "./policies/namespaces.ts";
import { findTenants, tenantPrefixOf } from "./policies/tenants.ts";
import { principalsOf, type VerifiedIdentity, type Verifier } from "./tokens/verifier.ts";
import { Users } from "./users/credentials.ts";
import type { LogIn } from "./users/login.ts";

/** The error code for each failure reason. A caller learns only the code. */
const codes: Readonly<Record<AuthFailureReason, ErrorCode>> = {
  tokenMissing: "UNAUTHENTICATED",
  schemeUnsupported: "UNAUTHENTICATED",
  tokenTooLarge: "TOKEN_INVALID",
  tokenMalformed: "TOKEN_INVALID",
  algorithmRejected: "TOKEN_INVALID",
  issuerUnknown: "TOKEN_INVALID",
  keyUnknown: "TOKEN_INVALID",
  signatureInvalid: "TOKEN_INVALID",
  audienceWrong: "TOKEN_INVALID",
  claimsInvalid: "TOKEN_INVALID",
  lifetimeTooLong: "TOKEN_INVALID",
  tokenNotYetValid: "TOKEN_NOT_YET_VALID",
  tokenExpired: "TOKEN_EXPIRED",
  passwordRemoved: "TOKEN_INVALID",
  verbMissing: "FORBIDDEN",
  loginFailed: "LOGIN_FAILED",
  loginLimited: "LIMIT_REACHED",
};

/** Error details for clients. They add nothing to the code, so a forger learns nothing. */
const publicDetails: Partial<Readonly<Record<ErrorCode, string>>> = {
  UNAUTHENTICATED: "Send the header Authorization: Bearer <token>.",
  TOKEN_INVALID: "The token was rejected.",
  TOKEN_EXPIRED: "The token has expired.",
  TOKEN_NOT_YET_VALID: "The token is not valid yet.",
  LOGIN_FAILED: "The name or the password is wrong.",
  LIMIT_REACHED: "Too many logins have failed on this node. Try again later.",
};

function toApiError(failure: AuthFailure): ApiError {
  const code = codes[failure.reason];
  return new ApiError(code, publicDetails[code] ?? "");
}

/** Maximum number of bytes of the requested key that an error message repeats. */
const SHOWN_KEY_BYTES_MAX = 64;

function showKey(key: Uint8Array): string {
  const shown = new TextDecoder().decode(key.subarray(0, SHOWN_KEY_BYTES_MAX));
  return JSON.stringify(key.length > SHOWN_KEY_BYTES_MAX ? `${shown}…` : shown);
}

function showRange(range: KeyRange): string {
  if (range.end === null) return `the key ${showKey(range.start)}`;
  const end = range.end.length === 0 ? "the last key" : showKey(range.end);
  return `all keys from ${showKey(range.start)} to ${end}`;
}

/** Describes the missing permission, or returns null if `permission` is granted. */
function findMissing(identity: VerifiedIdentity, permission: Permission): string | null {
  const { grants } = identity;
  const { verb, ranges } = permission;
  if (verb === "admin") {
    return allowsEverything(grants, verb) ? null : 'needs "admin" on the empty prefix';
  }
  // Deny a permission without ranges, which any token would pass. No request should get here.
  if (ranges.length === 0) return `needs "${verb}", but names no key`;
  const rejected = ranges.find((range) =>
    range.end === null
      ? !allowsKey(grants, verb, range.start)
      : !allowsRange(grants, verb, { start: range.start, end: range.end }),
  );
  if (rejected === undefined) return null;
  return `needs "${verb}" on ${showRange(relativeRange(rejected, identity.namespace))}`;
}

/** Makes a client try another node while this one doesn't know the users. */
function requireUsers({ rules }: Verifier): Users {
  if (rules.users === undefined) throw usersNotLoaded();
  return rules.users;
}

function usersNotLoaded(): ApiError {
  return new ApiError("STARTING", "this node hasn't loaded the users");
}

function accessOf(identity: VerifiedIdentity, { renewals }: Verifier) {
  const { login, grants } = identity;
  const notAfterMs = login === undefined ? identity.notAfterMs : renewals.notAfterMs(login);
  const relative = grants.map((one) => relativeRange(one, identity.namespace));
  const ranges = relative
    .filter((one) => !isPrefixGrant(one))
    .map((one) => ({ ...rangeToJson(one), verbs: [...one.verbs] }));
  return { notAfterMs, grants: relative.filter(isPrefixGrant).map(toGrant), ranges };
}

/** Authorizes with `verifier`; rejections are reported to `failures`. */
export function createTokenAuthorizer(options: {
  readonly verifier: Verifier;
  readonly logIn: LogIn;
  readonly failures: FailureLog;
  readonly nowMs: () => number;
}): Authorizer<VerifiedIdentity> {
  const { verifier, failures, nowMs } = options;
  let users: Directory["users"] = [];
  let isRecovering: (() => boolean) | undefined;
  const forbid = (identity: VerifiedIdentity, verb: Verb, missing: string): never => {
    // The error names the key, but the log doesn't: keys may be confidential.
    const detail = identity.conflict ?? `needs "${verb}"`;
    failures.record({ reason: "verbMissing", detail, subject: identity.subject });
    throw new ApiError("FORBIDDEN", `This token ${missing}.`);
  };
  const fail = (failure: AuthFailure): never => {
    if (failure.reason === "passwordRemoved") requireUsers(verifier);
    failures.record(failure);
    const isUnknown = failure.reason === "passwordRemoved" || failure.reason === "loginFailed";
    if (isUnknown && isRecovering?.()) throw usersNotLoaded();
    throw toApiError(failure);
  };
  const accept = (outcome: VerifiedIdentity | AuthFailure): VerifiedIdentity =>
    outcome.type === "identity" ? outcome : fail(outcome);
  return {
    authenticate: (authorization) => accept(verifier.verify(authorization, nowMs())),
    authenticateCertificate: (certificate) => {
      const identity = accept(verifier.identify(certificate, nowMs()));
      // The certificate may name a user. Only an administrator is served before that is known.
      if (!allowsEverything(identity.grants, "admin")) requireUsers(verifier);
      return identity;
    },
    resume: (identity) => accept(verifier.resume(identity, nowMs())),
    async logIn(request, address) {
      requireUsers(verifier);
      const outcome = await options.logIn(request, address);
      return "token" in outcome ? outcome : fail(outcome);
    },
    isCostlyToVerify: (authorization) => verifier.isCostly(authorization, nowMs()),
    version: () => verifier.rules,
    hasVerb: ({ grants }, verb) => grants.some(({ verbs }) => verb === null || verbs.has(verb)),
    hasUser: (name) => verifier.rules.users?.get(name) !== undefined,
    setUsers(directory, recovers) {
      [users, isRecovering] = [directory?.users ?? [], recovers];
      verifier.setRules({ ...verifier.rules, users: directory ? new Users(directory) : undefined });
    },
    historyFloors: () => requireUsers(verifier).records?.floors ?? [],
    wantedBindings: () => verifier.rules.bindings?.wanted ?? null,
    bindingsAfter: (before, after) => bindingsAfter(verifier.rules, before, after),
    rangesOf: ({ grants }, verb) => grants.filter(({ verbs }) => verbs.has(verb)),
    authorizeVerb(identity, verb) {
      if (verb === "admin") this.authorize(identity, [{ verb, ranges: [] }]);
      else if (!this.hasVerb(identity, verb)) {
        forbid(identity, verb, `needs "${verb}"`);
      }
    },
    authorize(identity, permissions) {
      for (const permission of permissions) {
        const missing = findMissing(identity, permission);
        if (missing !== null) forbid(identity, permission.verb, missing);
      }
    },
    allows: (identity, permission) => findMissing(identity, permission) === null,
    rules: (filter) => effectiveRules(verifier.rules, filter),
    tenants: () => findTenants(principalsOf(verifier.rules)),
    namespaces: () =>
      [...users, ...verifier.rules.policies.policies].flatMap(({ namespace }) => namespace ?? []),
    tenantOf: tenantPrefixOf,
    accessOf(identity) {
      if (identity.grants.length === 0) forbid(identity, "read", "grants nothing");
      return accessOf(identity, verifier);
    },
  };
}
