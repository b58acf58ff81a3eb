/**
 * Rewrites TypeBox schemas into the forms that client generators understand. A rewritten schema
 * accepts the same documents. tests/integration/languages runs the generators.
 */
import assert from "node:assert/strict";

export interface Schema {
  readonly title?: string;
  readonly description?: string;
  readonly type?: string;
  readonly format?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly patternErrorMessage?: string;
  readonly $ref?: string;
  /** The definitions of a recursive schema. */
  readonly $defs?: Readonly<Record<string, Schema>>;
  readonly $id?: string;
}

/** The document's named schemas. */
export type Components = Record<string, object>;

/** Without a format, generators may choose 32 bits, which can't hold a revision or a time. */
const FORMATS: Readonly<Record<string, string>> = { integer: "int64", number: "double" };
/** Names of enum values. oapi-codegen would call "!=" `Empty`, and declare `Client` twice. */
const CONSTANTS: Readonly<Record<string, string>> = {
  "=": "Equal",
  "!=": "NotEqual",
  "<": "LessThan",
  ">": "GreaterThan",
  client: "ClientValue",
};

export const capitalize = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);
const pathOf = (title: string): string => `#/components/schemas/${title}`;

export function mapValues<A, B>(
  record: Readonly<Record<string, A>>,
  map: (value: A) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));
}

/** Returns the strings that a schema allows, or null if it allows anything else. */
function stringsOf(schema: Schema = {}): readonly string[] | null {
  const values = schema.enum ?? (schema.anyOf ?? [schema]).map((one) => one.const);
  return values.every((value) => typeof value === "string") ? values : null;
}

function enumOf(values: readonly string[]): object {
  const names = values.map((value) => CONSTANTS[value] ?? capitalize(value));
  const isRenamed = values.some((value) => value in CONSTANTS);
  return {
    type: "string",
    enum: values,
    ...(isRenamed && { "x-enum-varnames": names }),
  };
}

/** If a field tells a union's variants apart, each of its values gets a named variant. */
function convertUnion({ title, anyOf = [] }: Schema, components: Components): object {
  const tag = Object.keys(anyOf[0]?.properties ?? {}).find((name) =>
    anyOf.every((variant) => stringsOf(variant.properties?.[name]) !== null),
  );
  // ogen rejects `anyOf` of objects. `oneOf` means the same, because no variants of ours overlap.
  if (tag === undefined) return { oneOf: anyOf.map((one) => convert(one, components)) };
  assert.ok(title, `the union with the tag "${tag}" needs a title`);
  const mapping: Record<string, string> = {};
  for (const variant of anyOf) {
    const field = variant.properties?.[tag];
    for (const value of stringsOf(field) ?? []) {
      const name = title + capitalize(value);
      const properties = { ...variant.properties, [tag]: { ...field, enum: [value] } };
      convert({ ...variant, title: name, properties }, components);
      mapping[value] = pathOf(name);
    }
  }
  const oneOf = Object.values(mapping).map(($ref) => ({ $ref }));
  return { oneOf, discriminator: { propertyName: tag, mapping } };
}

function convertInline(schema: Schema, components: Components): object {
  const { title, $id, anyOf, patternProperties = {}, patternErrorMessage, ...kept } = schema;
  const strings = stringsOf(schema);
  if (strings !== null) return { ...enumOf(strings), description: schema.description };
  if (anyOf !== undefined) return { ...kept, ...convertUnion(schema, components) };
  const part = (one: Schema): object => convert(one, components);
  // TypeBox describes a record with one pattern that matches every name.
  const others = patternProperties["^.*$"] ?? schema.additionalProperties;
  return {
    ...kept,
    format: schema.format ?? FORMATS[schema.type ?? ""],
    items: schema.items && part(schema.items),
    properties: schema.properties && mapValues(schema.properties, part),
    additionalProperties: typeof others === "object" ? part(others) : others,
  };
}

/** Rewrites a schema. Each part that has a title is added to `components`, and referred to. */
export function convert(schema: Schema, components: Components): object {
  const { title, $ref, $defs = {} } = schema;
  for (const [name, part] of Object.entries($defs)) convert({ ...part, title: name }, components);
  if ($ref !== undefined) return { $ref: pathOf($ref) };
  if (title === undefined) return convertInline(schema, components);
  components[title] ??= convertInline(schema, components);
  return { $ref: pathOf(title) };
}
