import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import { appliedUpTo, endOf, term } from "../../../testing/replica/replica.ts";
import {
  type ClusterSettings,
  type Command,
  type CommandResult,
  toRevision,
} from "../../kv/index.ts";
import type { LeaseChange } from "../ports.ts";
import { Lessor } from "./lessor.ts";

function granted(lease: bigint, ttlMs: number): LeaseChange {
  return {
    type: "granted",
    owner: "",
    lease,
    ttlMs,
    grantedAt: 9,
  };
}

/** A fake Raft leader for testing lease expiry, with a clock that the test controls. */
class Leader {
  role: "leader" | "follower" = "leader";
  term = 1;
  nowMs = 0;
  settings: ClusterSettings = appliedUpTo(9).summary.settings;
  /** Whether the fake leader's disk has free space. */
  hasSpace = true;
  /** Since when the fake leader can't apply entries, or null if it can. */
  stalledAtMs: number | null = null;
  /** The leases in the fake leader's applied state. */
  readonly leases = new Map<bigint, number>();
  /** The leases that the test treats as having many keys. */
  readonly large = new Set<bigint>();
  readonly proposed: Command[] = [];
  /** A hook that the test sets to control the outcome of each proposal. */
  propose: () => Promise<unknown> = () => Promise.resolve();
  result: CommandResult = { type: "deleted", revision: toRevision(1), count: 0 };
  /** Completes the heartbeat round that confirms the leadership. */
  confirm: () => void = () => undefined;
  readonly lessor = new Lessor({
    reader: {
      lease: (id) => {
        const row = { id, ttlMs: 1, owner: "", grantedAt: 9, idleSinceMs: null, weight: 1000 };
        return this.large.has(id) ? row : undefined;
      },
      leases: (from, max) =>
        [...this.leases]
          .map(([id, ttlMs]) => ({ id, ttlMs, owner: "", grantedAt: 3, idleSinceMs: null }))
          .filter(({ id }) => id >= from)
          .toSorted((one, other) => Number(one.id - other.id))
          .slice(0, max),
    },
    pauseMs: 1000,
    monotonicMs: () => this.nowMs,
    stalledMs: () => this.nowMs - (this.stalledAtMs ?? this.nowMs),
    status: () => ({ role: this.role, term: term(this.term) }),
    confirm: () =>
      new Promise<void>((resolve) => {
        this.confirm = resolve;
      }),
    propose: (command) => {
      this.proposed.push(command);
      return this.propose().then(() => this.result);
    },
    takesExpiry: () => this.hasSpace,
  });

  /** Applies entries of the present term. */
  apply(...leases: readonly LeaseChange[]): void {
    const { summary, ...applied } = appliedUpTo(9);
    const [appliedTerm, settings] = [term(this.term), this.settings];
    // Apply an empty batch first: a new leader ignores the lease changes in its first batch.
    for (const batch of [[], leases]) {
      this.lessor.applied({
        ...applied,
        summary: { ...summary, appliedTerm, settings },
        leases: batch,
      });
    }
  }

  /**
   * Advances the clock to `toMs`.
   * @returns the leases whose expiry was proposed by then
   */
  async run(toMs: number): Promise<readonly bigint[]> {
    const before = this.proposed.length;
    for (; this.nowMs < toMs; this.nowMs += 50) {
      this.lessor.tick();
      await undefined;
    }
    return this.proposed
      .slice(before)
      .flatMap((command) => (command.type === "expireLease" ? [command.lease] : []));
  }

  renew(lease: bigint): Promise<readonly number[] | null> {
    return this.lessor.respond([{ lease, renews: true }]);
  }
}

test("a new leader gives every lease its full TTL before it expires any", async () => {
  const leader = new Leader();
  for (let id = 1n; id <= 2500n; id += 1n) leader.leases.set(id, 60_000);
  leader.leases.set(7n, 1000);
  // The leader expires no lease until it has applied an entry of its own term.
  assert.deepEqual(await leader.run(5000), []);
  leader.apply();
  assert.deepEqual(await leader.run(5900), []);
  assert.deepEqual(await leader.run(6200), [7n]);
  const ends = leader.proposed.filter(({ type }) => type !== "checkpointLeases");
  assert.deepEqual(ends, [{ type: "expireLease", lease: 7n, term: 1, grantedAt: 3 }]);
  assert.equal(leader.lessor.size, 2500);
});

test("a leader that can't apply entries expires no lease, since it can't confirm renewals", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 5000));
  leader.stalledAtMs = 0;
  assert.deepEqual(await leader.run(60_000), []);
  leader.stalledAtMs = null;
  assert.deepEqual(await leader.run(62_500), [], "most of the TTL is left");
  assert.deepEqual(await leader.run(65_000), [1n]);
});

test("a renewal succeeds only after the leader has confirmed its leadership", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 1000));
  const renewal = leader.renew(1n);
  assert.equal(await endOf(renewal), "pending");
  leader.confirm();
  assert.deepEqual(await renewal, [1000]);
  leader.apply({ type: "revoked", lease: 1n });
  const late = leader.renew(1n);
  leader.confirm();
  assert.deepEqual(await late, [0], "it was revoked");
});

test("lease grants, renewals and ends are counted", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 1000), granted(2n, 1000), { type: "revoked", lease: 2n });
  for (const lease of [1n, 2n]) {
    const renewal = leader.renew(lease);
    leader.confirm();
    await renewal;
  }
  leader.role = "follower";
  leader.apply({ type: "expired", lease: 1n });
  const counts = { granted: 2, revoked: 1, expired: 1, renewed: 1 };
  assert.deepEqual(leader.lessor.counts, counts);
});

test("a leader that was deposed while paused confirms no renewal and expires no lease", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 1000));
  const renewal = leader.renew(1n);
  leader.role = "follower";
  leader.confirm();
  assert.equal(await renewal, null);
  assert.deepEqual(await leader.run(5000), []);
  // A renewal that began in an earlier term fails, even if the node is the leader again.
  leader.role = "leader";
  leader.apply();
  const late = leader.renew(1n);
  leader.term = 3;
  leader.apply();
  leader.confirm();
  assert.equal(await late, null);
});

test("a lease expiry whose outcome is unknown is proposed again", async () => {
  const leader = new Leader();
  leader.propose = () => Promise.reject(new Error("the leader is overloaded"));
  leader.apply(granted(1n, 100));
  assert.ok((await leader.run(1000)).length > 1);
  leader.propose = () => Promise.resolve();
  leader.apply({ type: "revoked", lease: 1n });
  assert.deepEqual(await leader.run(2000), []);
});

test("while the disk is full, leases don't expire and can still be renewed", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 100), granted(2n, 100));
  leader.hasSpace = false;
  assert.deepEqual(await leader.run(1000), []);
  const renewal = leader.renew(1n);
  leader.confirm();
  assert.deepEqual(await renewal, [100]);
  leader.hasSpace = true;
  assert.deepEqual(await leader.run(1050), [2n]);
  assert.deepEqual(await leader.run(1200), [1n]);
});

test("leases that are due at the same time expire in batches", async () => {
  const leader = new Leader();
  leader.propose = () => new Promise(() => undefined);
  leader.apply(...Array.from({ length: 500 }, (_, id) => granted(BigInt(id + 1), 100)));
  const ended = await leader.run(1000);
  assert.equal(ended.length, 256);
  const renewal = leader.renew(500n);
  leader.confirm();
  assert.deepEqual(await renewal, [100]);
});

test("a backlog of leases expires at two batches per tick, one after the other", async () => {
  const leader = new Leader();
  leader.apply(...Array.from({ length: 1000 }, (_, id) => granted(BigInt(id + 1), 100)));
  leader.nowMs = 100;
  leader.lessor.tick();
  assert.equal(leader.proposed.length, 256);
  await turn();
  assert.equal(leader.proposed.length, 512);
});

test("a lease that is granted or renewed between two ticks counts its TTL from that moment", async () => {
  const leader = new Leader();
  leader.apply(granted(1n, 1000));
  await leader.run(150);
  // The last tick was at 100 ms.
  leader.nowMs = 140;
  const renewal = leader.renew(1n);
  leader.confirm();
  await renewal;
  leader.nowMs = 200;
  await leader.run(250);
  leader.nowMs = 240;
  leader.apply(granted(2n, 1000));
  leader.nowMs = 250;
  assert.deepEqual(await leader.run(1150), []);
  assert.deepEqual(await leader.run(1250), [1n]);
  assert.deepEqual(await leader.run(1350), [2n]);
});

test("leases with many keys expire one at a time, and leases with few keys don't queue behind all of them", async () => {
  const leader = new Leader();
  for (const lease of [1n, 2n, 3n]) leader.large.add(lease);
  leader.apply(...[1n, 2n, 3n, 4n].map((lease) => granted(lease, 100)));
  const applied = Promise.withResolvers<void>();
  leader.propose = () => applied.promise;
  assert.deepEqual(await leader.run(1000), [1n, 4n]);
  applied.resolve();
  assert.deepEqual(await leader.run(2000), [2n, 3n]);
});

test("an expiry that a backup's pause has rejected is proposed again", async () => {
  const leader = new Leader();
  const { result } = leader;
  leader.result = { ...result, type: "failed", code: "WRONG_SHARD", current: toRevision(0) };
  leader.apply(granted(1n, 100));
  assert.ok((await leader.run(1000)).length > 1);
  leader.result = result;
  assert.deepEqual(await leader.run(3000), [1n]);
});

test("only shard 0 expires leases", async () => {
  for (const [shard, expired] of [[1n], []].entries()) {
    const leader = new Leader();
    leader.settings = new ShardMachine(shard).machine.summary.settings;
    leader.apply(granted(1n, 100));
    assert.deepEqual(await leader.run(1000), expired);
  }
});
