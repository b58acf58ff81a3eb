/**
 * Loads a node's configuration: defaults, then the file, the environment and flags. Reports all
 * unknown, invalid or conflicting settings at once, each with its source.
 */
import Type, { type TSchema } from "typebox";
import Value from "typebox/value";
import { findConflicts } from "./conflicts.ts";
import { defaultWithin, memoryBytesMin } from "./memory-defaults.ts";
import { configSchema, type Settings } from "./schema.ts";
import { type Setting, settings, valueAt } from "./settings.ts";
import {
  configVariable,
  fromEnvironment,
  fromFile,
  fromFlags,
  type Given,
  type SourceResult,
} from "./sources.ts";
import { type Tuning, type TuningValues, tuningRules, withTuning } from "./tuning.ts";

/** The configuration of a node: its settings, and the tuning values derived from them. */
export type Config = Settings & Tuning;

/** Where settings come from. */
export interface ConfigInput {
  /** The command-line arguments after the script's name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  /**
   * Reads a configuration file.
   * @throws any Error if the file can't be read
   */
  readonly readFile: (path: string) => string;
  /** The process's memory limit. If it's omitted, the defaults assume plenty of memory. */
  readonly memoryBytes?: number;
  /** Overrides for the derived tuning values. For tests only. */
  readonly tuning?: TuningValues;
}

/** An invalid configuration. Each of the `problems` names a setting and its source. */
export class ConfigError extends Error {
  override readonly name = "ConfigError";
  readonly problems: readonly string[];
  constructor(problems: readonly string[]) {
    super(`invalid configuration:\n${problems.map((line) => `  ${line}`).join("\n")}`);
    this.problems = problems;
  }
}

function readConfigFile(path: string, readFile: ConfigInput["readFile"]): SourceResult {
  try {
    return fromFile(path, readFile(path));
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    return { given: [], problems: [`file ${path}: cannot be read: ${why}`] };
  }
}

/** Formats a value for an error message, truncated to 80 characters. */
function show(value: unknown): string {
  const text = JSON.stringify(value) ?? String(value);
  return text.length <= 80 ? text : `${text.slice(0, 77)}…`;
}

function boundsOf(setting: Setting): string {
  const minimum: unknown = Reflect.get(setting.schema, "minimum");
  const maximum: unknown = Reflect.get(setting.schema, "maximum");
  if (minimum === undefined || maximum === undefined) return "";
  const unit = setting.unit === "" ? "" : ` ${setting.unit}`;
  return `a whole number from ${minimum} to ${maximum}${unit}`;
}

function checkOne({ setting, value, source }: Given): string | null {
  if (Value.Check(setting.schema, value)) return null;
  const bounds = boundsOf(setting);
  const [first] = Value.Errors(setting.schema, value);
  const where = first?.instancePath.replaceAll("/", ".") ?? "";
  const why = bounds === "" ? (first?.message ?? "is not valid") : `must be ${bounds}`;
  return `${setting.path}${where}: ${why}, not ${show(value)} (${source})`;
}

/** Returns the `memoryBytes` setting, or else the limit that the process detected. */
function memoryWithin(given: readonly Given[], foundBytes: number): number {
  const wanted = given.findLast(({ setting }) => setting.path === "memoryBytes");
  const wantedBytes = Number(wanted?.value ?? 0);
  return wantedBytes > 0 ? wantedBytes : foundBytes;
}

function memoryProblems(memoryBytes: number): readonly string[] {
  return memoryBytes >= memoryBytesMin
    ? []
    : [
        `memoryBytes: a node needs at least ${memoryBytesMin} bytes of memory, and this one may ` +
          `use ${memoryBytes}: raise the memory limit of its container`,
      ];
}

/** Merges the defaults and the given values by setting path. Later sources win. */
function merge(given: readonly Given[], memoryBytes: number): Map<string, Given> {
  const chosen = new Map(given.map((one) => [one.setting.path, one]));
  const merged = new Map<string, Given>();
  const isSecure = (chosen.get("tls.certificateFile")?.value ?? "") !== "";
  for (const setting of settings) {
    if (setting.default === undefined) continue;
    const value = defaultWithin(setting.path, setting.default, { memoryBytes, isSecure });
    const isReduced = value !== setting.default;
    const source = isReduced ? `default with ${memoryBytes} bytes of memory` : "default";
    merged.set(setting.path, { setting, value, source });
  }
  for (const [path, one] of chosen) merged.set(path, one);
  return merged;
}

/** Builds the nested object that the schema describes from the flat map of settings. */
function nest(schema: TSchema, prefix: string, merged: ReadonlyMap<string, Given>): unknown {
  if (!Type.IsObject(schema)) return merged.get(prefix)?.value;
  return Object.fromEntries(
    Object.entries(schema.properties).map(([name, property]) => [
      name,
      nest(property, prefix === "" ? name : `${prefix}.${name}`, merged),
    ]),
  );
}

/** Reports whether an address can be advertised: it has no wildcard host, and its port isn't 0. */
function isReachable(hostPort: string): boolean {
  return !/^(0\.0\.0\.0|\[::\]|\[0*(:0*)+\]):/.test(hostPort) && !hostPort.endsWith(":0");
}

/**
 * The advertised addresses default to the listen addresses. With port 0, an address stays empty
 * until the listener has its port.
 */
function withAdvertised(config: Settings): Settings {
  const { advertise, listen, tls } = config;
  const peer = isReachable(listen.peer) ? listen.peer : "";
  const scheme = tls.certificateFile === "" ? "http" : "https";
  const client = isReachable(listen.http) ? `${scheme}://${listen.http}` : "";
  return {
    ...config,
    advertise: {
      peerAddress: advertise.peerAddress === "" ? peer : advertise.peerAddress,
      etcdAddress: advertise.etcdAddress,
      clientAddress: advertise.clientAddress === "" ? client : advertise.clientAddress,
    },
  };
}

/**
 * Loads and validates the settings, fills in defaults, and derives the tuning values.
 *
 * @throws {ConfigError} with every setting that is unknown, missing, invalid or in conflict
 */
export function loadConfig({ argv, env, readFile, memoryBytes, tuning }: ConfigInput): Config {
  const flags = fromFlags(argv);
  const configFile = flags.configFile ?? env[configVariable] ?? null;
  const file: SourceResult =
    configFile === null ? { given: [], problems: [] } : readConfigFile(configFile, readFile);
  const environment = fromEnvironment(env);
  const sources = [file, environment, flags];
  const given = sources.flatMap((source) => source.given);
  const usableBytes = memoryWithin(given, memoryBytes ?? Number.POSITIVE_INFINITY);
  const merged = merge(given, usableBytes);
  const problems = [
    ...sources.flatMap((source) => source.problems),
    ...memoryProblems(usableBytes),
  ];
  for (const setting of settings) {
    const one = merged.get(setting.path);
    const wrong =
      one === undefined
        ? `${setting.path}: must be set, by --${setting.path} or ${setting.variable}`
        : checkOne(one);
    if (wrong !== null) problems.push(wrong);
  }
  if (problems.length > 0) throw new ConfigError(problems);
  const config = nest(configSchema, "", merged);
  // An assertion: each setting passed its own schema, so the whole must be valid too.
  if (!Value.Check(configSchema, config)) throw new Error("settings and schema do not agree");
  const conflicts = findConflicts(config).map(({ paths, message }) => {
    const from = paths.map((path) => `${path} from ${merged.get(path)?.source ?? "default"}`);
    return `${message} (${from.join(", ")})`;
  });
  if (conflicts.length > 0) throw new ConfigError(conflicts);
  return withTuning(withAdvertised(config), usableBytes, { ...flags.tuning, ...tuning });
}

/**
 * Returns every setting's value, for the startup log and `/v1/status`. Settings contain no secrets,
 * only the names of secret files, and the schema rejects credentials in an address.
 */
export function effectiveConfig(config: Config): { readonly [setting: string]: unknown } {
  return Object.fromEntries(settings.map(({ path }) => [path, valueAt(config, path)]));
}

/** Returns every tuning value by its path, for the startup log. */
export function effectiveTuning(config: Config): { readonly [path: string]: unknown } {
  return Object.fromEntries([...tuningRules.keys()].map((path) => [path, valueAt(config, path)]));
}
