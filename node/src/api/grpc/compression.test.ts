import assert from "node:assert/strict";
import { connect } from "node:http2";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { PutRequest, PutResponse } from "@kvcluster/protocol/etcd";
import { frame, makeServer, TestCall } from "../../../testing/api/grpc/etcd.ts";
import { putOf } from "../../../testing/api/grpc/requests.ts";
import { makeApi } from "../../../testing/api/http/api.ts";

test("requests may use gzip, and the size limit applies to the result", async (t) => {
  await using api = await makeApi();
  const server = makeServer(api);
  const session = connect(`http://${await server.listen("127.0.0.1", 0)}`);
  t.after(() => {
    session.close();
    return server.close();
  });
  const put = async (message: Buffer, encoding = "gzip"): Promise<number> => {
    const stream = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.KV/Put",
      "content-type": "application/grpc",
      "grpc-encoding": encoding,
      authorization: api.bearer(),
    });
    const call = new TestCall(stream, [PutRequest, PutResponse]);
    stream.end(frame(message).fill(1, 0, 1)).resume();
    return (await call.ended).status;
  };
  const value = "v".repeat(1_000_000);
  const request = PutRequest.encode(putOf("a", value));
  const reserved = t.mock.method(api.setup.service.memory.uploads, "tryReserve").mock;
  assert.equal(await put(gzipSync(request)), 0);
  assert.equal(reserved.calls.at(-1)?.arguments[1], request.length);
  assert.equal((await api.send({ method: "GET", url: "/v1/kv/a" })).body, value);
  assert.equal(await put(gzipSync(Buffer.concat(Array(5).fill(request)))), 3);
  assert.equal(await put(Buffer.from("not gzip")), 3);
  assert.equal(await put(gzipSync(request), "snappy"), 12);
  assert.equal(api.setup.service.memory.uploads.bytes, 0);
});
