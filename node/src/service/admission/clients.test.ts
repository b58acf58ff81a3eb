import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { ClientLimits } from "@kvcluster/protocol";
import { Cancellation } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { CLIENTS_MAX, Clients, DELAYED_REJECTIONS_MAX, REJECTIONS_PER_SECOND } from "./clients.ts";
import { FairQueue } from "./fair-queue.ts";

function makeClients(requestsInFlightMax = 1_000_000) {
  const clock = { nowMs: 5_000_000.25 };
  const runtime = { ...realRuntime, monotonicMs: () => clock.nowMs, busyMs: () => 0 };
  const lines: object[] = [];
  const clients = new Clients({
    requestsInFlightMax,
    queue: new FairQueue(runtime),
    runtime,
    authorizer: { tenantOf: ({ namespace }) => namespace ?? null },
    log: { info: (fields) => lines.push(fields) },
  });
  return { clients, clock, lines };
}

function identityOf(subject: string, limits: ClientLimits = {}): Identity {
  return {
    issuer: "here",
    subject,
    limits,
  };
}

/** Sends requests one by one until one is rejected. */
function countUntilRejected(clients: Clients, identity: Identity): number {
  for (let count = 0; ; count += 1) {
    try {
      clients.leave(clients.enter(identity, true), true);
    } catch (error) {
      assert.ok(error instanceof ApiError);
      return count;
    }
  }
}

function waitOf(act: () => unknown): number | undefined {
  try {
    act();
  } catch (error) {
    assert.ok(error instanceof ApiError && error.code === "LIMIT_REACHED", String(error));
    return error.extras.waitMs;
  }
  throw new Error("it was let in");
}

test("a client can burst one second's worth of requests, and is then held to its rate limit", () => {
  for (const requestsPerSecond of [1, 3, 7, 10, 300]) {
    const { clients, clock } = makeClients();
    const flood = identityOf("flood", { requestsPerSecond });
    assert.equal(countUntilRejected(clients, flood), requestsPerSecond);
    assert.equal(countUntilRejected(clients, flood), 0, "what is rejected doesn't count");
    clock.nowMs += 1000;
    assert.equal(countUntilRejected(clients, flood), requestsPerSecond);
    clock.nowMs += 3_600_000;
    assert.equal(countUntilRejected(clients, flood), requestsPerSecond, "silence saves nothing up");
  }
});

test("a rate-limit error reports when the next request will be accepted", () => {
  const { clients, clock } = makeClients();
  const flood = identityOf("flood", { requestsPerSecond: 2 });
  countUntilRejected(clients, flood);
  const waitMs = waitOf(() => clients.enter(flood, true)) ?? 0;
  assert.equal(Math.round(waitMs), 500);
  clock.nowMs += waitMs;
  clients.enter(flood, true);
});

test("all tokens of an identity have one limit, and no other identity shares it", () => {
  const { clients } = makeClients();
  const limits = { requestsPerSecond: 2 };
  clients.enter(identityOf("a", limits), true);
  clients.enter(identityOf("a", limits), true);
  waitOf(() => clients.enter(identityOf("a", limits), true));
  clients.enter(identityOf("b", limits), true);
  clients.enter({ issuer: "herea", subject: "", limits }, true);
  clients.enter({ issuer: "her", subject: "ea", limits }, true);
});

test("bytes count once their size is known, and a client over its byte rate must wait", () => {
  const { clients, clock } = makeClients();
  const uploader = identityOf("uploader", { bytesPerSecond: 1000 });
  clients.count(clients.enter(uploader, true), 5000);
  assert.equal(Math.round(waitOf(() => clients.enter(uploader, true)) ?? 0), 4000);
  clock.nowMs += 4000;
  clients.leave(clients.enter(uploader, true), true);
});

test("requests in flight and watches count against the client's limits until they end", () => {
  const { clients } = makeClients();
  const busy = identityOf("busy", { requestsInFlight: 2, watches: 1 });
  const first = clients.enter(busy, true);
  clients.enter(busy, true);
  waitOf(() => clients.enter(busy, true));
  clients.leave(first, true);
  clients.enter(busy, true);
  clients.openWatch(busy);
  waitOf(() => clients.openWatch(busy));
  clients.closeWatch(busy);
  clients.openWatch(busy);
});

test("leases count against the client's limit from the start of the grant until they end", async () => {
  const { clients, clock } = makeClients();
  const holder = identityOf("holder", { leases: 2 });
  const living = new Set<bigint>();
  const findEnded = async (leases: readonly bigint[]) => leases.filter((one) => !living.has(one));
  const grant = (lease: bigint) =>
    clients.grantLease(
      holder,
      granting(async () => {
        living.add(lease);
        return lease;
      }),
      findEnded,
    );
  const rejected = { code: "LIMIT_REACHED" };
  const pending = Promise.withResolvers<bigint>();
  const failing = clients.grantLease(
    holder,
    granting(() => pending.promise),
    findEnded,
  );
  const first = grant(1n);
  await assert.rejects(grant(2n), rejected);
  pending.reject(new ApiError("OVERLOADED", "no leader"));
  await assert.rejects(failing, /no leader/);
  await first;
  await grant(2n);
  living.delete(1n);
  await assert.rejects(grant(3n), rejected, "it's looked at once a second");
  clock.nowMs += 1000;
  await grant(3n);
  await assert.rejects(grant(4n), rejected);
  await clients.grantLease(
    identityOf("other"),
    granting(async () => 5n),
    findEnded,
  );
});

function granting(grant: () => Promise<bigint>) {
  return { id: 7n, grant };
}

test("a timed-out lease grant counts against the client's lease limit until the lease is found not to exist", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { clients, clock } = makeClients();
  const holder = identityOf("holder", { leases: 1 });
  const unknown = new ApiError("OUTCOME_UNKNOWN", "timed out", { outcome: "unknown" });
  const grant = (ended: readonly bigint[]) =>
    clients.grantLease(
      holder,
      granting(() => Promise.reject(unknown)),
      async () => ended,
    );
  await assert.rejects(grant([]), unknown);
  await assert.rejects(grant([7n]), { code: "LIMIT_REACHED" });
  t.mock.timers.tick(1000);
  await assert.rejects(grant([]), { code: "LIMIT_REACHED" });
  clock.nowMs += 1000;
  await assert.rejects(grant([7n]), unknown);
});

test("a client at its lease limit can create a lease right after revoking one", async () => {
  const { clients } = makeClients();
  const holder = identityOf("holder", { leases: 1 });
  for (let lease = 1n; lease <= 9n; lease += 1n) {
    await clients.grantLease(
      holder,
      granting(async () => lease),
      async () => [],
    );
    clients.endLease(holder, lease);
  }
});

test("a client's ended leases are forgotten regularly, even if its lease limit is too high to ever be reached", async () => {
  const { clients, clock } = makeClients();
  const holder = identityOf("holder", { leases: 1_000_000_000 });
  let looks = 0;
  const findEnded = async (leases: readonly bigint[]) => {
    looks += leases.length;
    return leases;
  };
  for (let lease = 1n; lease <= 10_000n; lease += 1n) {
    await clients.grantLease(
      holder,
      granting(async () => lease),
      findEnded,
    );
    clock.nowMs += 10;
  }
  assert.ok(looks > 8_000, `${looks} leases were looked at`);
});

test("a policy change applies to a client's limits from its next request", () => {
  const { clients } = makeClients();
  clients.openWatch(identityOf("a", { watches: 1 }));
  clients.openWatch(identityOf("a", { watches: 2 }));
  waitOf(() => clients.openWatch(identityOf("a", { watches: 1 })));
  clients.openWatch(identityOf("a"));
});

test("a flooding client that has no limits of its own can't take all of the node's request slots", () => {
  const { clients } = makeClients(1000);
  const fill = (identity: Identity): number => {
    for (let count = 0; ; count += 1) {
      try {
        clients.enter(identity, true);
      } catch (error) {
        assert.ok(error instanceof ApiError && error.code === "OVERLOADED");
        return count;
      }
    }
  };
  assert.equal(fill(identityOf("flood")), 800);
  assert.equal(fill(identityOf("second flood")), 160);
  for (let i = 0; i < 40; i += 1) clients.enter(identityOf(`quiet ${i}`), true);
  assert.equal(fill(identityOf("one too many")), 0);
});

test("the streams of a client share its rate, however many there are", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { clients, clock } = makeClients();
  const identity = identityOf("streams", { requestsPerSecond: 10 });
  const client = clients.enter(identity, false);
  let passed = 0;
  for (let stream = 0; stream < 100; stream += 1) {
    void Promise.resolve(clients.paceRequest(client, new Cancellation())).then(() => {
      passed += 1;
    });
  }
  for (const expected of [10, 20, 30]) {
    await nextTurn();
    assert.equal(passed, expected);
    clock.nowMs += 1000;
    t.mock.timers.tick(1000);
  }
});

test("a client's byte rate limit lets small responses overtake a large one, but only up to a limited amount", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { clients } = makeClients();
  const client = clients.enter(identityOf("streams", { bytesPerSecond: 1000 }), false);
  const waits = (bytes: number) =>
    clients.paceBytes(client, bytes, new Cancellation()) !== undefined;
  assert.deepEqual([waits(1_000_000), waits(1000)], [false, true]);
  const small = Array.from({ length: 12 }, () => waits(100));
  assert.equal(small.indexOf(true), 11);
});

test("a stream that ends while it's throttled isn't charged to its client's rate", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { clients, clock } = makeClients();
  const identity = identityOf("streams", { bytesPerSecond: 1000 });
  const client = clients.enter(identity, false);
  const waits = new Cancellation();
  await clients.paceBytes(client, 2000, waits);
  const waiting = clients.paceBytes(client, 1_000_000, waits);
  waits.cancel();
  await waiting;
  clock.nowMs += 1000;
  t.mock.timers.tick(1000);
  clients.enter(identity, true);
});

test("idle clients are evicted when too many clients are tracked", () => {
  const { clients, clock } = makeClients();
  const limits = { requestsPerSecond: 1, watches: 1 };
  const watcher = identityOf("watcher", limits);
  clients.openWatch(watcher);
  for (let i = 0; i < 3 * CLIENTS_MAX; i += 1) {
    clients.leave(clients.enter(identityOf(`client ${i}`, limits), true), true);
    assert.ok(clients.size <= CLIENTS_MAX);
  }
  waitOf(() => clients.openWatch(watcher));
  clock.nowMs += 1000;
  const before = clients.size;
  for (let i = before; i <= CLIENTS_MAX; i += 1) clients.enter(identityOf(`busy ${i}`), true);
  assert.ok(clients.size < CLIENTS_MAX);
});

test("rejections are counted by limit, and logged with their client a few times a second", () => {
  const { clients, lines } = makeClients();
  const flood = identityOf("flood", { requestsPerSecond: 1 });
  clients.enter(flood, true);
  for (let i = 0; i < 100; i += 1) waitOf(() => clients.enter(flood, true));
  assert.equal(clients.rejected.get("requestsPerSecond"), 100);
  assert.equal(clients.rejected.get("watches"), 0);
  assert.equal(lines.length, 10);
  const about = { limit: "requestsPerSecond", subject: "flood", issuer: "here", suppressed: 0 };
  assert.deepEqual(lines[0], about);
});

test("error responses to a flooding client are delayed, but only a limited number of them wait at a time", async () => {
  const { clients } = makeClients();
  const delayOf = (subject: string): Promise<number> | undefined => {
    try {
      for (;;) clients.enter(identityOf(subject, { requestsInFlight: 1 }), true);
    } catch (error) {
      assert.ok(error instanceof ApiError);
      return error.extras.delay;
    }
  };
  for (let i = 0; i < REJECTIONS_PER_SECOND; i += 1) assert.equal(delayOf("flood"), undefined);
  const first = delayOf("flood");
  assert.equal(delayOf("another"), undefined);
  const others = Array.from({ length: DELAYED_REJECTIONS_MAX - 1 }, () => delayOf("flood"));
  assert.equal(delayOf("flood"), undefined, "too many are waiting");
  assert.equal(await first, 1000 / REJECTIONS_PER_SECOND);
  assert.equal((await Promise.all(others)).at(-1), 1000);
  assert.notEqual(delayOf("flood"), undefined);
});

test("a watch beyond a client's watch limit is rejected without the delay that throttles other rejections", () => {
  const { clients } = makeClients();
  const watch = () => clients.openWatch(identityOf("a", { watches: 1 }));
  watch();
  for (let i = 0; i < 2 * REJECTIONS_PER_SECOND; i += 1) {
    assert.throws(watch, ({ extras }: ApiError) => extras.delay === undefined);
  }
});

test("the requests, watches and rejections of a tenant's clients are summed", () => {
  const { clients } = makeClients();
  clients.followTenants(["red/"]);
  for (const subject of ["one", "other"]) {
    const identity = { ...identityOf(subject, { watches: 1 }), namespace: "red/" };
    clients.enter(identity, false);
    clients.openWatch(identity);
    assert.throws(() => clients.openWatch(identity));
  }
  clients.enter(identityOf("outsider"), false);
  clients.followTenants(["blue/", "red/"]);
  const expected = { requests: 2, watches: 2, rejections: 2 };
  assert.deepEqual(clients.tenantActivity().get("red/"), expected);
  assert.deepEqual(clients.tenantActivity().get("red/"), expected, "reading changes nothing");
  assert.equal(clients.tenantActivity().get("blue/")?.requests, 0);
});
