/** The limits on open streams, which apply to all connections together. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:http2";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { PutRequest, PutResponse, WatchRequest, WatchResponse } from "@kvcluster/protocol/etcd";
import { frame, makeEtcd } from "../../../testing/api/grpc/etcd.ts";
import { putOf } from "../../../testing/api/grpc/requests.ts";
import { HANDLERS_MAX } from "./http2/handlers.ts";

const token = "a".repeat(14_000);
const check = {
  ":path": "/grpc.health.v1.Health/Check",
  ":method": "POST",
  "content-type": "application/grpc",
  token,
};
const BUDGET_BYTES = 64 * 2 ** 20;
const tooMany = Math.ceil(BUDGET_BYTES / 16 / token.length);

test("the oldest unauthenticated streams are closed in favor of new ones", async () => {
  await using etcd = await makeEtcd(
    "--timeouts.shutdownGraceMs=0",
    `--limits.memoryBudgetBytes=${BUDGET_BYTES}`,
  );
  const session = connect(`http://${etcd.address}`).on("error", () => undefined);
  const oldest = once(session.request(check), "error");
  for (let i = 0; i < tooMany; i += 1) session.request(check).on("error", () => undefined);
  // etcd's client reopens its watches after INTERNAL_ERROR, but not after CANCEL.
  assert.match(String(await oldest), /INTERNAL_ERROR/);
  const [headers] = await once(session.request(check).end(frame(Buffer.alloc(0))), "response");
  assert.equal(headers["grpc-status"], undefined);
  session.destroy();
});

test("streams without watches count against the memory budget until they're closed", async () => {
  await using etcd = await makeEtcd(
    "--timeouts.shutdownGraceMs=0",
    "--limits.memoryBudgetBytes=4194304",
  );
  const open = () => etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  for (let i = 0; i < 600; i += 1) assert.equal(await open().end().next(), null);
  const calls = Array.from({ length: 600 }, open);
  assert.equal((await calls.at(-1)?.ended)?.status, -1);
});

test("an HTTP/2 request that is rejected for lack of memory doesn't affect later requests on its connection", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const session = connect(`http://${etcd.address}`);
  const reserve = t.mock.method(etcd.service.memory.streams, "tryReserve").mock;
  reserve.mockImplementationOnce(() => false);
  assert.match(String(await once(session.request({ ":path": "/version" }), "error")), /REFUSED/);
  const [headers] = await once(session.request({ ":path": "/version" }), "response");
  assert.equal(headers[":status"], 200);
  session.destroy();
});

test("a client that cancels many writes doesn't use up its connection's handlers", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const hold = Promise.withResolvers<void>();
  etcd.node.memory.gate = hold.promise;
  const put = () => etcd.call("etcdserverpb.KV/Put", [PutRequest, PutResponse]);
  for (let sent = 500; sent <= HANDLERS_MAX; sent += 500) {
    const calls = Array.from({ length: 500 }, () => put().send(putOf("a", "")));
    while (etcd.node.memory.waiting < sent) await turn();
    for (const call of calls) call.cancel();
    await Promise.all(calls.map(({ ended }) => ended));
  }
  assert.equal((await put().send(putOf("a", "")).end().ended).status, -1);
  const raw = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes };
  await etcd.ask(etcd.call("grpc.health.v1.Health/Check", [raw, raw], null), Buffer.alloc(0));
  hold.resolve();
});
