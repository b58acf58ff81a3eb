import assert from "node:assert/strict";
import { test } from "node:test";
import { createFileRegistry, fromBinary, fromJson, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { TxnRequest } from "@kvcluster/protocol/etcd";
import {
  FileDescriptor,
  ReflectionRequest,
  ReflectionResponse,
} from "@kvcluster/protocol/etcd-reflection";
import { makeEtcd } from "../../../testing/api/grpc/etcd.ts";
import { changedAt } from "../../../testing/api/grpc/requests.ts";

test("another protobuf library learns the API by reflection, and encodes a request", async () => {
  await using etcd = await makeEtcd();
  const path = "grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
  const ask = async (request: ReflectionRequest["request"]) => {
    const call = etcd.call(path, [ReflectionRequest, ReflectionResponse]);
    return (await etcd.ask(call, { request })).response;
  };
  const learn = async (service: string) => {
    const found = await ask({ $case: "symbol", value: service });
    assert.ok(found?.$case === "files");
    const files = found.value.files.map((one) =>
      fromBinary(FileDescriptorProtoSchema, FileDescriptor.encode(one)),
    );
    const registry = createFileRegistry(files[0] ?? assert.fail(), (name) =>
      files.find((one) => one.name === name),
    );
    return registry.getService(service)?.method ?? assert.fail(service);
  };
  const listed = await ask({ $case: "services", value: "" });
  assert.ok(listed?.$case === "services");
  assert.equal(listed.value.services.length, 9);
  for (const { name } of listed.value.services) await learn(name);

  const { txn, rangeStream } = await learn("etcdserverpb.KV");
  assert.equal(rangeStream?.methodKind, "server_streaming");
  assert.ok(txn !== undefined);
  const json = JSON.parse('{"compare": [{"key": "YQ==", "target": "MOD", "mod_revision": 0}]}');
  const expected = TxnRequest.encode({ compare: [changedAt("a", 0n)], success: [], failure: [] });
  assert.deepEqual(toBinary(txn.input, fromJson(txn.input, json)), expected);
  assert.equal((await ask({ $case: "symbol", value: "etcdserverpb.KVX" }))?.$case, "failure");
  const long = etcd.call(path, [ReflectionRequest, ReflectionResponse]);
  long.send({ request: { $case: "symbol", value: "x".repeat(257) } }).end();
  assert.equal(await long.next(), null);
  assert.equal((await long.ended).status, 3);
});
