/** The limits on open streams, which apply to all connections together. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { WatchRequest, WatchResponse } from "@kvcluster/protocol/etcd";
import { frame, makeEtcd } from "../../../testing/api/grpc/etcd.ts";
import { OpenStreams, STRANGER_STREAMS_BYTES_MAX, STREAM_BYTES } from "./open-streams.ts";

const token = "a".repeat(14_000);
const check = {
  ":path": "/grpc.health.v1.Health/Check",
  ":method": "POST",
  "content-type": "application/grpc",
  token,
};
const tooMany = Math.ceil(STRANGER_STREAMS_BYTES_MAX / token.length);

test("the oldest streams of strangers make room for new ones", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const session = connect(`http://${etcd.address}`).on("error", () => undefined);
  const oldest = once(session.request(check), "error");
  for (let i = 0; i < tooMany; i += 1) session.request(check).on("error", () => undefined);
  // etcd's client opens its watches again after this code, but not after CANCEL.
  assert.match(String(await oldest), /INTERNAL_ERROR/);
  const [headers] = await once(session.request(check).end(frame(Buffer.alloc(0))), "response");
  assert.equal(headers["grpc-status"], undefined);
  session.destroy();
});

test("one client gets four fifths of the room, and gets it again after closing", () => {
  const streams = new OpenStreams(100 * STREAM_BYTES);
  const fill = (subject: string) =>
    Array.from({ length: 100 }, () => ({ destroy: assert.fail })).filter((stream) =>
      streams.open(stream, new Map(), { issuer: "local", subject }),
    );
  const [first, second] = [fill("first"), fill("second")];
  assert.deepEqual([first.length, second.length], [80, 16]);
  for (const stream of [...first, ...second]) streams.close(stream);
  assert.equal(fill("first").length, 80);
});

test("streams without watches count, until they're closed", async () => {
  await using etcd = await makeEtcd(
    "--timeouts.shutdownGraceMs=0",
    "--limits.watchesMax=1",
    "--limits.responseBytesMax=1048576",
  );
  const open = () => etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  for (let i = 0; i < 500; i += 1) assert.equal(await open().end().next(), null);
  const calls = Array.from({ length: 500 }, open);
  assert.equal((await calls.at(-1)?.ended)?.status, -1);
});
