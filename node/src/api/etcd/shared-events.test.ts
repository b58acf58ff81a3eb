/** Tests the events that are encoded once for a stream's watches, while their write is applied. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { WatchRequest, WatchResponse } from "@kvcluster/protocol/etcd";
import { makeEtcd, put, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { base64, GatewayClient } from "../../../testing/api/grpc/gateway.ts";
import { watchOf } from "../../../testing/api/grpc/requests.ts";
import { AdmittedCall } from "../../service/admission/admission.ts";
import { Gate } from "../../service/gate.ts";
import { ApiError } from "../../service/index.ts";
import { GrpcCall } from "../grpc/call-stream.ts";
import { JsonCall } from "../grpc/gateway/json-call.ts";

/** Watches whose IDs have every encoded length, from none to ten bytes. */
const watches = [0n, -2n, ...Array.from({ length: 21 }, (_, n) => 8n ** BigInt(n))].map(
  (watchId, n) => ({ watchId, prevKv: n % 2 === 1, startRevision: BigInt(2 * (n % 3)) }),
);

interface Received {
  readonly id: bigint;
  readonly cancelReason: string;
  /** Each event's revision, and its value and previous value in Base64. */
  readonly events: readonly string[];
}

type Next = () => Promise<Received>;

async function watchOverGrpc(etcd: TestEtcd): Promise<Next> {
  const call = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  for (const watch of watches) call.send(watchOf("k", "", watch));
  const text = (kv?: { value: Uint8Array }) => Buffer.from(kv?.value ?? []).toString("base64");
  return async () => {
    const response = (await call.next()) ?? assert.fail("the stream ended");
    const events = response.events.map(
      ({ kv, prevKv }) => `${kv?.modRevision} ${text(kv)} ${text(prevKv)}`,
    );
    return { id: response.watchId, cancelReason: response.cancelReason, events };
  };
}

type JsonEvent = Partial<Record<"kv" | "prev_kv", { mod_revision: string; value: string }>>;

async function watchOverJson(etcd: TestEtcd, t: TestContext): Promise<Next> {
  const client = new GatewayClient(etcd.address, { authorization: etcd.bearer() });
  t.after(() => client[Symbol.dispose]());
  const requests = watches.map(({ watchId, prevKv, startRevision }) => {
    const fields = { watch_id: `${watchId}`, prev_kv: prevKv, start_revision: `${startRevision}` };
    return JSON.stringify({ create_request: { key: base64("k"), ...fields } });
  });
  await client.send("watch", requests.join("")).head();
  return async () => {
    const { result } = JSON.parse(await client.chunk());
    const events = (result.events ?? []).map(
      ({ kv, prev_kv }: JsonEvent) => `${kv?.mod_revision} ${kv?.value} ${prev_kv?.value ?? ""}`,
    );
    return { id: BigInt(result.watch_id ?? 0), cancelReason: result.cancel_reason ?? "", events };
  };
}

/** Reads as many responses as are expected, and compares them by watch. */
async function assertReceives(next: Next, expected: readonly Received[]): Promise<void> {
  const received: Received[] = [];
  for (const _ of expected) received.push(await next());
  const byId = (list: readonly Received[]) => Map.groupBy(list, ({ id }) => id);
  assert.deepEqual(byId(received), byId(expected));
  await setImmediate();
}

const created = watches.map(({ watchId: id }) => ({ id, cancelReason: "", events: [] }));

for (const [api, watch, Call] of [
  ["gRPC", watchOverGrpc, GrpcCall],
  ["the JSON gateway", watchOverJson, JsonCall],
] as const) {
  test(`watches that share an encoding get exactly their events over ${api}`, async (t) => {
    await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
    const shared = t.mock.method(Call.prototype, "sendEach").mock;
    const next = await watch(etcd, t);
    await assertReceives(next, created);
    let previous = "";
    // The copies of the last value are large enough for a reused buffer.
    for (const value of ["a", "b", "c", "d".repeat(200), "e".repeat(6000)]) {
      const revision = await put(etcd, "k", value);
      const expected = watches
        .filter(({ startRevision }) => startRevision <= revision)
        .map(({ watchId: id, prevKv }) => {
          const event = `${revision} ${base64(value)} ${prevKv ? base64(previous) : ""}`;
          return { id, cancelReason: "", events: [event] };
        });
      await assertReceives(next, expected);
      assert.equal(shared.callCount(), 2 * Number(revision));
      previous = value;
    }
  });

  test(`watches over ${api} that lose their permission before their turn are canceled`, async (t) => {
    await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
    const next = await watch(etcd, t);
    await assertReceives(next, created);
    const turn = Promise.withResolvers<void>();
    const waits = t.mock.method(AdmittedCall.prototype, "nextResponse", () => turn.promise).mock;
    await put(etcd, "k", "secret");
    assert.equal(waits.callCount(), 1);
    t.mock.method(Gate.prototype, "reauthorize", () => {
      throw new ApiError("FORBIDDEN", "the permission was revoked");
    });
    turn.resolve();
    const cancelReason = "etcdserver: permission denied";
    const started = watches.filter(({ startRevision }) => startRevision === 0n);
    const canceled = started.map(({ watchId: id }) => ({ id, cancelReason, events: [] }));
    await assertReceives(next, canceled);
    assert.equal(etcd.service.watches.count, watches.length - started.length);
    assert.equal(etcd.service.watchBuffers.bytes, 0);
  });
}
