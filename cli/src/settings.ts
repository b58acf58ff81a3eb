/** What `kv` works with: flags, then the environment, then a context, then the local cluster. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Auth, ClientLimits, KVStoreClientOptions, TlsSettings } from "@kvcluster/client";
import { type Context, findContext, LOCAL_CONTEXT, readContexts } from "./contexts.ts";
import { UsageError } from "./exit-codes.ts";

/** The global flags as the parser gives them. */
export interface GlobalFlags {
  /** Only the commands about members have it. */
  readonly shard?: string;
  readonly context?: string;
  readonly endpoints?: string;
  /** Always rejected: every user of the machine can read the arguments of a process. */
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
  /** Set by `kv shell`: what the keys of its commands begin with. */
  readonly currentPrefix?: string;
  /** Set by `kv shell`: its context, whatever other terminals make the current one meanwhile. */
  readonly shellContext?: string;
  /** Set by `kubectl kv`. */
  readonly reached?: ReachedCluster;
}

/** A cluster that was found by other means than flags, the environment and contexts. */
export interface ReachedCluster {
  readonly name: string;
  /** For a prompt. */
  readonly shortName: string;
  readonly options: KVStoreClientOptions;
}

type Environment = Readonly<NodeJS.ProcessEnv>;

export const DEFAULT_ENDPOINTS = "http://127.0.0.1:6500";
const DEFAULT_USER = "kv";

export const settingsHelp: string = `
Environment (flags override it, and it overrides the current context):
  KV_CONTEXT       the context to use instead of the current one
  KV_ENDPOINTS     addresses, separated by commas
                   (default: ${DEFAULT_ENDPOINTS})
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

/** Enough for an election, and little to wait for if nothing listens: 2 to 3 s. */
const LOCAL_ATTEMPTS_MAX = 8;

/** The directory of the local cluster, as `make run` has it. */
export function dataDir(env: Environment): string {
  return env["KV_DATA"] ?? ".data";
}

const CONNECTION =
  /^KV_(CONTEXT|ENDPOINTS|TOKEN|PASSWORD|USER|(TOKEN|PASSWORD|SECRET|CA|CERT|KEY)_FILE)$/;

/** A named context is meant as a whole: what a shell has set for another cluster isn't mixed in. */
function environmentFor(flags: GlobalFlags, env: Environment): Environment {
  return flags.context === undefined
    ? env
    : Object.fromEntries(Object.entries(env).filter(([name]) => !CONNECTION.test(name)));
}

/**
 * The name of the context that a run uses. null: it has endpoints without one. Else a context's
 * token could go to endpoints that it isn't meant for.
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

/** Exactly one source of the token; the most specific wins, and two flags contradict each other. */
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
  const auth = authOf(flags, user) ?? authOf(variables, user) ?? authOf(context ?? {}, user);
  if (auth !== null) return auth;
  if (context?.issuer !== undefined) return signedInTo(currentContext(flags, env) ?? "", env);
  if (context !== null) return null;
  const local = join(dataDir(env), "token");
  return existsSync(local) ? { tokenFile: local } : null;
}

type CredentialName = "token" | "tokenFile" | "secretFile" | "password" | "passwordFile";

/** A password comes first: a shell often has an administrator's KV_TOKEN as well. */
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

/** Tokens of `kv login`. What renews them isn't loaded before it's needed. */
function signedInTo(context: string, env: Environment): Auth {
  return {
    getToken: async () => {
      const { currentToken } = await import("./login/saved-login.ts");
      return await currentToken(env, context);
    },
  };
}

/** The secret grants every right, so the short-lived token of a command does, too. */
function mintedBy(secretFile: string, user: string): Auth {
  return {
    secretFile,
    user,
    grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
  };
}

/** @throws UsageError for a certificate without its key */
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

/** @throws UsageError naming the flag */
export function clientOptions(flags: GlobalFlags, shell: Environment): KVStoreClientOptions {
  if (flags.reached !== undefined) {
    const { options } = flags.reached;
    return { ...options, limits: { ...options.limits, ...timeoutOf(flags, shell) } };
  }
  const context = contextOf(flags, shell);
  const env = environmentFor(flags, shell);
  const endpoints = flags.endpoints ?? env["KV_ENDPOINTS"] ?? context?.endpoints;
  // A local cluster has this file while it uses TLS.
  const caFile = join(dataDir(env), "ca.pem");
  const isLocalWithTls = endpoints === undefined && existsSync(caFile);
  return {
    // Without a scheme, which depends on the TLS settings.
    endpoints: endpoints ?? new URL(DEFAULT_ENDPOINTS).host,
    auth: resolveAuth(flags, env, context),
    limits: {
      ...timeoutOf(flags, env),
      ...(endpoints === undefined ? { attemptsMax: LOCAL_ATTEMPTS_MAX } : {}),
    },
    tls: tlsSettings(flags, env, context ?? (isLocalWithTls ? { caFile } : {})),
  };
}

/** The cluster as people know it: its context, and where it is. */
export function clusterName(flags: GlobalFlags, env: Environment): string {
  if (flags.reached !== undefined) return flags.reached.name;
  const { endpoints } = clientOptions(flags, env);
  const name = currentContext(flags, env);
  return name === null ? String(endpoints) : `${name} (${endpoints})`;
}

/** An empty range means every key, and an unset variable of a script must not mean that. */
export function assertNamed(name: string, text: string | undefined): void {
  if (text === "") throw new UsageError(`${name} is empty (an unset variable?)`);
}

/** @throws UsageError unless the text is an integer of at least 1 */
export function parseCount(text: string, name: string): number {
  const count = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(count) && count >= 1) return count;
  throw new UsageError(`${name} must be a whole number of at least 1, got ${JSON.stringify(text)}`);
}

/** @throws UsageError */
export function parseShard(text: string): number {
  if (/^\d\d?$/.test(text)) return Number(text);
  throw new UsageError(`expected the number of a shard, got ${JSON.stringify(text)}`);
}

/** `90s`, `15m`, or a number of milliseconds. @throws UsageError */
export function parseMs(text: string, name: string): number {
  return /^\d+$/.test(text) ? parseCount(text, name) : parseDuration(text, name) * 1_000;
}

const units: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

/** `90`, `90s`, `15m`, `12h`, `30d` → seconds. @throws UsageError */
export function parseDuration(text: string, name: string): number {
  const [, digits = "", unit = "s"] = /^(\d+)([smhd])?$/.exec(text) ?? [];
  const seconds = Number(digits) * (units[unit] ?? 1);
  if (digits !== "" && seconds >= 1 && Number.isSafeInteger(seconds)) return seconds;
  throw new UsageError(`${name} must be like 90s, 15m, 12h or 30d, got ${JSON.stringify(text)}`);
}

/** Lease IDs are decimal. Keys of locks and etcdctl show them in hexadecimal, so accept both. */
export function parseLeaseId(text: string): string {
  const isHexadecimal = /^0x[\da-f]{1,16}$/.test(text) || /^(?=.*[a-f])[\da-f]{1,16}$/.test(text);
  return isHexadecimal ? String(BigInt(`0x${text.replace("0x", "")}`)) : text;
}
