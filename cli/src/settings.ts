/** Resolves settings from flags, then the environment, a context, and the local cluster. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Auth, ClientLimits, KVStoreClientOptions, TlsSettings } from "@kvcluster/client";
import { type Context, findContext, LOCAL_CONTEXT, readContexts } from "./contexts.ts";
import { UsageError } from "./exit-codes.ts";

/** The global flags as the parser gives them. */
export interface GlobalFlags {
  /** The value of `--shard`, which only the commands about members have. */
  readonly shard?: string;
  readonly context?: string;
  readonly endpoints?: string;
  /** `--token` is always rejected, because all local users can read a process's arguments. */
  readonly token?: string;
  readonly tokenFile?: string;
  readonly secretFile?: string;
  readonly passwordFile?: string;
  readonly user?: string;
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly timeout?: string;
  readonly json?: boolean;
  readonly output?: string;
  /** Set by `kv shell`: the prefix that is prepended to the keys of its commands. */
  readonly currentPrefix?: string;
  /** Set by `kv shell`: its context, which stays even if another terminal switches contexts. */
  readonly shellContext?: string;
  /** Set by `kubectl kv`: the cluster that it has connected to. */
  readonly reached?: ReachedCluster;
}

/** A cluster that `kubectl kv` has located, instead of flags, the environment or a context. */
export interface ReachedCluster {
  readonly name: string;
  /** A short name of the cluster for the shell's prompt. */
  readonly shortName: string;
  readonly options: KVStoreClientOptions;
}

type Environment = Readonly<NodeJS.ProcessEnv>;

const LOCAL_ORIGIN = "http://127.0.0.1";
const DEFAULT_PORT = 6500;
const DEFAULT_USER = "kv";

export const settingsHelp: string = `
Environment (flags override it, and it overrides the current context):
  KV_CONTEXT       the context to use instead of the current one
  KV_ENDPOINTS     addresses, separated by commas
                   (default: the local cluster, at ${LOCAL_ORIGIN}:${DEFAULT_PORT})
  KV_TOKEN         the token itself
  KV_TOKEN_FILE    a file with the token, read again when it changes
                   (default: .data/token of a local cluster, when it exists)
  KV_SECRET_FILE   the cluster's HS256 secret, to create short-lived tokens
  KV_USER          the subject of such a token (default "${DEFAULT_USER}"), or a user
  KV_PASSWORD      the user's password
  KV_PASSWORD_FILE a file with the password
  KV_CA_FILE       CA certificates to trust, PEM
                   (default: .data/ca.pem of a local cluster, when it exists)
  KV_CERT_FILE     this client's certificate, PEM, for nodes that require one
  KV_KEY_FILE      its private key, PEM
  KV_TIMEOUT_MS    time limit of one command`;

/** Attempts per request to the local cluster. They take 2 to 3 s, which outlasts an election. */
const LOCAL_ATTEMPTS_MAX = 8;

/** Returns the data directory that `make run` uses for the local cluster. */
export function dataDir(env: Environment): string {
  return env["KV_DATA"] ?? ".data";
}

/** Returns the local cluster's address, with the port that `make run` has recorded. */
export function localEndpoint(env: Environment): string {
  const file = join(dataDir(env), "port");
  // Accept only a number, so that a file in the current directory can't redirect credentials.
  const port = existsSync(file) ? /^\d{1,5}$/.exec(readFileSync(file, "utf8").trim()) : null;
  return `${LOCAL_ORIGIN}:${port?.[0] ?? DEFAULT_PORT}`;
}

const CONNECTION =
  /^KV_(CONTEXT|ENDPOINTS|TOKEN|PASSWORD|USER|(TOKEN|PASSWORD|SECRET|CA|CERT|KEY)_FILE)$/;

/** Returns the environment, without its connection variables if `--context` is given. */
function environmentFor(flags: GlobalFlags, env: Environment): Environment {
  return flags.context === undefined
    ? env
    : Object.fromEntries(Object.entries(env).filter(([name]) => !CONNECTION.test(name)));
}

/**
 * Returns the name of the context in use. It's null if endpoints are given without a context, so
 * that a context's token never goes to other endpoints.
 */
export function currentContext(flags: GlobalFlags, env: Environment): string | null {
  if (flags.context !== undefined) return flags.context;
  if ((flags.endpoints ?? env["KV_ENDPOINTS"]) !== undefined) return null;
  return env["KV_CONTEXT"] ?? flags.shellContext ?? readContexts(env).current ?? LOCAL_CONTEXT;
}

function contextOf(flags: GlobalFlags, env: Environment): Context | null {
  assertNamed("--context", flags.context);
  const name = currentContext(flags, env);
  return name === null || name === LOCAL_CONTEXT ? null : findContext(readContexts(env), name);
}

/** Picks the most specific source of credentials, and rejects conflicting flags. */
function resolveAuth(flags: GlobalFlags, env: Environment, context: Context | null): Auth | null {
  if (flags.token !== undefined) {
    throw new UsageError(
      "--token would show the token to every user of this machine, in the process list: " +
        "set KV_TOKEN or use --token-file",
    );
  }
  const { tokenFile, secretFile, passwordFile } = flags;
  if ([passwordFile, tokenFile, secretFile].filter((file) => file !== undefined).length > 1) {
    throw new UsageError("--password-file, --token-file and --secret-file are mutually exclusive");
  }
  const user = flags.user ?? env["KV_USER"] ?? context?.user;
  const variables = {
    token: env["KV_TOKEN"],
    tokenFile: env["KV_TOKEN_FILE"],
    secretFile: env["KV_SECRET_FILE"],
    password: env["KV_PASSWORD"],
    passwordFile: env["KV_PASSWORD_FILE"],
  };
  const files = { tokenFile, secretFile, passwordFile };
  const auth = authOf(files, user) ?? authOf(variables, user) ?? authOf(context ?? {}, user);
  if (auth !== null) return auth;
  if (context?.issuer !== undefined) return signedInTo(currentContext(flags, env) ?? "", env);
  if (context !== null) return null;
  const local = join(dataDir(env), "token");
  return existsSync(local) ? { tokenFile: local } : null;
}

type CredentialName = "token" | "tokenFile" | "secretFile" | "password" | "passwordFile";

/** Picks the credential. A password wins over a token, as shells often have KV_TOKEN set too. */
function authOf(
  source: Readonly<Partial<Record<CredentialName, string | undefined>>>,
  user: string | undefined,
): Auth | null {
  const { token, tokenFile, secretFile, password, passwordFile } = source;
  if (password !== undefined) return { user: requireUser(user), password };
  if (passwordFile !== undefined) return { user: requireUser(user), passwordFile };
  if (token !== undefined) return { token };
  if (tokenFile !== undefined) return { tokenFile };
  return secretFile === undefined ? null : mintedBy(secretFile, user ?? DEFAULT_USER);
}

function requireUser(user: string | undefined): string {
  if (user === undefined) throw new UsageError("a password needs a name: set --user or KV_USER");
  return user;
}

/** Returns the credentials saved by `kv login`. The renewal code is loaded on demand. */
function signedInTo(context: string, env: Environment): Auth {
  return {
    getToken: async () => {
      const { currentToken } = await import("./login/saved-login.ts");
      return await currentToken(env, context);
    },
  };
}

/** Returns credentials that sign short-lived tokens with full access, using a secret file. */
function mintedBy(secretFile: string, user: string): Auth {
  return {
    secretFile,
    user,
    grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
  };
}

/**
 * Resolves the TLS settings.
 * @throws UsageError for a certificate without its key
 */
function tlsSettings(flags: GlobalFlags, env: Environment, otherwise: Context): TlsSettings {
  const files = {
    ca: flags.caFile ?? env["KV_CA_FILE"] ?? otherwise.caFile,
    cert: flags.certFile ?? env["KV_CERT_FILE"] ?? otherwise.certFile,
    key: flags.keyFile ?? env["KV_KEY_FILE"] ?? otherwise.keyFile,
  };
  if ((files.cert === undefined) !== (files.key === undefined)) {
    throw new UsageError("--cert-file and --key-file must be used together");
  }
  return Object.fromEntries(
    Object.entries(files).flatMap(([name, path]) =>
      path === undefined ? [] : [[name, readFileSync(path, "utf8")]],
    ),
  );
}

function timeoutOf(flags: GlobalFlags, env: Environment): Partial<ClientLimits> {
  const timeout = flags.timeout ?? env["KV_TIMEOUT_MS"];
  return timeout === undefined ? {} : { timeoutMs: parseMs(timeout, "--timeout") };
}

/**
 * Resolves the client's options.
 * @throws UsageError that names the invalid flag
 */
export function clientOptions(flags: GlobalFlags, shell: Environment): KVStoreClientOptions {
  if (flags.reached !== undefined) {
    const { options } = flags.reached;
    return { ...options, limits: { ...options.limits, ...timeoutOf(flags, shell) } };
  }
  const context = contextOf(flags, shell);
  const env = environmentFor(flags, shell);
  const endpoints = flags.endpoints ?? env["KV_ENDPOINTS"] ?? context?.endpoints;
  // Use TLS for the local cluster if it has a ca.pem file, which exists only with TLS on.
  const caFile = join(dataDir(env), "ca.pem");
  const isLocalWithTls = endpoints === undefined && existsSync(caFile);
  return {
    // Omit the default endpoint's scheme, so that the TLS settings choose http or https.
    endpoints: endpoints ?? localEndpoint(env).replace("http://", ""),
    auth: resolveAuth(flags, env, context),
    limits: {
      ...timeoutOf(flags, env),
      ...(endpoints === undefined ? { attemptsMax: LOCAL_ATTEMPTS_MAX } : {}),
    },
    tls: tlsSettings(flags, env, context ?? (isLocalWithTls ? { caFile } : {})),
  };
}

/** Returns a cluster's name for messages: its context and its endpoints. */
export function clusterName(flags: GlobalFlags, env: Environment): string {
  if (flags.reached !== undefined) return flags.reached.name;
  const { endpoints } = clientOptions(flags, env);
  const name = currentContext(flags, env);
  return name === null ? String(endpoints) : `${name} (${endpoints})`;
}

/** Rejects an empty argument, so that an unset shell variable can't select every key. */
export function assertNamed(name: string, text: string | undefined): void {
  if (text === "") throw new UsageError(`${name} is empty (an unset variable?)`);
}

/**
 * Parses a count.
 * @throws UsageError unless the text is an integer of at least 1
 */
export function parseCount(text: string, name: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(count) && count >= 1) return count;
  throw new UsageError(`${name} must be a whole number of at least 1, got ${JSON.stringify(text)}`);
}

/**
 * Parses a shard number.
 * @throws UsageError
 */
export function parseShard(text: string): number {
  if (/^\d\d?$/.test(text)) return Number(text);
  throw new UsageError(`expected the number of a shard, got ${JSON.stringify(text)}`);
}

/**
 * Parses `90s`, `15m` or a bare number of milliseconds.
 * @throws UsageError
 */
export function parseMs(text: string, name: string): number {
  return /^\d+$/.test(text) ? parseCount(text, name) : parseDuration(text, name) * 1_000;
}

const units: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/**
 * Parses `90`, `90s`, `15m`, `12h` or `30d` into seconds.
 * @throws UsageError
 */
export function parseDuration(text: string, name: string): number {
  const [, digits = "", unit = "s"] = /^(\d+)([smhd])?$/.exec(text) ?? [];
  const seconds = Number(digits) * (units[unit] ?? 1);
  if (digits !== "" && seconds >= 1 && Number.isSafeInteger(seconds)) return seconds;
  throw new UsageError(`${name} must be like 90s, 15m, 12h or 30d, got ${JSON.stringify(text)}`);
}

/** Parses a decimal lease ID, or a hexadecimal one as lock keys and etcdctl show it. */
export function parseLeaseId(text: string): string {
  const isHexadecimal = /^0x[\da-f]{1,16}$/.test(text) || /^(?=.*[a-f])[\da-f]{1,16}$/.test(text);
  return isHexadecimal ? String(BigInt(`0x${text.replace("0x", "")}`)) : text;
}
