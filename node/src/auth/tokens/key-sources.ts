/**
 * Watches each configured key file separately, so that one broken file can't keep a key in use that
 * was revoked in another file.
 */
import { createHash } from "node:crypto";
import type { AuthKeyConfig } from "../../config/index.ts";
import { readTextFile } from "../auth-files.ts";
import type { AuthLog } from "../failures.ts";
import { AuthConfigurationError } from "../failures.ts";
import {
  loadWatched,
  type WatchCounters,
  type WatchedFiles,
  type WatchedSource,
  type WatchOptions,
} from "../watched-files.ts";
import { parseKeySet } from "./jwks.ts";
import { type DownloadPorts, keySetDownload } from "./jwks-download.ts";
import {
  type AuthKeySpec,
  checkKeySpecs,
  type KeySetSpec,
  loadKeys,
  type VerificationKey,
} from "./keys.ts";

type Keys = readonly VerificationKey[];

export interface WatchedKeys {
  readonly files: readonly WatchedFiles<Keys>[];
  current(): Keys;
  counters(): { readonly keys: WatchCounters; readonly jwks: WatchCounters };
}

/**
 * Loads the configured keys.
 * @throws AuthConfigurationError if a required key is unusable
 */
export async function loadWatchedKeys(
  configs: readonly AuthKeyConfig[],
  options: WatchOptions & DownloadPorts,
): Promise<WatchedKeys> {
  checkKeySpecs(configs.map(toSpec));
  // Load the key sources concurrently, because each download may run until its timeout.
  const sources = configs.map((config) => sourceOf(config, options));
  const files = await Promise.all(sources.map((source) => loadWatched(source, options)));
  const countersOf = (name: string): WatchCounters =>
    sumOf(files.filter((_, at) => sources[at]?.name === name));
  return {
    files,
    current: () => files.flatMap((file) => file.current()),
    counters: () => ({ keys: countersOf("keys"), jwks: countersOf("jwks") }),
  };
}

function sourceOf(
  config: AuthKeyConfig,
  options: WatchOptions & DownloadPorts,
): WatchedSource<Keys> {
  const { jwksUrl, optional = jwksUrl !== undefined } = config;
  const spec = toSpec(config);
  const absent = optional ? { absent: [] } : {};
  if (!("location" in spec)) return { ...keySource(spec), ...absent };
  const readText =
    jwksUrl === undefined ? () => readTextFile(spec.location) : keySetDownload(jwksUrl, options);
  return { ...keySetSource(spec, readText, options.log), ...absent };
}

function sumOf(files: readonly WatchedFiles<Keys>[]): WatchCounters {
  const counters = files.map((file) => file.counters());
  return {
    reloads: counters.reduce((sum, { reloads }) => sum + reloads, 0),
    failures: counters.reduce((sum, { failures }) => sum + failures, 0),
    stale: counters.some(({ stale }) => stale),
  };
}

function keySource(spec: AuthKeySpec): WatchedSource<Keys> {
  return {
    name: "keys",
    read: async () => {
      const keys = await loadKeys([spec]);
      return { digest: keys.map((key) => key.fingerprint).join(" "), make: () => keys };
    },
  };
}

function keySetSource(
  spec: KeySetSpec,
  readText: () => Promise<string>,
  log: AuthLog,
): WatchedSource<Keys> {
  return {
    name: "jwks",
    read: async () => {
      const text = await readText();
      return {
        digest: createHash("sha256").update(text).digest("hex"),
        make: () => {
          const { keys, skipped } = parseKeySet(spec, text);
          if (skipped.length > 0) {
            log.warn({ key: spec.name, skipped }, "keys of a key set cannot be used");
          }
          return keys;
        },
      };
    },
  };
}

function toSpec(config: AuthKeyConfig): AuthKeySpec | KeySetSpec {
  const { name, issuer, audiences, grants, algorithm, file } = config;
  const tokenIssuer = { name, issuer, audiences, grants };
  const location = config.jwksFile ?? config.jwksUrl;
  if (location !== undefined)
    return { ...tokenIssuer, location, mayBeEmpty: location === config.jwksUrl };
  if (algorithm === undefined || file === undefined) {
    throw new AuthConfigurationError(`auth key "${name}" needs algorithm and file, or jwksFile`);
  }
  return { ...tokenIssuer, keyId: config.keyId ?? null, algorithm, file };
}
