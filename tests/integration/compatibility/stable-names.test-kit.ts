/** Lists the names that docs/compatibility.md calls stable, from the generated references. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

const references = join(import.meta.dirname, "../../../docs/reference");
const FIRST_COLUMN = /^\| `([^`]+)` \|/gm;

function read(file: string): string {
  return readFileSync(join(references, file), "utf8");
}

function find(file: string, pattern: RegExp): readonly string[] {
  return [...read(file).matchAll(pattern)].map(([, name = ""]) => name);
}

function routes(): readonly string[] {
  const paths: Record<string, object> = parse(read("openapi.yaml"), { maxAliasCount: -1 }).paths;
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
}

/** Lists the paths of all fields of a schema. */
function fieldsOf(schema: { properties?: object; items?: object }, path: string): string[] {
  if (schema.items !== undefined) return fieldsOf(schema.items, `${path}[]`);
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => [
    `${path}.${name}`,
    ...fieldsOf(field, `${path}.${name}`),
  ]);
}

function specFields(plural: string): readonly string[] {
  const { names, versions } = parse(read(`../../crds/${plural}.kvcluster.io.yaml`)).spec;
  return fieldsOf(versions[0].schema.openAPIV3Schema.properties.spec, `${names.kind}.spec`);
}

/** Returns one line for each name, such as `setting raft.electionTimeoutMs`. */
export function stableNames(): readonly string[] {
  const byKind = {
    route: routes(),
    error: find("errors.md", /^### .*`([A-Z_]+)`$/gm),
    setting: find("configuration.md", FIRST_COLUMN),
    metric: find("metrics.md", /^\| `(kvcluster_\w+)` \|/gm),
    alert: find("alerts.md", /^\| \[(KV\w+)\]/gm),
    field: ["kvclusters", "kvrestores", "kvusers"].flatMap(specFields),
    "chart-value": find("chart-operator.md", FIRST_COLUMN),
  };
  return Object.entries(byKind).flatMap(([kind, names]) => {
    assert.ok(names.length > 0, `the references list no ${kind}`);
    return [...new Set(names)].sort().map((name) => `${kind} ${name}`);
  });
}
