import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type Backend, type Behaviour, reject, startBackend } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";
import type { Lease } from "./lease.ts";

const TTL_MS = 1000;

/** A TTL that is long enough for the lease to survive a pause of the test process. */
const LONG_TTL_MS = 6000;

function grants(ttlMs: number): Behaviour {
  return (request, response) => {
    const isRenewal = request.url?.endsWith("/renew") === true;
    response.statusCode = isRenewal ? 200 : 201;
    const changed = request.method === "DELETE" ? { revision: 1, deleted: 0 } : { id: "7", ttlMs };
    response.end(JSON.stringify(isRenewal ? { remainingMs: ttlMs } : changed));
  };
}

async function open(
  ttlMs = TTL_MS,
): Promise<{ node: Backend; client: KVStoreClient; lease: Lease }> {
  const node = await startBackend("a");
  node.behaviour = grants(ttlMs);
  const client = new KVStoreClient({ endpoints: [node.url] });
  return { node, client, lease: await client.lease({ ttlMs }) };
}

async function lost({ signal }: Lease): Promise<string> {
  if (!signal.aborted) await once(signal, "abort");
  assert.equal(signal.reason.code, "LEASE_LOST");
  return String(signal.reason);
}

test("a lease is renewed until it's revoked", async () => {
  const { node, client, lease } = await open(LONG_TTL_MS);
  const isLost = lost(lease).then((why) => assert.fail(why));
  await Promise.race([node.gotRequests(3), isLost]);
  isLost.catch(() => undefined);
  assert.deepEqual(node.received.slice(0, 2), ["POST /v1/leases", "POST /v1/leases/7/renew"]);
  await lease.revoke();
  assert.equal(node.received.at(-1), "DELETE /v1/leases/7");
  assert.match(await lost(lease), /revoked/);
  assert.equal(lease.remainingMs(), 0);
  await client.close();
});

test("a lease is renewed after a quarter of its TTL", async () => {
  const { node, client } = await open(4_000);
  // The test runs on a simulated clock, so this doesn't depend on the machine's speed.
  const grantedMs = performance.now();
  await node.gotRequests(2);
  const afterMs = performance.now() - grantedMs;
  assert.ok(afterMs > 4_000 / 5 && afterMs < 4_000 / 3, `renewed after ${afterMs} ms`);
  assert.equal(node.received[1], "POST /v1/leases/7/renew");
  client.abort();
});

test("a lease survives even if the response to its grant took most of its TTL", async () => {
  const node = await startBackend("a");
  node.behaviour = (...exchange) => {
    node.behaviour = grants(4_000);
    setTimeout(() => grants(4_000)(...exchange), 3_050);
  };
  const client = new KVStoreClient({ endpoints: [node.url] });
  const lease = await client.lease({ ttlMs: 4_000 });
  await Promise.race([node.gotRequests(3), lost(lease)]);
  assert.equal(lease.signal.reason, undefined);
  client.abort();
});

test("a client marks its lease as lost as soon as a renewal fails with LEASE_NOT_FOUND", async () => {
  const { node, client, lease } = await open();
  node.behaviour = reject("LEASE_NOT_FOUND", { status: 404, retryable: false });
  assert.match(await lost(lease), /LEASE_NOT_FOUND/);
  await client.close();
});

test("a lease whose renewals get no response is lost after its TTL, and not before", async () => {
  const { node, client, lease } = await open();
  // Every renewal from now on stays without a response.
  node.behaviour = () => undefined;
  const sinceMs = performance.now();
  const leftMs = lease.remainingMs();
  assert.match(await lost(lease), /in time/);
  assert.ok(performance.now() - sinceMs >= leftMs);
  await client.close();
});
