/** Counts the round trips between three members that a tenant's calls take. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromBound } from "../../../node/src/kv/index.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import type { Calls, Method } from "./calls.test-kit.ts";
import type { ServiceNode } from "./node.test-kit.ts";
import { simulateScript } from "./simulation.test-kit.ts";
import { CLERK, RED, type User } from "./users.test-kit.ts";

const ROUND_TRIP_MS = 80;
const AMPLE = {
  diskUs: 100,
  utilization: 0,
  isAudited: false,
  queueBytes: 2 ** 20,
  memoryBudgetBytes: 2 ** 24,
};
const key = fromBound("a/0");
const condition = { type: "none" } as const;

function putting(fields: { key?: Uint8Array; lease?: bigint } = {}): Method<unknown> {
  return ({ keys }, context) =>
    keys.write(context, { type: "put", key, value: key, condition, ...fields });
}

function locking(lease: bigint): Method<{ readonly key: Uint8Array }> {
  return ({ locks }, _, call) => locks.acquire(call.context, { name: key, lease, value: null });
}

const getting: Method<unknown> = ({ keys }, context) =>
  keys.get(context, { key, revision: null, stale: null });

class DistantMembers {
  readonly leader: ServiceNode;
  readonly follower: ServiceNode;
  readonly other: ServiceNode;
  readonly calls: Calls;

  constructor(calls: Calls) {
    const { isSharded } = calls.world.scenario;
    const roleOf = ({ nodeProcess }: ServiceNode) => nodeProcess.watch.status?.role ?? "";
    const own = ({ nodeProcess }: ServiceNode) => !isSharded || nodeProcess.host.startsWith("s1");
    const nodes = [...calls.nodes.values()]
      .filter(own)
      .sort((a, b) => roleOf(a).localeCompare(roleOf(b)));
    [this.follower, this.other, this.leader] = nodes as [ServiceNode, ServiceNode, ServiceNode];
    this.calls = calls;
    calls.world.network.delayUs = () => 500 * ROUND_TRIP_MS;
  }

  async send<T>(node: ServiceNode, method: Method<T>, user: User = RED): Promise<T> {
    const options = {
      name: "call",
      access: "write",
      errors: ["FORBIDDEN", "LEASE_NOT_FOUND"],
    } as const;
    const patient = { ...options, timeoutMs: 5000, leavesAfterMs: Infinity };
    const { call, result } = await this.calls.send({ user, node }, patient, method);
    return result ?? assert.fail(call.code);
  }

  /** Compares round trips with those expected without shards. With shards, the limit is five. */
  expect(count: number, unsharded: number): void {
    if (this.calls.world.scenario.isSharded) assert.ok(count <= 5, `${count} round trips`);
    else assert.equal(count, unsharded);
  }

  /** Grants a lease. With shards, its first uses take longer, to make shard 1 its host. */
  async grant(user: User = RED): Promise<bigint> {
    const granting: Method<bigint> = ({ leases }, context) => leases.grant(context, null, 600_000);
    const lease = await this.send(this.follower, granting, user);
    if (this.calls.world.scenario.isSharded)
      for (const _ of [1, 2]) await this.send(this.follower, putting({ lease }), user);
    return lease;
  }

  /** Returns the round trips of a task that starts in a quiet store, rounded to a quarter. */
  async count(task: () => Promise<unknown>, afterMs = 0): Promise<number> {
    const { queue, sleep } = this.calls.world;
    await sleep(4 * ROUND_TRIP_MS + afterMs);
    const startUs = queue.nowUs;
    await task();
    return Math.round((queue.nowUs - startUs) / 250 / ROUND_TRIP_MS) / 4;
  }

  /** Returns the round trips of the median of six calls, a third of a round trip apart. */
  async overlapping(node: ServiceNode, method: Method<unknown>): Promise<number> {
    const counts = Array.from({ length: 6 }, (_, at) =>
      this.count(() => this.send(node, method), (at * ROUND_TRIP_MS) / 3),
    );
    return (await Promise.all(counts)).sort((a, b) => a - b)[2] ?? 0;
  }
}

/** Gives the keys to shard 1, and waits until the feature version is 2. */
async function prepare({ world, nodes }: Calls): Promise<void> {
  await world.sleep(5000);
  const { shards } = nodes.get("s0n1") ?? assert.fail();
  await shards?.admin.move(fromBound(RED.namespace), 1, shards.topology.deadline(5000));
  await world.sleep(5000);
}

/** Runs a script on a store without shards, and on the members of shard 1 of another one. */
function scripted(title: string, script: (members: DistantMembers) => Promise<void>): void {
  test(title, async () => {
    const system = await loadSystem(shippedSource);
    const play = (calls: Calls) => prepare(calls).then(() => script(new DistantMembers(calls)));
    for (const isSharded of [false, true])
      assert.ifError(await simulateScript(system, { ...AMPLE, isSharded }, play));
  });
}

scripted(
  "puts and gets take one round trip at any member, also while they overlap",
  async (members) => {
    for (const node of [members.leader, members.follower]) {
      for (const method of [putting(), getting]) {
        await members.send(node, method);
        members.expect(await members.overlapping(node, method), 1);
      }
    }
  },
);

scripted("a follower's watch sees the leader's put after half a round trip", async (members) => {
  const event = members.send(members.follower, async ({ watches }, context) => {
    const watch = await watches.open(context, {
      range: { start: key, end: null },
      from: null,
      only: null,
    });
    return await watch.next(context);
  });
  const put = () => Promise.race([event, members.send(members.leader, putting())]);
  members.expect(await members.count(put), 0.5);
});

scripted("using or renewing a lease takes one round trip at a follower", async (members) => {
  const lease = await members.grant();
  const methods: readonly Method<unknown>[] = [
    putting({ lease }),
    ({ leases }, context) => leases.renew(context, lease),
    ({ leases }, context) => leases.renewAll(context, [lease]),
  ];
  for (const method of methods)
    members.expect(await members.overlapping(members.follower, method), 1);
});

scripted("taking a free lock and passing it on take one round trip each", async (members) => {
  const { follower, other } = members;
  const [first, second] = [await members.grant(), await members.grant()];
  const removal = { type: "delete", key, condition } as const;
  const take = async () =>
    Object.assign(removal, { key: (await members.send(follower, locking(first))).key });
  members.expect(await members.count(take), 1);
  const next = members.send(other, locking(second));
  const unlock: Method<unknown> = ({ keys }, context) => keys.write(context, removal);
  members.expect(await members.count(() => Promise.all([next, members.send(follower, unlock)])), 1);
});

const USES: Readonly<Record<string, (lease: bigint) => Method<unknown>>> = {
  put: (lease) => putting({ lease }),
  lock: locking,
  renewal: (lease) => (service, context) => service.leases.renew(context, lease),
};

scripted(
  "a foreign key forbids a lease's use before the follower has applied it",
  async (members) => {
    for (const [name, use] of Object.entries(USES)) {
      const lease = await members.grant(CLERK);
      await members.calls.world.sleep(ROUND_TRIP_MS);
      const foreign = members.send(members.leader, putting({ key: fromBound("b/0"), lease }));
      // A router has an old copy of the lease, however long it waits.
      if (members.calls.world.scenario.isSharded) await foreign;
      await assert.rejects(members.send(members.follower, use(lease), CLERK), /FORBIDDEN/, name);
      await foreign;
      await members.send(members.follower, ({ leases }, context) => leases.revoke(context, lease));
      await members.calls.world.sleep(2000);
    }
  },
);

for (const other of ["stalls too", "is paused"]) {
  test(`a renewed lease lasts while one follower's disk stalls and the other ${other}`, async () => {
    const script = async (members: DistantMembers): Promise<void> => {
      const { leader, follower, calls } = members;
      const lease = await members.send(leader, ({ leases }, context) =>
        leases.grant(context, null, 1500),
      );
      follower.machine.disk.stall(3_000_000, "log");
      if (other === "is paused") members.other.machine.pause();
      else members.other.machine.disk.stall(3_000_000, "log");
      const put = members.send(leader, putting());
      await calls.world.sleep(10);
      for (let renewals = 0; renewals < 8; renewals += 1) {
        const startUs = calls.world.queue.nowUs;
        await members.send(leader, ({ leases }, context) => leases.renew(context, lease));
        if (other === "stalls too") assert.ok(calls.world.queue.nowUs - startUs < 500_000);
        await calls.world.sleep(400);
      }
      await put;
    };
    const play = (calls: Calls) => prepare(calls).then(() => script(new DistantMembers(calls)));
    assert.ifError(await simulateScript(await loadSystem(shippedSource), AMPLE, play));
  });
}
