import assert from "node:assert/strict";
import { test } from "node:test";
import { fillDefaults } from "./defaults.ts";
import type { JsonObject } from "./json.ts";
import { rootStructure } from "./schema.ts";

const schema: JsonObject = {
  type: "object",
  properties: {
    plain: { type: "string" },
    size: { type: "string", default: "1Gi" },
    nested: {
      type: "object",
      default: { on: true },
      properties: { on: { type: "boolean", default: true }, n: { type: "integer", default: 1 } },
    },
    items: {
      type: "array",
      items: { type: "object", properties: { verb: { type: "string", default: "read" } } },
    },
    map: {
      type: "object",
      additionalProperties: { type: "object", properties: { a: { type: "integer", default: 0 } } },
    },
  },
};

test("absent fields get their defaults, including the defaults nested in those", () => {
  assert.deepEqual(fillDefaults(schema, {}), { size: "1Gi", nested: { on: true, n: 1 } });
});

test("explicit values are kept, including false, empty and zero", () => {
  const given = { plain: "", size: "", nested: { on: false, n: 0 }, items: [], map: {} };
  assert.deepEqual(fillDefaults(schema, given), given);
});

test("defaults are filled in inside lists and maps", () => {
  const filled = fillDefaults(schema, { items: [{}, { verb: "write" }], map: { x: {} } });
  assert.deepEqual(filled, {
    items: [{ verb: "read" }, { verb: "write" }],
    map: { x: { a: 0 } },
    size: "1Gi",
    nested: { on: true, n: 1 },
  });
});

test("null counts as absent only for a field that has a default", () => {
  const filled = fillDefaults(schema, { size: null, plain: null, nested: { n: null } });
  assert.deepEqual(filled, { size: "1Gi", plain: null, nested: { on: true, n: 1 } });
});

test("filling in defaults keeps fields that aren't in the schema", () => {
  const given = { constructor: { a: 1 }, other: [1], size: "2Gi", nested: { on: true, n: 1 } };
  assert.deepEqual(fillDefaults(schema, given), given);
});

test("filling in defaults is idempotent and doesn't modify its input", () => {
  const given = Object.freeze({ spec: Object.freeze({}) });
  const once = fillDefaults(rootStructure, given);
  assert.deepEqual(fillDefaults(rootStructure, once), once);
  assert.deepEqual(given, { spec: {} });
});
