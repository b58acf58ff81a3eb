/**
 * The schema flattened into a table of settings: one row per value that can be set, with the names
 * it has in a file, in the environment and as a flag.
 */
import Type, { type TSchema } from "typebox";
import { configSchema } from "./schema.ts";
import { tuningRules } from "./tuning.ts";

/** One setting of a node. */
export interface Setting {
  /** The setting's name in a file and as a flag, such as `limits.keyBytesMax`. */
  readonly path: string;
  /** The setting's environment variable, such as `KVCLUSTER_LIMITS_KEY_BYTES_MAX`. */
  readonly variable: string;
  readonly schema: TSchema;
  readonly description: string;
  /** The setting's unit, or "" if it has none. */
  readonly unit: string;
  /** The default value, or undefined if the setting is required. */
  readonly default: unknown;
  readonly reloads: boolean;
  /** How the text of a variable or a flag is parsed. */
  readonly format: "integer" | "text" | "json";
}

/** What every environment variable of a node starts with. */
export const VARIABLE_PREFIX = "KVCLUSTER_";

/** `limits.keyBytesMax` becomes `KVCLUSTER_LIMITS_KEY_BYTES_MAX`. */
export function toVariable(path: string): string {
  return (
    VARIABLE_PREFIX +
    path
      .replaceAll(".", "_")
      .replace(/([a-z0-9])([A-Z])/g, "$1_$2")
      .toUpperCase()
  );
}

function formatOf(schema: TSchema): Setting["format"] {
  if (Type.IsInteger(schema)) return "integer";
  return Type.IsArray(schema) ? "json" : "text";
}

/** Reads a keyword of a schema. */
function annotation(schema: TSchema, word: string): unknown {
  return Reflect.get(schema, word);
}

function toSetting(path: string, schema: TSchema): Setting {
  return {
    path,
    variable: toVariable(path),
    schema,
    description: String(annotation(schema, "description")),
    unit: String(annotation(schema, "unit")),
    default: annotation(schema, "default"),
    reloads: annotation(schema, "reloads") === true,
    format: formatOf(schema),
  };
}

function flatten(schema: TSchema, prefix: string): Setting[] {
  if (!Type.IsObject(schema)) return [toSetting(prefix, schema)];
  return Object.entries(schema.properties).flatMap(([name, property]) =>
    flatten(property, prefix === "" ? name : `${prefix}.${name}`),
  );
}

/** Every setting, in the order of the schema. */
export const settings: readonly Setting[] = flatten(configSchema, "");

const byPath: ReadonlyMap<string, Setting> = new Map(settings.map((row) => [row.path, row]));
const byVariable: ReadonlyMap<string, Setting> = new Map(
  settings.map((row) => [row.variable, row]),
);

/** Returns the setting with this path, or undefined if there is none. */
export function settingAt(path: string): Setting | undefined {
  return byPath.get(path);
}

/** Returns the setting that an environment variable sets, or undefined if there is none. */
export function settingOfVariable(variable: string): Setting | undefined {
  return byVariable.get(variable);
}

/** Reads a nested value, such as `limits.keyBytesMax`. */
export function valueAt(config: object, path: string): unknown {
  return path.split(".").reduce<unknown>((inner, name) => Reflect.get(Object(inner), name), config);
}

/** Reports whether a path names a group of settings, such as `limits`. */
export function isSection(path: string): boolean {
  return settings.some((row) => row.path.startsWith(`${path}.`));
}

/** The pairs of adjacent characters in a name, ignoring case and punctuation. */
function bigrams(name: string): ReadonlySet<string> {
  const letters = `^${name.toLowerCase().replace(/[^a-z0-9]/g, "")}$`;
  return new Set(Array.from({ length: letters.length - 1 }, (_, i) => letters.slice(i, i + 2)));
}

/** The Sørensen–Dice coefficient: 0 if two names share nothing, 1 if they're the same. */
function similarity(a: ReadonlySet<string>, b: ReadonlySet<string>): number {
  return (2 * [...a].filter((pair) => b.has(pair)).length) / (a.size + b.size);
}

/**
 * Explains why a name isn't a setting, and suggests the nearest one.
 *
 * @param spell Converts a path to the form that the source uses, such as a variable's name.
 */
export function explainUnknown(name: string, spell: (path: string) => string): string {
  for (const [path, { nearest }] of tuningRules) {
    if (spell(path) !== name) continue;
    return `not a setting, the node chooses this value (the nearest setting is ${spell(nearest)})`;
  }
  const given = bigrams(name.replace(VARIABLE_PREFIX, "").slice(0, 100));
  const [nearest] = settings
    .map(({ path }) => ({ path, score: similarity(given, bigrams(path)) }))
    .sort((a, b) => b.score - a.score);
  const suggestion = spell(nearest?.path ?? "");
  return (nearest?.score ?? 0) >= 0.5
    ? `unknown setting (did you mean ${suggestion}?)`
    : `unknown setting (the nearest setting is ${suggestion})`;
}
