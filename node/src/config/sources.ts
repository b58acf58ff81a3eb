/**
 * Reads settings from a file, the environment and flags. Each value keeps its source, so that
 * errors can name it. Values are validated in load.ts.
 */
import { parseArgs } from "node:util";
import { parseDocument } from "yaml";
import {
  explainUnknown,
  isSection,
  type Setting,
  settingAt,
  settingOfVariable,
  settings,
  toVariable,
  VARIABLE_PREFIX,
} from "./settings.ts";
import { TUNING_FLAG, type TuningValues, tuningRules } from "./tuning.ts";

/** An unvalidated value and its source. */
export interface Given {
  readonly setting: Setting;
  readonly value: unknown;
  /** Where the value came from, for error messages: `flag --limits.keyBytesMax`. */
  readonly source: string;
}

/** The values and errors of one source. */
export interface SourceResult {
  readonly given: readonly Given[];
  readonly problems: readonly string[];
}

const CONFIG_FILE_BYTES_MAX = 1_048_576;

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function flattenFile(
  value: Readonly<Record<string, unknown>>,
  prefix: string,
  result: { readonly given: Given[]; readonly problems: string[]; readonly source: string },
): void {
  for (const [name, inner] of Object.entries(value)) {
    const path = prefix === "" ? name : `${prefix}.${name}`;
    const setting = settingAt(path);
    if (setting !== undefined) {
      result.given.push({ setting, value: inner, source: result.source });
    } else if (isObject(inner) && (isSection(path) || isUnknownSection(path, inner))) {
      flattenFile(inner, path, result);
    } else if (isSection(path)) {
      result.problems.push(`${path}: is a section, so it must be a mapping (${result.source})`);
    } else {
      result.problems.push(`${path}: ${explainUnknown(path, (near) => near)} (${result.source})`);
    }
  }
}

/** Whether an unknown name in the config file looks like a section that contains settings. */
function isUnknownSection(path: string, value: object): boolean {
  return path.split(".").length < 3 && Object.keys(value).length > 0;
}

/** Reads the settings in a YAML or JSON file. */
export function fromFile(path: string, content: string): SourceResult {
  const source = `file ${path}`;
  if (content.length > CONFIG_FILE_BYTES_MAX) {
    return { given: [], problems: [`${source}: longer than ${CONFIG_FILE_BYTES_MAX} bytes`] };
  }
  // YAML 1.2 is a superset of JSON. Aliases are rejected: they can expand exponentially.
  const document = parseDocument(content, { uniqueKeys: true, version: "1.2" });
  const wrong = [...document.errors, ...document.warnings];
  if (wrong.length > 0) {
    return { given: [], problems: wrong.map((error) => `${source}: ${error.message}`) };
  }
  let value: unknown;
  try {
    value = document.toJS({ maxAliasCount: 0 });
  } catch (cause) {
    return { given: [], problems: [`${source}: ${String(cause)}`] };
  }
  if (value === null) return { given: [], problems: [] };
  if (!isObject(value)) {
    return { given: [], problems: [`${source}: must be a mapping of settings, such as "name: a"`] };
  }
  const result = { given: [], problems: [], source };
  flattenFile(value, "", result);
  return result;
}

/** Converts text to the setting's type. Invalid text stays a string, which the schema rejects. */
function parseText(setting: Setting, value: string): unknown {
  switch (setting.format) {
    case "text":
      return value;
    case "integer":
      return /^-?\d{1,16}$/.test(value) ? Number(value) : value;
    case "json":
      return parseJson(value);
  }
}

/** Parses JSON. Invalid text is returned unchanged, so that validation reports it later. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/**
 * Matches the variables that Kubernetes gives every pod for each Service in its namespace. For a
 * Service named `kvcluster`, they have the same prefix as our settings.
 */
const SERVICE_LINK =
  /_SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$|^KVCLUSTER(_[A-Z0-9_]+)?_PORT(_\d+_\w+)?$/;

/** Reads the settings in the `KVCLUSTER_…` environment variables. */
export function fromEnvironment(env: Readonly<Record<string, string | undefined>>): SourceResult {
  const given: Given[] = [];
  const problems: string[] = [];
  // The operator can't use the setting's own variable, which a node of 0.1.0 would reject.
  const defaults = { [toVariable("replica.zone")]: env["KV_POD_ZONE"] || undefined };
  for (const [variable, value] of Object.entries({ ...defaults, ...env })) {
    if (!variable.startsWith(VARIABLE_PREFIX) || value === undefined) continue;
    if (variable === configVariable || SERVICE_LINK.test(variable)) continue;
    const setting = settingOfVariable(variable);
    if (setting === undefined) {
      problems.push(`${variable}: ${explainUnknown(variable, toVariable)} (environment)`);
    } else {
      const source = `environment ${variable}`;
      given.push({ setting, value: parseText(setting, value), source });
    }
  }
  return { given, problems };
}

/** The environment variable that names the configuration file, like the flag `--config`. */
export const configVariable: string = `${VARIABLE_PREFIX}CONFIG`;

/** The parsed command line. */
interface Flags extends SourceResult {
  /** The value of `--config`, or null. */
  readonly configFile: string | null;
  readonly tuning: TuningValues;
}

const flagNames = new Set(["config", TUNING_FLAG, ...settings.map((row) => row.path)]);

/** Reads settings from flags: `--limits.keyBytesMax 1024` or `--limits.keyBytesMax=1024`. */
export function fromFlags(argv: readonly string[]): Flags {
  const problems: string[] = [];
  const values = new Map<string, string>();
  const options = Object.fromEntries(
    [...flagNames].map((name) => [name, { type: "string", multiple: true } as const]),
  );
  const { tokens } = parseArgs({ args: [...argv], options, strict: false, tokens: true });
  // The word after an unknown flag is probably its value, and needs no error of its own.
  let unknownValueAt = -1;
  for (const token of tokens) {
    if (token.kind !== "option") {
      if (token.index === unknownValueAt) continue;
      const shown = token.kind === "positional" ? token.value : "--";
      problems.push(`${shown}: not a flag; settings are --name value (command line)`);
    } else if (!flagNames.has(token.name)) {
      const explanation = explainUnknown(token.rawName, (path) => `--${path}`);
      problems.push(`${token.rawName}: ${explanation} (command line)`);
      if (token.value === undefined) unknownValueAt = token.index + 1;
    } else if (token.value === undefined) {
      problems.push(`${token.name}: needs a value (flag ${token.rawName})`);
    } else if (values.has(token.name)) {
      problems.push(`${token.name}: given twice (flag ${token.rawName})`);
    } else {
      values.set(token.name, token.value);
    }
  }
  const given = [...values].flatMap(([name, text]) => {
    const setting = settingAt(name);
    if (setting === undefined) return [];
    return [{ setting, value: parseText(setting, text), source: `flag --${name}` }];
  });
  const tuning = parseJson(values.get(TUNING_FLAG) ?? "{}");
  const configFile = values.get("config") ?? null;
  if (isTuningValues(tuning)) return { given, problems, configFile, tuning };
  problems.push(`--${TUNING_FLAG}: must map tuning values to whole numbers (command line)`);
  return { given, problems, configFile, tuning: {} };
}

function isTuningValues(value: unknown): value is TuningValues {
  return (
    isObject(value) &&
    Object.entries(value).every(
      ([path, one]) => tuningRules.has(path) && Number.isSafeInteger(one) && Number(one) >= 0,
    )
  );
}
