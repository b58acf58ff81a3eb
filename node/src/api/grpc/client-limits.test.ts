import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClientLimits } from "@kvcluster/protocol";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  RangeRequest,
  RangeResponse,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { LockRequest, LockResponse } from "@kvcluster/protocol/etcd-locks";
import { useLoopClock } from "../../../../tests/loop-clock.test-kit.ts";
import { makeEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, rangeOf, watchOf } from "../../../testing/api/grpc/requests.ts";
import { ISSUER, makeDirectory } from "../../../testing/auth/auth.ts";
import { REJECTIONS_PER_SECOND } from "../../service/admission/clients.ts";

/** An API with a policy that limits the subject of all test tokens. */
async function makeLimited(limits: ClientLimits) {
  useLoopClock();
  const directory = makeDirectory();
  const policies = [{ name: "p", match: { iss: ISSUER, sub: "test" }, limits, grants: [] }];
  const path = directory.write("policies.json", JSON.stringify({ policies }));
  try {
    return await makeEtcd(`--auth.policiesFile=${path}`);
  } finally {
    directory[Symbol.dispose]();
  }
}

test('an etcd client over its rate limit gets etcd\'s "too many requests" error', async () => {
  await using etcd = await makeLimited({ requestsPerSecond: 1 });
  const range = () => etcd.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]);
  await etcd.ask(range(), rangeOf("a"));
  const rejected = range().send(rangeOf("a")).end();
  assert.deepEqual(await rejected.ended, { status: 8, text: "etcdserver: too many requests" });
});

test("a client of etcd that retries at once is slowed down", async () => {
  await using etcd = await makeLimited({ requestsPerSecond: 1 });
  const startedMs = performance.now();
  for (let rejected = 0; rejected < 2 * REJECTIONS_PER_SECOND; ) {
    const range = etcd.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]);
    await range.send(rangeOf("a")).end().next();
    if ((await range.ended).status === 8) rejected += 1;
  }
  assert.ok(performance.now() - startedMs > 900);
});

test("a watch over the client's limit is canceled, and its stream's other watches continue", async () => {
  await using etcd = await makeLimited({ watches: 1 });
  const watch = etcd.call("etcdserverpb.Watch/Watch", [WatchRequest, WatchResponse]);
  watch.send(watchOf("a", "")).send(watchOf("b", ""));
  const [first, second] = [await watch.next(), await watch.next()];
  assert.deepEqual([first?.created, first?.canceled], [true, false]);
  assert.deepEqual(
    [second?.canceled, second?.cancelReason],
    [true, "etcdserver: too many requests"],
  );
  watch.cancel();
});

test("a waiting lock call counts against the request rate, but not as a request in flight", async () => {
  await using etcd = await makeLimited({ requestsPerSecond: 1, requestsInFlight: 1 });
  const lock = (name: string) => {
    const call = etcd.call("v3lockpb.Lock/Lock", [LockRequest, LockResponse]);
    return call.send({ name: bytes(name), lease: 0n }).end();
  };
  assert.notEqual(await lock("a").next(), null);
  assert.deepEqual(await lock("b").ended, { status: 8, text: "etcdserver: too many requests" });
});

test("lease renewals over the rate limit are delayed, and their stream stays open", async () => {
  await using etcd = await makeLimited({ requestsPerSecond: 20 });
  const grant = etcd.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse]);
  const { ID } = await etcd.ask(grant, { ID: 0n, TTL: 60n });
  const codecs = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const renewals = etcd.call("etcdserverpb.Lease/LeaseKeepAlive", codecs);
  for (let i = 0; i < 25; i += 1) renewals.send({ ID });
  for (let i = 0; i < 25; i += 1) assert.equal((await renewals.next())?.TTL, 60n);
  renewals.cancel();
});
