/**
 * Assembles access control for the composition root. It loads keys, policies, peer secrets and
 * certificates, reloads them when their files change, and builds the authorizer on them.
 */
import { createHash } from "node:crypto";
import type { Quota } from "@kvcluster/protocol";
import type { AuthConfig, PeerTlsConfig, TlsConfig } from "../config/index.ts";
import { Ticker } from "../runtime/index.ts";
import type { Authorizer, LoginRenewals } from "../service/index.ts";
import { readTextFile } from "./auth-files.ts";
import { createTokenAuthorizer } from "./authorizer.ts";
import {
  certificateSource,
  type PeerCertificate,
  peerCertificateSource,
  type ServerCertificate,
} from "./certificate.ts";
import type { AuthFailureReason } from "./failures.ts";
import { type AuthLog, createFailureLog } from "./failures.ts";
import { peerSecretsSource } from "./peer-secrets.ts";
import { keepBindings, type SaveBindings } from "./policies/bindings-file.ts";
import { findUnmatchableReason } from "./policies/effective-rules.ts";
import { noPolicies, type PolicySet, parsePolicies } from "./policies/policies.ts";
import { loadWatchedKeys } from "./tokens/key-sources.ts";
import { RECENT_HEADERS_MS } from "./tokens/token-cache.ts";
import {
  type AuthRules,
  createVerifier,
  type VerifiedIdentity,
  type Verifier,
  type VerifierCounters,
  type VerifierLimits,
} from "./tokens/verifier.ts";
import { createLogIn } from "./users/login.ts";
import { keepRenewals, type StopSaving } from "./users/renewals-file.ts";
import {
  loadWatched,
  type WatchCounters,
  type WatchedFiles,
  type WatchedSource,
} from "./watched-files.ts";

interface PeerAuthOptions {
  readonly secretFile: string;
  readonly ownName: string;
  /** The TLS settings for peers. Without them, no peer certificate is loaded. */
  readonly tls?: PeerTlsConfig;
}

/** The settings and dependencies of `openAuth`. */
export interface AuthOptions {
  readonly config: AuthConfig;
  /** The settings for authenticating peers. Omitted if there are no peers. */
  readonly peers?: PeerAuthOptions;
  /** The TLS settings of the client port. Without them, it uses plain HTTP. */
  readonly tls?: TlsConfig;
  readonly log: AuthLog;
  /** Returns the current time in milliseconds since 1970. */
  readonly nowMs: () => number;
  /** The node's timer. By default, a new one is started. */
  readonly every?: Ticker["every"];
}

/** Maximum length of a token in characters. It's large because tokens may list many groups. */
export const TOKEN_CHARS_MAX = 32_768;

/** Maximum time between syncs of login renewals. Two syncs must fit in the allowed clock skew. */
const LOGIN_SYNC_MS_MAX = 10_000;
const LOGIN_SYNCS_PER_LIFETIME = 16;

/** How long the new content of a file must stay the same before it's used. */
const SETTLE_MS = 100;

/** A loaded key as status and metrics show it. */
export interface AuthKeyInfo {
  readonly name: string;
  readonly algorithm: string;
  readonly issuer: string;
  readonly grants: "trusted" | "policies";
  /** The key's fingerprint. It isn't secret, and is equal on nodes that hold the same key. */
  readonly fingerprint: string;
}

/** Counters since the start and the loaded configuration, for metrics. */
export interface AuthStats extends VerifierCounters {
  readonly failures: ReadonlyMap<AuthFailureReason, number>;
  readonly keys: readonly AuthKeyInfo[];
  readonly policies: number;
  readonly reloads: {
    readonly keys: WatchCounters;
    readonly jwks: WatchCounters;
    readonly policies: WatchCounters;
    readonly peerSecrets: WatchCounters;
  };
  /** Statistics of the client port's certificate, or null if the port uses plain HTTP. */
  readonly certificate: CertificateStats | null;
  /** Statistics of the peer certificate, or null if none is configured. */
  readonly peerCertificate: CertificateStats | null;
}

type CertificateStats = WatchCounters & Pick<ServerCertificate, "notBefore" | "notAfter">;

/** Access control of a running node. */
export interface Auth {
  readonly authorizer: Authorizer<VerifiedIdentity>;
  readonly logins: LoginRenewals;
  /** Loads the renewals of login tokens from a file, and saves them there from now on. */
  keepLogins(path: string): Promise<StopSaving>;
  /** Loads the namespaces' bindings from a file, and saves them when the policies change. */
  keepBindings(path: string): Promise<SaveBindings>;
  /** Returns the peer secrets. This node authenticates with the first, and accepts any of them. */
  peerSecrets(): readonly Uint8Array[];
  /** The client port's certificate, or null for plain HTTP. `start` begins watching its files. */
  readonly certificate: WatchedFiles<ServerCertificate> | null;
  /** The certificate for peer connections, or null if none is configured. */
  readonly peerCertificate: WatchedFiles<PeerCertificate> | null;
  /** Calls `follow` with the current quotas, now and after each change of the policies. */
  followQuotas(follow: (quotas: readonly Quota[]) => void): void;
  stats(): AuthStats;
  /** Checks all files now. An invalid file is logged and counted; this never rejects. */
  reload(): Promise<void>;
  /** Stops watching the files. */
  close(): void;
}

function policySource(path: string): WatchedSource<PolicySet> {
  return {
    name: "policies",
    read: async () => {
      if (path === "") return { digest: "", make: () => noPolicies };
      const text = await readTextFile(path);
      return {
        digest: createHash("sha256").update(text).digest("hex"),
        make: () => parsePolicies(text, path),
      };
    },
  };
}

function describeKey({ name, algorithm, issuer, grants, fingerprint }: AuthKeyInfo): AuthKeyInfo {
  return {
    name,
    algorithm,
    issuer,
    grants,
    fingerprint,
  };
}

function describeCertificate(
  files: WatchedFiles<ServerCertificate> | null,
): CertificateStats | null {
  if (files === null) return null;
  const { notBefore, notAfter } = files.current();
  return { ...files.counters(), notBefore, notAfter };
}

function limitsOf(config: AuthConfig): VerifierLimits {
  return {
    clockSkewSeconds: config.clockSkewMs / 1000,
    lifetimeSecondsMax: config.tokenLifetimeMaxMs === 0 ? null : config.tokenLifetimeMaxMs / 1000,
    loginLifetimeMs: loginTtlMs(config),
    tokenCharsMax: TOKEN_CHARS_MAX,
    cachedTokensMax: config.tokenCacheMax,
  };
}

function loginTtlMs({ loginLifetimeMs, tokenLifetimeMaxMs }: AuthConfig): number {
  return Math.min(loginLifetimeMs, tokenLifetimeMaxMs || loginLifetimeMs);
}

function loginsOf(verifier: Verifier, { config, nowMs }: AuthOptions): LoginRenewals {
  return {
    intervalMs: Math.min(loginTtlMs(config) / LOGIN_SYNCS_PER_LIFETIME, LOGIN_SYNC_MS_MAX),
    hasUsers: () => verifier.rules.users?.names.length !== 0,
    since: (cursor) => verifier.renewals.since(cursor),
    merge: (renewals) => verifier.renewals.merge(renewals, nowMs()),
  };
}

function isTls<T extends TlsConfig | PeerTlsConfig>(tls: T | undefined): tls is T {
  return tls !== undefined && tls.certificateFile !== "";
}

function warnOfUnmatchablePolicies(rules: AuthRules, log: AuthLog): void {
  for (const policy of rules.policies.policies) {
    const why = findUnmatchableReason(policy, rules);
    if (why !== null) log.warn({ policy: policy.name }, `a policy matches no identity: ${why}`);
  }
}

/**
 * Loads keys and policies and starts to watch them.
 * @throws AuthConfigurationError when one cannot be used: a node must not start with partial rules
 */
export async function openAuth(options: AuthOptions): Promise<Auth> {
  const { config, log, nowMs, every = new Ticker().every } = options;
  const watch = { intervalMs: config.reloadMs, settleMs: SETTLE_MS, log, every };
  const failures = createFailureLog(log, nowMs);
  const keys = await loadWatchedKeys(config.keys, { ...watch, nowMs, failures });
  const policies = await loadWatched(policySource(config.policiesFile), watch);
  const peerSecrets = await loadWatched(peerSecretsSource(options.peers?.secretFile), watch);
  const certificate = isTls(options.tls)
    ? await loadWatched(certificateSource(options.tls, options), watch)
    : null;
  const { tls: peerTls, ownName = "" } = options.peers ?? {};
  const peerCertificate = isTls(peerTls)
    ? await loadWatched(peerCertificateSource(peerTls, ownName, options), watch)
    : null;
  const rules = (): AuthRules => ({
    keys: keys.current(),
    policies: policies.current(),
    loginSecrets: peerSecrets.current(),
    takesCertificates: isTls(options.tls) && options.tls.identityCaFile !== "",
  });
  const verifier = createVerifier(rules(), limitsOf(config));
  const logIn = createLogIn(verifier, loginTtlMs(config), nowMs);
  const watched = [...keys.files, policies, peerSecrets];
  const certificates = [certificate, peerCertificate];
  peerCertificate?.start(() => undefined);
  warnOfUnmatchablePolicies(rules(), log);
  for (const one of watched) {
    one.start(() => {
      verifier.setRules({ ...rules(), users: verifier.rules.users });
      warnOfUnmatchablePolicies(verifier.rules, log);
    });
  }
  // Expire cached tokens on a timer, since an idle node has no requests that would do so.
  const stopForgetting = every(RECENT_HEADERS_MS, () => verifier.forgetOld(nowMs()));
  return {
    authorizer: createTokenAuthorizer({ verifier, logIn, failures, nowMs }),
    logins: loginsOf(verifier, options),
    keepLogins: (path) => keepRenewals(verifier.renewals, { path, log, nowMs }),
    keepBindings: async (path) => {
      const save = await keepBindings(verifier, path, log);
      policies.start(() => void save());
      return save;
    },
    peerSecrets: () => peerSecrets.current(),
    certificate,
    peerCertificate,
    followQuotas: (follow) => {
      const notify = (): void => follow(policies.current().quotas);
      notify();
      policies.start(notify);
    },
    stats: () => ({
      ...verifier.counters(),
      failures: failures.counts(),
      keys: keys.current().map(describeKey),
      policies: policies.current().policies.length,
      reloads: {
        ...keys.counters(),
        policies: policies.counters(),
        peerSecrets: peerSecrets.counters(),
      },
      certificate: describeCertificate(certificate),
      peerCertificate: describeCertificate(peerCertificate),
    }),
    reload: async () => {
      await Promise.all([...watched, ...certificates].map((one) => one?.poll()));
    },
    close: () => {
      stopForgetting();
      for (const one of [...watched, ...certificates]) one?.close();
    },
  };
}
