/** Tests the Helm template and the values schema that are generated from the CRD. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { definitionTemplate } from "./definition-template.ts";
import { toJsonSchema, valuesSchema } from "./values-schema.ts";

const DEFINITION = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: things.example.test
  annotations: { version: "3" }
spec:
  versions:
    - name: v1
      schema:
        openAPIV3Schema:
          properties:
            spec:
              type: object
              default: {}
              required: [size, name]
              properties:
                size: { type: integer, default: 3, description: "like {{ this }}" }
                name: { type: string }
`;

test("the CRD template is optional, survives an uninstall, and escapes template syntax", () => {
  const text = definitionTemplate(DEFINITION);
  assert.match(text, /\{\{- if \.Values\.crds\.create \}\}\napiVersion: /);
  assert.match(text, /version: "3"\n {4}helm\.sh\/resource-policy: keep\n/);
  assert.match(
    text,
    /labels:\n {4}\{\{- include "kvcluster-operator\.labels" \. \| nindent 4 \}\}/,
  );
  assert.match(text, /like \{\{ "\{\{" \}\} this \}\}/);
  assert.ok(text.endsWith("{{- end }}\n"));
});

test("the values schema mirrors the spec, rejects unknown fields, and requires no defaulted ones", () => {
  const { properties, additionalProperties } = JSON.parse(valuesSchema(DEFINITION));
  assert.equal(additionalProperties, false);
  assert.deepEqual(properties.spec.required, ["name"]);
  assert.equal(properties.spec.additionalProperties, false);
  assert.equal("default" in properties.spec, false);
});

test("the values schema preserves the CRD's quantities, maps and free-form objects", () => {
  assert.deepEqual(toJsonSchema({ "x-kubernetes-int-or-string": true, anyOf: [] }), {
    type: ["integer", "string"],
  });
  const texts = { type: "object", additionalProperties: { type: "string" } };
  assert.deepEqual(toJsonSchema(texts), texts);
  const free = { type: "object", properties: {}, "x-kubernetes-preserve-unknown-fields": true };
  assert.deepEqual(toJsonSchema(free), { type: "object" });
});

test("a CRD without a schema for spec is rejected", () => {
  const bare = "metadata: { name: things.example.test }\nspec: { versions: [] }\n";
  assert.throws(() => valuesSchema(bare), /no schema of spec/);
  assert.throws(() => definitionTemplate("spec: {}"), /no metadata\.name/);
});
