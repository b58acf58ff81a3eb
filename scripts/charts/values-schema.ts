/**
 * Generates the values schema of charts/kvcluster. Its `spec` is the CRD's, so Helm already rejects
 * a misspelled or invalid field. It converts the CRD's OpenAPI schema to JSON Schema draft 7, which
 * Helm reads.
 */
import { parseDefinition } from "./definition-template.ts";

interface Schema {
  readonly type?: unknown;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly additionalProperties?: Schema | boolean;
  readonly required?: readonly string[];
  readonly default?: unknown;
  readonly [keyword: string]: unknown;
}

/** Keywords that OpenAPI and JSON Schema share. The API server checks the others, such as CEL. */
const shared = [
  ...["description", "type", "format", "enum", "pattern", "default"],
  ...["minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "minProperties"],
  ...["maxProperties", "uniqueItems"],
];

/** Returns a schema's required fields, except those that the API server fills with defaults. */
function requiredOf({ required = [], properties = {} }: Schema): readonly string[] {
  return required.filter((name) => properties[name]?.default === undefined);
}

function objectKeywords(schema: Schema): Record<string, unknown> {
  const { properties, additionalProperties } = schema;
  if (additionalProperties !== undefined && typeof additionalProperties === "object") {
    return { additionalProperties: toJsonSchema(additionalProperties) };
  }
  if (schema["x-kubernetes-preserve-unknown-fields"] === true || additionalProperties === true) {
    return {};
  }
  if (properties === undefined) return {};
  const required = requiredOf(schema);
  return {
    additionalProperties: false,
    properties: Object.fromEntries(
      Object.entries(properties).map(([name, property]) => [name, toJsonSchema(property)]),
    ),
    ...(required.length === 0 ? {} : { required }),
  };
}

export function toJsonSchema(schema: Schema): Schema {
  const kept = Object.fromEntries(shared.flatMap((k) => (k in schema ? [[k, schema[k]]] : [])));
  if (schema["x-kubernetes-int-or-string"] === true) {
    return { ...kept, type: ["integer", "string"] };
  }
  return {
    ...kept,
    ...(schema.items === undefined ? {} : { items: toJsonSchema(schema.items) }),
    ...objectKeywords(schema),
  };
}

/** Returns the schema of `spec` in the CRD's newest version. */
function specOf(definition: string): Schema {
  const { spec } = parseDefinition(definition);
  const versions: readonly { schema: { openAPIV3Schema: Schema } }[] =
    typeof spec === "object" && spec !== null && "versions" in spec && Array.isArray(spec.versions)
      ? spec.versions
      : [];
  const found = versions.at(-1)?.schema.openAPIV3Schema.properties?.["spec"];
  if (found === undefined) throw new Error("the CustomResourceDefinition has no schema of spec");
  return found;
}

const strings: Schema = { type: "object", additionalProperties: { type: "string" } };

/**
 * Builds the values schema.
 * @param definition the CRD as YAML
 * @returns JSON
 */
export function valuesSchema(definition: string): string {
  const { default: _, ...spec } = toJsonSchema(specOf(definition));
  const schema = {
    $schema: "http://json-schema.org/draft-07/schema#",
    $comment: "Made by scripts/generators/charts.ts from the resource's schema. Do not edit.",
    title: "Values of kvcluster",
    type: "object",
    additionalProperties: false,
    properties: {
      global: {
        type: "object",
        description:
          "Values of a parent chart. This chart uses `imageRegistry` and `imagePullSecrets`.",
      },
      enabled: {
        type: "boolean",
        description:
          "For the `condition` of a parent chart's dependency. This chart doesn't read it.",
      },
      name: {
        type: "string",
        description: "Empty: the release's name, or `RELEASE-ALIAS` in a dependency.",
      },
      labels: { ...strings, description: "More labels on the KVCluster." },
      annotations: { ...strings, description: "Annotations on the KVCluster." },
      spec,
    },
  };
  return `${JSON.stringify(schema, null, 2)}\n`;
}
