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
    const roleOf = ({ nodeProcess }: ServiceNode) => nodeProcess.watch.status?.role ?? "";
    const nodes = [...calls.nodes.values()].sort((a, b) => roleOf(a).localeCompare(roleOf(b)));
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

  grant(user: User = RED): Promise<bigint> {
    return this.send(
      this.follower,
      ({ leases }, context) => leases.grant(context, null, 600_000),
      user,
    );
  }

  /** Returns the round trips of a task that starts in a quiet store, rounded to a quarter. */
  async count(task: () => Promise<unknown>, afterMs = 0): Promise<number> {
    const { queue, sleep } = this.calls.world;
    await sleep(4 * ROUND_TRIP_MS + afterMs);
    const startUs = queue.nowUs;
    await task();
    return Math.round((queue.nowUs - startUs) / 250 / ROUND_TRIP_MS) / 4;
  }

  /** Returns the round trips of the slowest of 20 calls, five of which are in flight at a time. */
  async overlapping(node: ServiceNode, method: Method<unknown>): Promise<number> {
    const counts = Array.from({ length: 20 }, (_, at) =>
      this.count(() => this.send(node, method), (at * ROUND_TRIP_MS) / 5),
    );
    return Math.max(...(await Promise.all(counts)));
  }
}

function scripted(title: string, script: (members: DistantMembers) => Promise<void>): void {
  test(title, async () => {
    const scenario = {
      diskUs: 100,
      utilization: 0,
      isAudited: false,
      queueBytes: 2 ** 20,
      memoryBudgetBytes: 2 ** 24,
    };
    const violation = await simulateScript(
      await loadSystem(shippedSource),
      scenario,
      async (calls) => {
        // The leader raises the feature version within a second.
        await calls.world.sleep(2000);
        await script(new DistantMembers(calls));
      },
    );
    assert.ifError(violation);
  });
}

scripted(
  "puts and gets take one round trip at any member, also while they overlap",
  async (members) => {
    for (const node of [members.leader, members.follower]) {
      const counts = [putting(), getting].map((method) => members.overlapping(node, method));
      assert.deepEqual(await Promise.all(counts), [1, 1]);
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
  assert.equal(await members.count(put), 0.5);
});

scripted("using or renewing a lease takes one round trip at a follower", async (members) => {
  const lease = await members.grant();
  const methods: readonly Method<unknown>[] = [
    putting({ lease }),
    ({ leases }, context) => leases.renew(context, lease),
    ({ leases }, context) => leases.renewAll(context, [lease]),
  ];
  for (const method of methods)
    assert.equal(await members.overlapping(members.follower, method), 1);
});

scripted("taking a free lock and passing it on take one round trip each", async (members) => {
  const { follower, other } = members;
  const [first, second] = [await members.grant(), await members.grant()];
  const removal = { type: "delete", key, condition } as const;
  const take = async () =>
    Object.assign(removal, { key: (await members.send(follower, locking(first))).key });
  assert.equal(await members.count(take), 1);
  const next = members.send(other, locking(second));
  const unlock: Method<unknown> = ({ keys }, context) => keys.write(context, removal);
  assert.equal(await members.count(() => Promise.all([next, members.send(follower, unlock)])), 1);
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
      await assert.rejects(members.send(members.follower, use(lease), CLERK), /FORBIDDEN/, name);
      await foreign;
      await members.send(members.follower, ({ leases }, context) => leases.revoke(context, lease));
      await members.calls.world.sleep(2000);
    }
  },
);
