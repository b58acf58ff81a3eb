/**
 * Contexts: named clusters, with their endpoints and credential files but never a token. The file
 * decides where tokens are sent, so it's rejected if another user could have written it.
 */
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { UsageError } from "./exit-codes.ts";

type Environment = Readonly<NodeJS.ProcessEnv>;

export const contextFields = [
  "endpoints",
  "tokenFile",
  "secretFile",
  "passwordFile",
  "user",
  "caFile",
  "certFile",
  "keyFile",
] as const;

/** The context fields that describe the identity provider for `kv login`. */
const loginFields = ["issuer", "clientId", "scopes"] as const;

/** A cluster's saved values of the global flags, and its sign-in settings. */
export type Context = Readonly<
  Partial<Record<(typeof contextFields)[number] | (typeof loginFields)[number], string>>
>;

export interface ContextFile {
  /** The name of the current context, or null for the local cluster. */
  readonly current: string | null;
  readonly contexts: Readonly<Record<string, Context>>;
}

/** The built-in context of the local cluster that `make run` starts. */
export const LOCAL_CONTEXT = "local";

/** Root's user ID. Root may own the contexts file, because it can act as any user anyway. */
const ROOT = 0;
const GROUP_OR_OTHERS_CAN_WRITE = 0o022;

export function contextPath(env: Environment): string | null {
  if (env["KV_CONFIG"] !== undefined) return env["KV_CONFIG"];
  // Ignore a relative XDG_CONFIG_HOME or HOME, which would point into the working directory.
  const directory = [env["XDG_CONFIG_HOME"], join(env["HOME"] ?? "", ".config")].find(
    (path) => path !== undefined && isAbsolute(path),
  );
  return directory === undefined ? null : join(directory, "kvcluster/config.json");
}

/**
 * Reads the contexts file.
 * @throws Error if it's malformed or other users can write it
 */
export function readContexts(env: Environment): ContextFile {
  const path = contextPath(env);
  const text = path === null ? null : readSafely(path);
  if (text === null) return { current: null, contexts: {} };
  try {
    return parseContexts(JSON.parse(text));
  } catch (cause) {
    const message = `${path} isn't a configuration of kv: correct or remove it`;
    throw new UsageError(message, { cause });
  }
}

function readSafely(path: string): string | null {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
  try {
    const { uid, mode } = fstatSync(file);
    const isOurs = uid === ROOT || uid === process.getuid?.();
    if (isOurs && (mode & GROUP_OR_OTHERS_CAN_WRITE) === 0) return readFileSync(file, "utf8");
  } finally {
    closeSync(file);
  }
  throw new UsageError(
    `${path} controls where tokens are sent, but other users can write it: ` +
      "review it, become its owner and chmod 600",
  );
}

function parseContexts(document: unknown): ContextFile {
  const { current, contexts } = Object(document);
  const entries = Object.entries(Object(contexts)).map(([name, context]): [string, Context] => [
    name,
    Object.fromEntries(
      [...contextFields, ...loginFields].flatMap((field) => {
        const text: unknown = Object(context)[field];
        return typeof text === "string" ? [[field, text]] : [];
      }),
    ),
  ]);
  return {
    current: typeof current === "string" ? current : null,
    contexts: Object.fromEntries(entries),
  };
}

/** Replaces a file atomically, so that a concurrent `kv` reads the old or the new one. */
export function replaceFile(path: string, document: object): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const partial = `${path}.${process.pid}`;
  writeFileSync(partial, `${JSON.stringify(document, null, 2)}\n`, { mode: 0o600 });
  renameSync(partial, path);
}

export function writeContexts(env: Environment, file: ContextFile): void {
  const path = contextPath(env);
  if (path === null) throw new UsageError("contexts can't be saved: set HOME or KV_CONFIG");
  replaceFile(path, file);
}

/**
 * Finds a context by name.
 * @throws UsageError that lists the existing contexts
 */
export function findContext({ contexts }: ContextFile, name: string): Context {
  if (name === LOCAL_CONTEXT) return {};
  const context = Object.hasOwn(contexts, name) ? contexts[name] : undefined;
  if (context !== undefined) return context;
  const known = [LOCAL_CONTEXT, ...Object.keys(contexts)].join(", ");
  throw new UsageError(`no such context: ${name} (there are ${known})`);
}
