/** The conversions between JSON and Protocol Buffers. @bufbuild/protobuf is the reference. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, createFileRegistry, fromBinary, toJson } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import * as etcd from "@kvcluster/protocol/etcd";
import { describeApi, FileDescriptor } from "@kvcluster/protocol/etcd-reflection";
import { JsonReader, toProtobuf } from "./json-reader.ts";
import { JsonWriter } from "./json-writer.ts";
import { definitionOf, type JsonField, schemaOf } from "./schema.ts";

const file = describeApi({}).map((one) =>
  fromBinary(FileDescriptorProtoSchema, FileDescriptor.encode(one)),
);
const registry = createFileRegistry(create(FileDescriptorSetSchema, { file }));

const samples = {
  int64: ["1", "-1", "9223372036854775807", "-9223372036854775808", "9007199254740993"],
  uint64: ["128", "562949953421311", "18446744073709551615"],
  uint32: [1, 2 ** 32 - 1],
  bool: [true],
  string: ['é"\\\n😀}'],
  bytes: ["/w==", "+/8=", "AAAA", "YWJj".repeat(50)],
};

function sampleValue(field: JsonField, variant: number, depth: number): unknown {
  if (field.type === "message") return sample(definitionOf(field), variant, depth - 1);
  if (field.type === "enum") return Object.keys(definitionOf(field)).at(-1);
  return samples[field.type][variant % samples[field.type].length];
}

/** Builds a message with all of its fields set, and one case of each oneof. */
function sample(codec: object, variant: number, depth: number): object {
  const all = depth === 0 ? [] : [...schemaOf(codec).byNumber.values()];
  const groups = [...Map.groupBy(all, ({ oneof, name }) => oneof ?? name).values()];
  const fields = groups.flatMap((cases) => cases[variant % cases.length] ?? []);
  return Object.fromEntries(
    fields.map((field) => {
      const value = (step: number): unknown => sampleValue(field, variant + step, depth);
      return [field.protoName, field.isRepeated ? [value(0), value(1)] : value(0)];
    }),
  );
}

function convert(codec: object, bytes: Uint8Array, step: number): unknown {
  const writer = new JsonWriter(codec);
  let json = "";
  for (let at = 0; at < bytes.length; at += step)
    json += writer.push(bytes.subarray(at, at + step));
  return JSON.parse(json + writer.closing);
}

test("every etcd message converts from JSON to protobuf and back, however the protobuf bytes are chunked", () => {
  for (const [name, codec] of Object.entries(etcd)) {
    if (!/^(?!Health).*(Request|Response)$/.test(name)) continue;
    const type = registry.getMessage(`etcdserverpb.${name}`) ?? assert.fail(name);
    for (let variant = 0; variant < 5; variant += 1) {
      const json = sample(codec, variant, 5);
      const bytes = toProtobuf(Buffer.from(JSON.stringify(json)), codec);
      assert.deepEqual(toJson(type, fromBinary(type, bytes), { useProtoFieldName: true }), json);
      for (const step of [1, 2, 7, 1e6]) assert.deepEqual(convert(codec, bytes, step), json);
    }
  }
});

function split(body: string): string[] {
  const reader = new JsonReader(1_000, 450);
  return [...Buffer.from(body)].flatMap((byte) => {
    reader.append(Buffer.of(byte));
    return reader.take()?.toString() ?? [];
  });
}

test("a stream of JSON objects is split correctly even if their strings contain braces, quotes or backslashes", () => {
  const objects = ['{"a":"}\\"{"}', '\n {"b\\\\":[{},{}]}', "{}"];
  assert.deepEqual(split(`${objects.join("")}\n`), objects);
});

test("the size, depth and parts of an object are limited before it's parsed", () => {
  for (const rest of [`"${"a".repeat(1_000)}`, "[".repeat(400), `[${"1,".repeat(450)}`]) {
    assert.throws(() => split(`{"a":${rest}`), /request is too large/);
  }
  assert.throws(() => split(" ".repeat(1_001)), /request is too large/);
});

test("an unknown enum name is an error, and errors don't quote the request", () => {
  const parse = (json: string) => () => toProtobuf(Buffer.from(json), etcd.Compare);
  assert.throws(parse('{"result":"toString"}'), /result must be one of EQUAL, GREATER/);
  for (const json of ['{"value":"secret!"}', '{"value":secret}']) {
    assert.throws(parse(json), /^(?!.*secret).*INVALID_JSON/);
  }
});
