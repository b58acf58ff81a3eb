/**
 * Generates the table with which `kv` and the console decode Kubernetes' objects. Field numbers and
 * types come from Kubernetes' `generated.proto` files, and JSON names and options from its Go
 * structs. It needs Go, to download the modules.
 *
 *   node scripts/kubernetes-schema.ts v0.37.2
 */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const MODULES = ["api", "apimachinery", "apiextensions-apiserver", "kube-aggregator"];
const OUTPUT = join(import.meta.dirname, "../protocol/src/kubernetes/schema-table.ts");
const SCALARS = new Set(["string", "bytes", "bool", "int32", "int64", "double"]);
const LINE_LENGTH_MAX = 100;

/** Messages with a JSON form of their own, which object-decoder.ts implements. */
const CUSTOM = new Set([
  ...["Time", "MicroTime", "Duration", "Quantity", "IntOrString", "RawExtension", "FieldsV1"],
  ...["JSON", "JSONSchemaPropsOrArray", "JSONSchemaPropsOrBool", "JSONSchemaPropsOrStringArray"],
]);

interface GoPackage {
  /** The name in `generated.proto`, such as `k8s.io.api.apps.v1`. */
  readonly name: string;
  /** The API version of its kinds, such as `apps/v1`, or its directory if it has none. */
  readonly label: string;
  readonly go: string;
  readonly messages: ReadonlyMap<string, string>;
}

function download(module: string): string {
  const options = { cwd: tmpdir(), encoding: "utf8" } as const;
  const { Dir } = JSON.parse(execFileSync("go", ["mod", "download", "-json", module], options));
  return String(Dir);
}

function readPackage(directory: string): GoPackage {
  const read = (file: string): string =>
    readFileSync(join(directory, file), "utf8").replaceAll(/^\s*\/\/.*\n/gm, "");
  const proto = read("generated.proto");
  const name = /^package (.+);/m.exec(proto)?.[1] ?? "";
  const isSource = (file: string): boolean => !/_test\.go$|generated/.test(file);
  const go = globSync("*.go", { cwd: directory }).filter(isSource).sort().map(read).join("\n");
  const hasGroup = existsSync(join(directory, "register.go"));
  const group = hasGroup ? /GroupName\s+= "(.*)"/.exec(go)?.[1] : undefined;
  const version = name.slice(name.lastIndexOf(".") + 1);
  const found = [...proto.matchAll(/^message (\w+) \{\n([^}]*)\}/gm)];
  const messages = new Map(found.map(([, message = "", body = ""]) => [message, body]));
  return { name, label: group ? `${group}/${version}` : version, go, messages };
}

function structOf({ go }: GoPackage, message: string): string | null {
  return new RegExp(`^type ${message} struct ?\\{(\\}|[^]*?^\\})`, "m").exec(go)?.[1] ?? null;
}

/** Returns the Go type and the JSON tag of the struct's field with this number. */
function goFieldOf(struct: string, number: string): { type: string; tag: string[] } {
  const line = struct.split("\n").find((one) => one.match(/protobuf:"\w+,(\d+)/)?.[1] === number);
  if (line === undefined) throw new Error(`no field has the number ${number} in ${struct}`);
  const words = line.slice(0, line.indexOf("`")).trim().split(/\s+/);
  const tag = (/json:"([^"]*)"/.exec(line)?.[1] ?? "").split(",");
  // Only an embedded struct without a JSON name is inlined.
  if (tag[0] === "" && words.length > 1) tag[0] = words[0] ?? "";
  return { type: words.at(-1) ?? "", tag };
}

class Table {
  readonly #packages: ReadonlyMap<string, GoPackage>;
  /** The fields of each message that a kind uses, by package and name. */
  readonly #rows = new Map<GoPackage, Map<string, readonly string[]>>();

  constructor(packages: readonly GoPackage[]) {
    this.#packages = new Map(packages.map((one) => [one.name, one]));
  }

  /** Adds a type and all that it uses. Returns its name as seen from the package `from`. */
  add(from: GoPackage, type: string): string {
    if (SCALARS.has(type)) return type;
    const dot = type.lastIndexOf(".");
    const [home, name] = [this.#packages.get(type.slice(1, dot)) ?? from, type.slice(dot + 1)];
    const body = home.messages.get(name);
    if (body === undefined) throw new Error(`${from.name} uses the unknown type ${type}`);
    if (!CUSTOM.has(name) && home.go.includes(` ${name}) MarshalJSON(`)) {
      throw new Error(`${type} has its own JSON form: add it to CUSTOM and to the decoder`);
    }
    if (CUSTOM.has(name) && !name.startsWith("JSONSchema")) return name;
    if (home.go.includes(`type ${name} []string`)) return "strings";
    const rows = this.#rows.get(home) ?? new Map<string, readonly string[]>();
    this.#rows.set(home, rows);
    // The empty row ends the recursion of a message that contains itself.
    if (!rows.has(name)) rows.set(name, []).set(name, this.#fieldsOf(home, name));
    return home === from ? name : `${home.label}.${name}`;
  }

  #fieldsOf(home: GoPackage, message: string): string[] {
    // A type may be defined as that of another version: `type MatchCondition v1.MatchCondition`.
    const version = new RegExp(`^type ${message} \\w*(v\\d\\w*)\\.`, "m").exec(home.go)?.[1];
    const origin = version && this.#packages.get(home.name.replace(/\w+$/, version));
    const struct = structOf(origin || home, message);
    if (struct === null) throw new Error(`${home.name}.${message} isn't a struct`);
    const lines = (home.messages.get(message) ?? "").split("\n").filter((line) => line.trim());
    return lines.map((line) => {
      const match = /^\s*(optional |repeated |map<string, )([\w.]+)>? \w+ = (\d+);$/.exec(line);
      if (match === null) throw new Error(`${message} has an unsupported field: ${line}`);
      const [, label, type = "", number = ""] = match;
      const { type: goType, tag } = goFieldOf(struct, number);
      const single = goType.startsWith("*") ? "*" : "";
      const shape = label === "optional " ? single : label === "repeated " ? "[]" : "{}";
      const omit = tag.includes("omitzero") ? "??" : tag.includes("omitempty") ? "?" : "";
      return `${number}:${tag[0]}:${shape}${this.add(home, type)}${omit}`;
    });
  }

  toString(): string {
    const lines = [...this.#rows].flatMap(([{ label }, rows]) => [
      `@${label}`,
      ...[...rows.keys()].sort().flatMap((name) => wrap([name, ...(rows.get(name) ?? [])])),
    ]);
    return lines.join("\n");
  }
}

function wrap([first = "", ...words]: readonly string[]): string[] {
  const lines = [first];
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`;
    if (longer.length > LINE_LENGTH_MAX) lines.push(` ${word}`);
    else lines[lines.length - 1] = longer;
  }
  return lines;
}

function main(version: string): void {
  const packages = MODULES.flatMap((module) => {
    const root = download(`k8s.io/${module}@${version}`);
    const files = globSync("**/generated.proto", { cwd: root }).sort();
    const real = files.filter((file) => !/test|example/.test(file));
    return real.map((file) => readPackage(join(root, dirname(file))));
  });
  const table = new Table(packages);
  for (const one of packages) {
    for (const message of one.messages.keys()) {
      const struct = structOf(one, message) ?? "";
      if (/metav1\.TypeMeta/.test(struct) && /metav1\.ObjectMeta/.test(struct)) {
        table.add(one, message);
      }
    }
  }
  const text = `/**
 * Generated by \`node scripts/kubernetes-schema.ts ${version}\` from Kubernetes' sources (Apache-2.0,
 * copyright The Kubernetes Authors). Don't edit. schema-decoder.ts describes the notation.
 */
export const KUBERNETES_VERSION = "1.${version.split(".")[1]}";

export const SCHEMA_TABLE: string = \`
${table}
\`;
`;
  writeFileSync(OUTPUT, text);
}

const [version] = process.argv.slice(2);
if (version === undefined) throw new Error("give the version of k8s.io/api, such as v0.37.2");
main(version);
