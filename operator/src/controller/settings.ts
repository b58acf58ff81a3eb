/**
 * The operator's own settings. A flag overrides an environment variable, which overrides the
 * default. Flags, variables, validation and the reference are all generated from one schema.
 */
import { parseArgs } from "node:util";
import Type, { type StaticDecode, type TSchema } from "typebox";
import Value from "typebox/value";

const DNS_LABEL = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?";
const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;

interface TextOptions {
  readonly description: string;
  /** Describes a valid value in error messages. */
  readonly expected: string;
  readonly default?: string;
}

function text(pattern: string, options: TextOptions) {
  return Type.String({ pattern: `^(${pattern})$`, ...options });
}

function integer(description: string, range: { min: number; max: number; default: number }) {
  const { min: minimum, max: maximum } = range;
  const expected = `an integer from ${minimum} to ${maximum}`;
  return Type.Integer({ description, expected, minimum, maximum, default: range.default });
}

/** A comma-separated list, decoded to its distinct items. */
function list<T>(item: string, options: TextOptions, decode: (items: readonly string[]) => T) {
  return Type.Decode(text(`[\\s,]*(${item}\\s*(,[\\s,]*|$))*`, options), (value) =>
    decode([...new Set(value.split(",").map((part) => part.trim()))].filter(Boolean)),
  );
}

const schema = Type.Object({
  watchNamespaces: list(
    DNS_LABEL,
    {
      description: "Comma-separated namespaces to watch. Empty means all namespaces.",
      expected: "comma-separated namespace names",
      default: "",
    },
    (names) => names,
  ),
  operatorClass: text("\\S{0,253}", {
    description:
      "The operator manages only KVClusters of this class. A cluster's class is its " +
      "`spec.operatorClass`, or else that of the first operator that saw it. Empty means " +
      "`POD_NAMESPACE/LEASE_NAME`.",
    expected: "at most 253 characters without spaces",
    default: "",
  }),
  nodeImage: text("\\S{1,500}", {
    description:
      "Node image for a KVCluster that is created without `spec.image`. The cluster keeps that " +
      "image, so upgrading the operator doesn't restart its nodes.",
    expected: "an image name",
  }),
  podName: text("[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?", {
    description: "Name of the operator's pod. It identifies the operator in the Lease and Events.",
    expected: "a pod name",
  }),
  podNamespace: text(DNS_LABEL, {
    description: "Namespace of the operator's pod and of its Lease.",
    expected: "a namespace name",
  }),
  operatorLabels: list(
    "[^\\s,=]+=[^\\s,=]*",
    {
      description: "Labels of the operator's pods. The nodes' NetworkPolicies allow these pods.",
      expected: "comma-separated labels, such as app=operator",
      default: "app.kubernetes.io/name=kvcluster-operator",
    },
    (pairs): Readonly<Record<string, string>> =>
      Object.fromEntries(pairs.map((pair) => pair.split("="))),
  ),
  runbookBaseUrl: text("(https?://\\S{1,500})?", {
    description:
      "URL at which the files of `docs/operations/runbooks` are published, for links in alerts. " +
      "If it's empty, alerts name the file.",
    expected: "an http or https URL",
    default: "",
  }),
  leaderElection: Type.Boolean({
    description: "Whether to reconcile only while holding the Lease. Disable it for development.",
    expected: "true or false",
    default: true,
  }),
  leaseName: text(DNS_LABEL, {
    description: "Name of the leader election Lease.",
    expected: "a DNS label",
    default: "kvcluster-operator",
  }),
  httpPort: integer("Port of `/livez`, `/readyz`, `/startupz` and `/metrics`. 0 picks one.", {
    min: 0,
    max: 65_535,
    default: 8080,
  }),
  workers: integer("Number of KVClusters that are reconciled concurrently.", {
    min: 1,
    max: 64,
    default: 4,
  }),
  resyncSeconds: integer("How often the operator checks the nodes of each KVCluster.", {
    min: 1,
    max: 3_600,
    default: 10,
  }),
  stopSeconds: integer(
    "Time limit for running reconciles to finish after SIGTERM. At most 9, because the Lease " +
      "is only guaranteed for 10 s after its last renewal.",
    { min: 0, max: 9, default: 8 },
  ),
  logLevel: Type.Enum(LOG_LEVELS, {
    description: `Minimum log level: ${LOG_LEVELS.join(", ")}.`,
    expected: `one of ${LOG_LEVELS.join(", ")}`,
    default: "info",
  }),
});

/** The validated settings. docs/reference/operator.md describes each. */
export type OperatorSettings = Readonly<StaticDecode<typeof schema>>;

/** A setting is missing, unknown or invalid. The operator exits with code 2. */
export class SettingsError extends Error {
  override readonly name = "SettingsError";
}

interface Setting {
  /** The setting's name, such as `httpPort`. */
  readonly name: string;
  /** The environment variable, such as `HTTP_PORT`. */
  readonly env: string;
  /** The command-line flag, such as `http-port`. */
  readonly flag: string;
  /** The default value, or null if the setting is required. */
  readonly default: string | null;
  readonly description: string;
  readonly schema: TSchema;
}

/** Every setting, in the order of the reference. */
export const settingsTable: readonly Setting[] = Object.entries(schema.properties).map(
  ([name, property]) => ({
    name,
    env: name.replace(/[A-Z]/g, "_$&").toUpperCase(),
    flag: name.replace(/[A-Z]/g, "-$&").toLowerCase(),
    default: "default" in property ? String(property.default) : null,
    description: String(Reflect.get(property, "description")),
    schema: property,
  }),
);

interface SettingsSources {
  /** The arguments after the script's name. */
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

/**
 * Parses the settings.
 * @throws {SettingsError} that names every invalid flag or variable
 */
export function readSettings({ argv, env }: SettingsSources): OperatorSettings {
  const flags = parseFlags(argv);
  const values: Record<string, unknown> = {};
  const errors: string[] = [];
  for (const setting of settingsTable) {
    const given = flags[setting.flag] ?? env[setting.env] ?? setting.default;
    // Parse more strictly than Value.Convert, which would read "1.5" as 1.
    const isLiteral = !Type.IsString(setting.schema) && /^(\d{1,9}|true|false)$/.test(given ?? "");
    const literal = given === "true" || given === "false" ? given === "true" : Number(given);
    values[setting.name] = isLiteral ? literal : given;
    if (Value.Check(setting.schema, values[setting.name])) continue;
    const found = given === null ? "is not set" : `is ${JSON.stringify(given)}`;
    const expected = String(Reflect.get(setting.schema, "expected"));
    errors.push(`${setting.env} (--${setting.flag}) ${found}, expected ${expected}`);
  }
  if (errors.length > 0) throw new SettingsError(`invalid settings:\n  ${errors.join("\n  ")}`);
  return Value.Decode(schema, values);
}

function parseFlags(argv: readonly string[]): Readonly<Record<string, string | undefined>> {
  const names = settingsTable.map(({ flag }) => flag);
  const options = Object.fromEntries(names.map((name) => [name, { type: "string" as const }]));
  try {
    return parseArgs({ args: [...argv], options, strict: true }).values;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new SettingsError(`${reason}\nflags: ${names.map((name) => `--${name}`).join(" ")}`);
  }
}
