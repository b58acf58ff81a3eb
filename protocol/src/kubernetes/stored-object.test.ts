import assert from "node:assert/strict";
import { test } from "node:test";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { samples, stored } from "../../testing/kubernetes-objects.ts";
import { changeOf, decodeStoredObject, type KubernetesObject, viewOf } from "./index.ts";
import { DEPTH_MAX, VALUES_MAX } from "./json.ts";
import { MessageDecoder } from "./message-decoder.ts";
import { messageOf } from "./schema-decoder.ts";
import { SCHEMA_TABLE } from "./schema-table.ts";
import { STORED_BYTES_MAX } from "./stored-object.ts";

function field(number: number, ...parts: readonly (Uint8Array | string)[]): Uint8Array {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(bytes).finish();
}

function wrap(apiVersion: string, kind: string, ...fields: readonly Uint8Array[]): Uint8Array {
  const typeMeta = field(1, field(1, apiVersion), field(2, kind));
  return Buffer.concat([Buffer.from("k8s\0"), typeMeta, field(2, ...fields)]);
}

function objectOf(value: Uint8Array): KubernetesObject {
  return decodeStoredObject(value)?.object ?? assert.fail("no object");
}

function failureOf(value: Uint8Array): string {
  const decoded = decodeStoredObject(value);
  assert.equal(decoded?.object, null);
  return decoded.notes.join(" ");
}

const named = field(1, field(1, "a"));

test("stored values decode to what kubectl shows", () => {
  for (const { name, stored, shown } of samples.filter((sample) => sample.shown !== undefined)) {
    assert.deepEqual(decodeStoredObject(stored), { object: shown, notes: [] }, name);
  }
});

test("the decoder knows every type in the table", () => {
  for (const section of SCHEMA_TABLE.split("\n@").slice(1)) {
    const [label, ...names] = section.match(/^\S+/gm) ?? [];
    for (const name of names) {
      for (const { type } of messageOf(`${label}.${name}`)?.values() ?? assert.fail(name)) {
        if (messageOf(type) === null) new MessageDecoder().decode(type, undefined, 0);
      }
    }
  }
});

test("durations are formatted as in Go", () => {
  const expected = { "0s": 0, "1.5µs": 1_500, "20ms": 2e7, "10s": 1e10, "1h0m0.5s": 3_600.5e9 };
  for (const [text, nanoseconds] of Object.entries(expected)) {
    const bytes = new BinaryWriter().tag(1, WireType.Varint).int64(nanoseconds).finish();
    assert.equal(new MessageDecoder().decode("Duration", bytes, 0), text);
  }
});

test("other values, such as a manifest without a UID, aren't objects", () => {
  const manifest = '{"apiVersion":"v1","kind":"Pod","metadata":{}}';
  for (const text of [
    "",
    "k8s",
    manifest,
    '{"apiVersion":"v1","uid":"',
    '{"apiVersion":"","uid":""}',
  ]) {
    assert.equal(decodeStoredObject(Buffer.from(text)), null, text);
  }
});

test("an encrypted value, an unknown kind and an unknown field each get a note", () => {
  assert.match(failureOf(stored("encrypted")), /API server encrypted .*\(aescbc:v1:key1\)/);
  const route = decodeStoredObject(wrap("a.io/v1", "Route", named, field(2, "x")));
  assert.deepEqual(route?.object?.metadata, { name: "a" });
  assert.match(route.notes.join(), /only its metadata/);
  const newer = decodeStoredObject(wrap("v1", "ConfigMap", named, field(98, ""), field(99, "x")));
  assert.match(newer?.notes.join() ?? "", /aren't shown: ConfigMap field 99\.$/);
});

test("a truncated or changed value never throws", () => {
  const value = stored("Secret before");
  assert.match(failureOf(value.subarray(0, 100)), /can't be decoded/);
  for (let at = 0; at < value.length; at += 1) {
    decodeStoredObject(value.subarray(0, at));
    const { object } = decodeStoredObject(value.with(at, 0xff)) ?? {};
    if (object) changeOf(viewOf(object, { previous: object }), object);
  }
});

test("depth and size are limited", () => {
  const json = (spec: string): Buffer =>
    Buffer.from(`{"apiVersion":"a/v1","kind":"A","metadata":{"uid":"u"},"spec":${spec}}`);
  const nested = (depth: number, inner: string): Buffer =>
    json(`${"[".repeat(depth)}${inner}${"]".repeat(depth)}`);
  assert.match(failureOf(nested(DEPTH_MAX, "1")), /levels/);
  assert.match(failureOf(nested(100, `"${"\\n".repeat(100_000)}"`)), /too large to show/);
  assert.match(failureOf(json(`[${"0,".repeat(VALUES_MAX)}0]`)), /fields/);
  assert.match(failureOf(Buffer.alloc(STORED_BYTES_MAX + 1, "k8s\0")), /too large/);
  assert.match(decodeStoredObject(json("9007199254740993"))?.notes.join() ?? "", /rounded/);
  let schema: Uint8Array = new Uint8Array();
  for (let depth = 0; depth <= DEPTH_MAX; depth += 1) schema = field(28, schema);
  const type = "apiextensions.k8s.io/v1.JSONSchemaProps";
  assert.throws(() => new MessageDecoder().decode(type, schema, 0), /levels/);
  const repeated = Buffer.alloc(2 * (5 * VALUES_MAX + 1), field(2));
  assert.match(failureOf(wrap("v1", "Pod", repeated)), /too many fields/);
});

test("a map key named __proto__ is an ordinary key", () => {
  const data = field(2, field(1, "__proto__"), field(2, "x"));
  const object = objectOf(wrap("v1", "Secret", named, data));
  assert.equal(JSON.stringify(viewOf(object, {})["data"]), '{"__proto__":"(masked, 1 byte)"}');
});

test("a Secret's values and their copies are masked, and a mask says if its value changed", () => {
  const [previous, object] = [objectOf(stored("Secret before")), objectOf(stored("Secret"))];
  const { data, metadata } = viewOf(object, { previous });
  assert.deepEqual(data, { password: "(masked, 7 bytes, changed)", user: "(masked, 4 bytes)" });
  assert.deepEqual(metadata["annotations"], {
    "kubectl.kubernetes.io/last-applied-configuration": "(masked, changed)",
  });
  assert.deepEqual(viewOf(object, { showSecrets: true, showManagedFields: true }), object);
});

test("a change has a time only if the write recorded one", () => {
  const previous = objectOf(stored("Deployment before"));
  const object = objectOf(stored("Deployment"));
  const unknown = { time: null, timeSource: null, managers: [] };
  assert.equal(changeOf(previous, null).time, previous.metadata["creationTimestamp"]);
  assert.equal(changeOf(object, previous).timeSource, "managedFields");
  assert.deepEqual(changeOf(object, previous).managers, ["kubectl-set"]);
  assert.deepEqual(changeOf(object, object), unknown);
  const at = (time: string): KubernetesObject => ({
    ...object,
    metadata: { managedFields: [{ manager: "a", time }] },
  });
  assert.deepEqual(changeOf(at("2026-01-01T00:00:00Z"), at("2026-01-02T00:00:00Z")), unknown);
});
