/**
 * Tests every bound of the CRD schema on a real API server: a value just outside is rejected at its
 * field, and one just inside is accepted. The cases are generated from the schema.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isJsonObject,
  type Json,
  type JsonObject,
  rootStructure,
} from "../../../operator/src/model/index.ts";
import { atApiServer } from "./api-server.test-kit.ts";
import {
  archiveSpecs,
  at,
  certManagerSpec,
  fullSpec,
  type Path,
  put,
  shardedSpec,
  shardSpec,
  shownPath,
  webRestoreSpec,
} from "./specs.test-kit.ts";

const server = atApiServer("bounds");

interface Field {
  readonly path: Path;
  readonly schema: JsonObject;
  /** A valid spec that has a value at `path`. */
  readonly base: Json;
}

function field(holder: JsonObject, key: string): JsonObject {
  const value = holder[key];
  return isJsonObject(value) ? value : {};
}

/** Yields each field of the CRD's schema, at any depth, that the sample object `base` sets. */
function* fieldsOf({ path, schema, base }: Field): Iterable<Field> {
  yield { path, schema, base };
  const value = at(base, path);
  if (Array.isArray(value)) {
    for (const i of value.keys()) {
      yield* fieldsOf({ path: [...path, i], schema: field(schema, "items"), base });
    }
  }
  if (!isJsonObject(value)) return;
  for (const name of Object.keys(value)) {
    const inner = field(field(schema, "properties"), name);
    const isKnown = Object.keys(inner).length > 0;
    const below = isKnown ? inner : field(schema, "additionalProperties");
    if (Object.keys(below).length > 0)
      yield* fieldsOf({ path: [...path, name], schema: below, base });
  }
}

const spec = field(field(rootStructure, "properties"), "spec");

function below(path: readonly string[], base: Json): Iterable<Field> {
  const schema = path.reduce((outer, name) => field(field(outer, "properties"), name), spec);
  return fieldsOf({ path, schema, base });
}

const all = [
  ...below([], fullSpec),
  ...below(["bootstrap", "restore", "http"], webRestoreSpec),
  ...below(["tls", "issuerRef"], certManagerSpec),
  ...below(["encryption"], webRestoreSpec),
  ...below(["sharding"], shardedSpec),
  ...below(["shardOf"], shardSpec),
  ...Object.values(archiveSpecs).flatMap((base) => [...below([], base)]),
];

interface Case extends Field {
  readonly what: string;
  readonly value: Json;
}

function numberIn(schema: JsonObject, keyword: string): number | null {
  const value = schema[keyword];
  return typeof value === "number" ? value : null;
}

function entries(count: number, value: Json): JsonObject {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`key-${i}`, value]));
}

type Maker = (schema: JsonObject, present: Json) => Json | null;

function textOf(length: number | null): Json | null {
  return length === null || length < 0 ? null : "a".repeat(length);
}

function beyond(bound: number | null, by: number): number | null {
  return bound === null ? null : bound + by;
}

/** Generators of a value just outside each kind of bound. They return null if it isn't set. */
const outside: Readonly<Record<string, Maker>> = {
  minimum: (schema) => beyond(numberIn(schema, "minimum"), -1),
  maximum: (schema) => beyond(numberIn(schema, "maximum"), 1),
  maxLength: (schema) => textOf(beyond(numberIn(schema, "maxLength"), 1)),
  minLength: (schema) => (numberIn(schema, "minLength") === 1 ? "" : null),
  enum: (schema) => (schema["enum"] === undefined ? null : "nonsense"),
  maxItems: (schema, present) => {
    const max = numberIn(schema, "maxItems");
    const [first] = Array.isArray(present) ? present : [];
    return max === null ? null : Array.from({ length: max + 1 }, () => first);
  },
  minItems: (schema) => (numberIn(schema, "minItems") === null ? null : []),
  maxProperties: (schema, present) => {
    const max = numberIn(schema, "maxProperties");
    const [first] = Object.values(isJsonObject(present) ? present : {});
    return max === null ? null : entries(max + 1, first ?? "");
  },
  minProperties: (schema) => (numberIn(schema, "minProperties") === null ? null : {}),
  type: (schema) => (schema["type"] === "string" ? 7 : schema["type"] === undefined ? null : "x"),
};

const rejections: readonly Case[] = all
  .filter(({ path }) => path.length > 0)
  .flatMap(({ path, schema, base }) =>
    Object.entries(outside).flatMap(([what, make]) => {
      const value = make(schema, at(base, path) ?? null);
      return value === null ? [] : [{ path, schema, base, what, value }];
    }),
  );

test("the spec that uses every field is valid and is stored unchanged", async () => {
  const response = await server().tryCreate(fullSpec);
  assert.equal(response.type, "accepted", JSON.stringify(response));
  assert.deepEqual(response.type === "accepted" && response.object["spec"], fullSpec);
});

test("the full test spec has a value for every field of the schema", () => {
  const reached = new Set(all.map(({ schema }) => schema));
  const unreached: string[] = [];
  const walk = (schema: JsonObject, path: string): void => {
    if (!reached.has(schema)) unreached.push(path);
    for (const name of Object.keys(field(schema, "properties"))) {
      walk(field(field(schema, "properties"), name), `${path}.${name}`);
    }
    for (const inner of ["items", "additionalProperties"]) {
      if (schema[inner] !== undefined) walk(field(schema, inner), `${path}.${inner}`);
    }
  };
  walk(spec, "spec");
  assert.deepEqual(unreached, []);
});

test("a value just outside a schema bound is rejected at its field", async (t) => {
  assert.ok(rejections.length > 200, `${rejections.length} cases`);
  const kinds = new Set(rejections.map(({ what }) => what));
  assert.deepEqual([...kinds].sort(), Object.keys(outside).sort(), "a kind of bound has no case");
  const wrong: string[] = [];
  for (const { path, base, what, value } of rejections) {
    const response = await server().tryCreate(put(base, path, value));
    const isNamed =
      response.type === "rejected" &&
      response.causes.some((cause) => cause.field.startsWith(shownPath(path)));
    if (!isNamed) wrong.push(`${shownPath(path)} ${what}: ${JSON.stringify(response)}`);
  }
  assert.deepEqual(wrong, []);
  t.diagnostic(`${rejections.length} illegal values rejected`);
});

test("a missing required field is reported with its path", async () => {
  const required = all.flatMap(({ path, schema, base }) => {
    const names = Array.isArray(schema["required"]) ? schema["required"] : [];
    return names.map((name) => ({ path, base, name: String(name) }));
  });
  assert.ok(required.length >= 10);
  for (const { path, base, name } of required) {
    const response = await server().tryCreate(put(base, [...path, name], undefined));
    const fields = response.type === "rejected" ? response.causes.map((cause) => cause.field) : [];
    assert.ok(fields.includes(shownPath([...path, name])), `${shownPath(path)}.${name}: ${fields}`);
  }
});

test("numbers exactly at their minimum or maximum are accepted", async () => {
  const numbers = all.filter(({ schema }) => schema["type"] === "integer");
  assert.equal(numbers.length, 37);
  for (const { path, schema, base } of numbers) {
    for (const bound of [schema["minimum"], schema["maximum"]]) {
      const name = base === shardSpec ? `store-s${bound}` : "store";
      const response = await server().tryCreate(put(base, path, bound), name);
      assert.equal(response.type, "accepted", `${shownPath(path)} ${bound}`);
    }
  }
});

test("a misspelt field is rejected by name", async () => {
  const response = await server().tryCreate({ replica: 3 });
  assert.match(
    response.type === "rejected" ? response.message : "",
    /unknown field "spec\.replica"/,
  );
});
