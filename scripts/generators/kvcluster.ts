/** Generates the field references of KVCluster, KVRestore and KVUser from their schemas. */
import {
  fillDefaults,
  isJsonObject,
  type Json,
  type JsonObject,
  NAME_LENGTH_MAX,
  resourceNames,
  restoreStructure,
  rootStructure,
  userStructure,
} from "../../operator/src/model/index.ts";
import type { Generator } from "../generator.ts";

interface Field {
  readonly path: string;
  readonly schema: JsonObject;
  readonly isRequired: boolean;
}

function fieldOf(holder: JsonObject, key: string): JsonObject {
  const value = holder[key];
  return isJsonObject(value) ? value : {};
}

function listOf(value: Json | undefined): readonly Json[] {
  return Array.isArray(value) ? value : [];
}

function code(value: Json): string {
  return `\`${typeof value === "string" ? value : show(value)}\``;
}

function show(value: Json): string {
  return JSON.stringify(value)
    .replaceAll(/[{,:]/g, "$& ")
    .replaceAll("}", " }")
    .replaceAll('"', "");
}

/** Yields a field and all its nested fields, in the schema's order. */
function* fieldsBelow(field: Field): Iterable<Field> {
  yield field;
  const items = fieldOf(field.schema, "items");
  const holder = "properties" in items ? items : field.schema;
  const prefix = "properties" in items ? `${field.path}[]` : field.path;
  yield* fieldsIn(holder, prefix);
}

function* fieldsIn(schema: JsonObject, prefix: string): Iterable<Field> {
  const required = new Set(listOf(schema["required"]));
  for (const name of Object.keys(fieldOf(schema, "properties"))) {
    const path = prefix === "" ? name : `${prefix}.${name}`;
    const property = fieldOf(fieldOf(schema, "properties"), name);
    yield* fieldsBelow({ path, schema: property, isRequired: required.has(name) });
  }
}

function typeOf(schema: JsonObject): string {
  if (schema["x-kubernetes-int-or-string"] === true) return "quantity";
  if (schema["x-kubernetes-preserve-unknown-fields"] === true) return "object of Kubernetes";
  if (schema["enum"] !== undefined) return listOf(schema["enum"]).map(code).join(" ");
  if (schema["type"] === "array") return `list of ${typeOf(fieldOf(schema, "items"))}`;
  const values = fieldOf(schema, "additionalProperties");
  if (Object.keys(values).length > 0) return `map to ${typeOf(values)}`;
  const names: Readonly<Record<string, string>> = { integer: "whole number", string: "text" };
  return names[String(schema["type"])] ?? String(schema["type"]);
}

const bounds: readonly (readonly [string, string, string])[] = [
  ["minimum", "maximum", ""],
  ["minItems", "maxItems", " items"],
  ["minProperties", "maxProperties", " entries"],
  ["minLength", "maxLength", " characters"],
];

function ownBounds(schema: JsonObject): string[] {
  return bounds
    .filter(([low, high]) => low in schema || high in schema)
    .map(([low, high, unit]) => {
      if (!(high in schema)) return `at least ${schema[low]}${unit}`;
      const isFromZero = unit !== "" && (schema[low] ?? 0) === 0;
      return isFromZero
        ? `at most ${schema[high]}${unit}`
        : `${schema[low]} – ${schema[high]}${unit}`;
    });
}

/** Returns the item schema of a list or map, unless the items get table rows of their own. */
function innerOf(schema: JsonObject): JsonObject {
  const inner = { ...fieldOf(schema, "items"), ...fieldOf(schema, "additionalProperties") };
  return "properties" in inner ? {} : inner;
}

function boundsOf(schema: JsonObject): string {
  return [...ownBounds(schema), ...ownBounds(innerOf(schema)).map((inner) => `each ${inner}`)].join(
    ", ",
  );
}

function defaultOf({ schema, isRequired }: Field): string {
  if (isRequired) return "required";
  const value = schema["default"];
  if (value === undefined) return "";
  const isSumOfFields = JSON.stringify(fillDefaults(schema, {})) === JSON.stringify(value);
  if ("properties" in schema && isSumOfFields) return "";
  return value === "" || ["[]", "{}"].includes(JSON.stringify(value)) ? "empty" : code(value);
}

function rulesOf(schema: JsonObject): string {
  return [
    ...listOf(schema["x-kubernetes-validations"]),
    ...listOf(fieldOf(schema, "items")["x-kubernetes-validations"]),
  ]
    .map((rule) => (isJsonObject(rule) ? String(rule["message"]) : ""))
    .concat(uniqueness(schema))
    .join("; ");
}

function uniqueness(schema: JsonObject): string[] {
  if (schema["x-kubernetes-list-type"] === "set") return ["no value twice"];
  const [key] = listOf(schema["x-kubernetes-list-map-keys"]);
  return key === undefined ? [] : [`no \`${String(key)}\` twice`];
}

function row(field: Field): string {
  const cells = [
    `\`${field.path}\``,
    typeOf(field.schema),
    defaultOf(field),
    boundsOf(field.schema),
    String(field.schema["description"] ?? ""),
    rulesOf(field.schema),
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

const HEADER =
  "| Field | Type | Default | Bounds | Meaning | Rules |\n| --- | --- | --- | --- | --- | --- |\n";

function sectionOf(field: Field): string {
  return field.path.split(".")[0] ?? "";
}

function specSections(structure: JsonObject): string {
  const fields = [...fieldsIn(fieldOf(fieldOf(structure, "properties"), "spec"), "")];
  const simple = fields.filter(
    (field) => !("properties" in field.schema || field.path.match(/[.[]/)),
  );
  const nested = [...new Set(fields.filter((field) => !simple.includes(field)).map(sectionOf))];
  const tables = nested.map((section) => {
    const rows = fields.filter((field) => sectionOf(field) === section).map(row);
    return `## \`spec.${section}\`\n\n${HEADER}${rows.join("\n")}\n`;
  });
  return [`## \`spec\`\n\n${HEADER}${simple.map(row).join("\n")}\n`, ...tables].join("\n");
}

function statusSection(structure: JsonObject): string {
  const status = fieldOf(fieldOf(structure, "properties"), "status");
  const rows = [...fieldsIn(status, "")].map(
    ({ path, schema }) =>
      `| \`${path}\` | ${typeOf(schema)} | ${String(schema["description"] ?? "")} |`,
  );
  return `## \`status\`

Written by the operator alone.

| Field | Type | Meaning |
| --- | --- | --- |
${rows.join("\n")}
`;
}

const ORIGIN = "<!-- Made by scripts/generators/kvcluster.ts from the schema. Do not edit. -->";

function page(): string {
  return `${ORIGIN}

# KVCluster

\`kvcluster.io/v1alpha1\`, kind \`${resourceNames.kind}\`, short name
\`${resourceNames.shortNames.join(" ")}\`, namespaced, with the subresources
\`status\` and \`scale\` (\`kubectl scale kvc NAME --replicas 5\`). The API server itself fills in
the defaults and rejects what is out of bounds or against a rule, with the rule's words; there is
no webhook. \`spec: {}\` is a cluster of three nodes. The operator refuses to work with a CRD that
is older than itself.

\`metadata.name\` has at most ${NAME_LENGTH_MAX} lower-case letters, digits and \`-\`, begins
with a letter, and does not end in \`-peers\`: pods and Services are named after it.

${specSections(rootStructure)}
${statusSection(rootStructure)}`;
}

function restorePage(): string {
  return `${ORIGIN}

# KVRestore

\`kvcluster.io/v1alpha1\`, namespaced. A request to
[recover a KVCluster that has lost its quorum](../operations/recovery.md). It runs once.

${specSections(restoreStructure)}
${statusSection(restoreStructure)}`;
}

function userPage(): string {
  return `${ORIGIN}

# KVUser

\`kvcluster.io/v1alpha1\`, namespaced. [An application's access to a store](../users.md#on-kubernetes).

${specSections(userStructure)}
${statusSection(userStructure)}`;
}

export const generator: Generator = {
  name: "kvcluster",
  generate: () => [
    { path: "docs/reference/kvcluster.md", content: page() },
    { path: "docs/reference/kvrestore.md", content: restorePage() },
    { path: "docs/reference/kvuser.md", content: userPage() },
  ],
};
