import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import type { ShardStep } from "../../kv/index.ts";
import { Deadline } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import type { Topology } from "../routing/topology.ts";
import { Signal } from "../tasks.ts";
import { Backups } from "./backups.ts";
import { OPEN_SNAPSHOTS_MAX, OpenSnapshots, SNAPSHOT_IDLE_MS } from "./open-snapshots.ts";

/** Creates two directly called shards, on a clock that only the test and sleeps advance. */
function makeStore() {
  const world = {
    nowMs: 0,
    opened: 0,
    closed: 0,
    beforeOpen: async (): Promise<void> => undefined,
  };
  const runtime = {
    monotonicMs: () => world.nowMs,
    after: (ms: number, done: () => void) => {
      world.nowMs += ms;
      done();
    },
  };
  const setup = { runtime, electionTimeoutMs: 700 } as unknown as ShardsOptions;
  const makeShard = (number: number) => {
    const shard = new ShardMachine(number);
    const snapshots = new OpenSnapshots({
      runtime,
      openSnapshot: async () => {
        world.opened += 1;
        await world.beforeOpen();
        const backup = shard.machine.exportBackup();
        const close = (): void => {
          world.closed += 1;
        };
        return { ...backup, next: (done) => done(backup.next()), close };
      },
    });
    const call = (method: string, pause: number) =>
      method === "openSnapshot" ? snapshots.open(pause) : snapshots.close(pause);
    return {
      ...{ number, snapshots, position: shard },
      links: [{ address: {}, report: {}, problem: null, call }],
      refresh: () => undefined,
      sync: () => undefined,
      step: async (step: ShardStep) => shard.step(step),
    };
  };
  const home = makeShard(0);
  const deadline = (ms: number) => new Deadline(setup.runtime, ms);
  const changed = new Signal();
  const topology = { home, own: home, shards: [home, makeShard(1)], deadline, changed };
  return {
    world,
    home,
    changed,
    deadline,
    backups: new Backups(setup, topology as unknown as Topology),
  };
}

test("if pausing writes for a backup takes too long, the backup discards its snapshots and starts over", async () => {
  const { world, home, backups, deadline } = makeStore();
  world.beforeOpen = async () => {
    if (world.opened > 1) return;
    assert.equal(await backups.endOverduePause(), false);
    world.nowMs += 501;
    assert.equal(await backups.endOverduePause(), true);
  };
  assert.equal((await backups.open(deadline(5000)))?.parts.length, 2);
  assert.deepEqual([world.opened, world.closed, home.position.state.pausedAt], [4, 2, 0]);
});

test("a backup starts over as soon as its pause has ended, without waiting for a stalled shard", async () => {
  const { world, changed, backups, deadline } = makeStore();
  const stall = Promise.withResolvers<void>();
  world.beforeOpen = async () => {
    if (world.opened > 1) return;
    await backups.endOverduePause();
    world.nowMs += 501;
    await backups.endOverduePause();
    changed.notify();
    await stall.promise;
  };
  assert.equal((await backups.open(deadline(2000)))?.parts.length, 2);
  stall.resolve();
  await nextTurn();
  assert.deepEqual([world.opened, world.closed], [4, 2]);
});

test("during a backup, a member can resend a snapshot chunk, limits its open snapshots, and closes idle ones", async () => {
  const { world, home } = makeStore();
  const { snapshots } = home;
  for (let pause = 0; pause < OPEN_SNAPSHOTS_MAX; pause += 1) await snapshots.open(pause);
  await assert.rejects(snapshots.open(99), { code: "OVERLOADED" });
  world.nowMs += SNAPSHOT_IDLE_MS + 1;
  const chunk = await snapshots.read({ pause: 0, sequence: 0 });
  snapshots.tick();
  assert.deepEqual(await snapshots.read({ pause: 0, sequence: 0 }), chunk);
  await assert.rejects(snapshots.read({ pause: 0, sequence: 2 }), /no longer open/);
  await assert.rejects(snapshots.read({ pause: 1, sequence: 0 }), /no longer open/);
  assert.equal(world.closed, OPEN_SNAPSHOTS_MAX - 1);
});

test("a sharded backup that times out is retried with a longer write pause, and later backups start short again", async () => {
  const { world, backups, deadline } = makeStore();
  world.beforeOpen = async () => {
    if (world.opened % 2 === 0) return;
    await backups.endOverduePause();
    world.nowMs += 1500;
    await backups.endOverduePause();
  };
  for (const opened of [6, 12]) {
    await backups.open(deadline(30_000));
    assert.equal(world.opened, opened);
    world.nowMs += 3_600_000;
  }
});
