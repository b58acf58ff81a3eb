/** Leases while leaders die, in simulated time: none ends early, and none lasts much longer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { Command, CommandResult } from "../../node/src/kv/index.ts";
import { SAMPLE_IMPORT, SAMPLE_LEASE } from "../../node/testing/kv/sample-import.ts";
import { isLong } from "../budget.test-kit.ts";
import { startTrio, WITHIN_US } from "./three-nodes.test-kit.ts";

const LEASE = 2n ** 64n - 1n;
const TTL_MS = 2000;
const DEADLINE_MS = 500;
const KEY = Buffer.from("leased");

class Owner {
  readonly #trio: VirtualCluster;
  /** When the last renewal was sent that a leader has confirmed. */
  renewedAtMs = 0;

  constructor(trio: VirtualCluster) {
    this.#trio = trio;
  }

  get nowMs(): number {
    return this.#trio.time.nowUs / 1000;
  }

  /** Runs the simulation until a promise settles, and returns its value or error. */
  async wait<T>(promise: Promise<T>): Promise<T | Error> {
    let end: { readonly value: T | Error } | null = null;
    promise.then(
      (value) => {
        end = { value };
      },
      (error: Error) => {
        end = { value: error };
      },
    );
    await this.#trio.time.runUntil(() => end !== null, WITHIN_US);
    return (end as unknown as { readonly value: T | Error }).value;
  }

  async propose(command: Command): Promise<CommandResult> {
    const [at = 0] = this.#trio.living;
    const result = await this.wait(
      this.#trio.replica(at).propose(command, this.#trio.replica(at).deadline(10_000)),
    );
    if (result instanceof Error) throw result;
    return result;
  }

  /** Keeps renewing the lease for the given time, through each node in turn. */
  async renew(forMs: number): Promise<void> {
    const endMs = this.nowMs + forMs;
    for (let round = 0; this.nowMs < endMs; round += 1) {
      const { living } = this.#trio;
      const replica = this.#trio.replica(living[round % living.length] ?? 0);
      const sentAtMs = this.nowMs;
      const left = await this.wait(
        replica.lease({ lease: LEASE, renews: true }, replica.deadline(DEADLINE_MS)),
      );
      if (typeof left === "number") {
        assert.equal(left, TTL_MS, `renewed ${sentAtMs - this.renewedAtMs} ms after the last one`);
        this.renewedAtMs = sentAtMs;
      }
      await this.#trio.time.pass(100_000);
    }
  }

  hasKey(key = KEY): boolean {
    const [at = 0] = this.#trio.living;
    return this.#trio.replica(at).reader.getMany([key])[0] !== undefined;
  }
}

async function startWithLease(): Promise<{ readonly trio: VirtualCluster; readonly owner: Owner }> {
  const trio = await startTrio();
  const owner = new Owner(trio);
  const grant = {
    type: "grantLease",
    lease: LEASE,
    ttlMs: TTL_MS,
    owner: "",
    leasesMax: 9,
  } as const;
  assert.equal((await owner.propose(grant)).type, "granted");
  const condition = { type: "none" } as const;
  await owner.propose({ type: "put", key: KEY, value: KEY, lease: LEASE, condition });
  return { trio, owner };
}

test("a renewed lease survives leader changes, and expires on time once renewals stop", async () => {
  const { trio, owner } = await startWithLease();
  for (let death = 0; death < (isLong ? 5 : 2); death += 1) {
    await owner.renew(3 * TTL_MS);
    const leader = await trio.elect();
    trio.kill(leader, death % 2 === 0);
    await owner.renew(2 * TTL_MS);
    assert.ok(owner.hasKey(), `gone after leader ${death}`);
    trio.restart(leader);
  }
  const leader = await trio.elect();
  // Kills the leader. Its successor restarts the full TTL, so the lease ends late, not early.
  trio.kill(leader, true);
  await trio.time.runUntil(() => !owner.hasKey(), WITHIN_US);
  const lastedMs = owner.nowMs - owner.renewedAtMs;
  assert.ok(lastedMs >= TTL_MS, `it ended after ${lastedMs} ms`);
  assert.ok(lastedMs < 2 * TTL_MS, `it lasted for ${lastedMs} ms`);
});

const changes: Readonly<Record<string, (trio: VirtualCluster, owner: Owner) => Promise<void>>> = {
  "hand over": async (trio, owner) => {
    const leader = trio.replica(await trio.elect());
    await owner.wait(
      leader.admin({ type: "transferLeadership", target: null }, leader.deadline(DEADLINE_MS)),
    );
  },
  "are killed": async (trio) => {
    const leader = await trio.elect();
    trio.kill(leader, true);
    await trio.elect();
    trio.restart(leader);
  },
  "lose their unsynced state": async (trio) => {
    for (const at of [0, 1, 2]) trio.kill(at, true).states.crash(() => 0);
    for (const at of [0, 1, 2]) trio.restart(at);
    await trio.elect();
  },
};

for (const [what, change] of Object.entries(changes)) {
  test(`a lease survives while it's renewed, and expires once it isn't, even while leaders repeatedly ${what}`, async () => {
    const { trio, owner } = await startWithLease();
    const TERM_MS = TTL_MS / 5;
    for (let term = 0; term < (isLong ? 20 : 8); term += 1) {
      await change(trio, owner);
      // The lease is renewed only in some terms, so some leaders never see a renewal.
      if (term % 3 === 1) await owner.renew(TERM_MS);
      else await trio.time.pass(1000 * TERM_MS);
    }
    let ledMs = 0;
    for (; ledMs === 0 || owner.hasKey(); ledMs += TERM_MS) {
      assert.ok(ledMs <= 2 * TTL_MS, `it still exists after ${ledMs} ms with a leader`);
      await change(trio, owner);
      await trio.time.pass(1000 * TERM_MS);
    }
    assert.ok(owner.nowMs - owner.renewedAtMs >= TTL_MS);
  });
}

const changesOrNone: typeof changes = { ...changes, stay: async () => undefined };

for (const [what, change] of Object.entries(changesOrNone)) {
  test(`a data import blocks writes and lease expiry until it finishes (during the import, leaders ${what})`, async () => {
    const trio = await startTrio();
    const owner = new Owner(trio);
    const stray = { type: "put", key: KEY, value: KEY, condition: { type: "none" } } as const;
    const { remainingMs } = SAMPLE_LEASE;
    for (const command of SAMPLE_IMPORT) {
      const result = await owner.propose(command);
      assert.equal(result.type, "settings");
      if (command.step.type === "finish") break;
      await change(trio, owner);
      assert.deepEqual(await owner.propose(command), result, "a retry");
      const rival = { ...command, run: "another" };
      assert.partialDeepStrictEqual(await owner.propose(rival), { code: "IMPORT_CONFLICT" });
      assert.partialDeepStrictEqual(await owner.propose(stray), { code: "IMPORT_IN_PROGRESS" });
      await trio.time.pass(2000 * remainingMs);
    }
    const finishedAtMs = owner.nowMs;
    await change(trio, owner);
    assert.partialDeepStrictEqual(await owner.propose(stray), { type: "put", revision: 31 });
    await trio.time.runUntil(() => !owner.hasKey(Buffer.from("a")), WITHIN_US);
    const lastedMs = owner.nowMs - finishedAtMs;
    assert.ok(lastedMs >= remainingMs && lastedMs < 2 * remainingMs, `it lasted ${lastedMs} ms`);
  });
}
