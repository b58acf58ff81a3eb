/** Tests the leader of shard 1 against the real sequencer, with a network and a log that can stall. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { creating, outcomeOf, partOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import { put } from "../../../testing/mvcc/state.ts";
import type { Command, CommandResult } from "../../kv/index.ts";
import { type RaftStatus, toLogIndex, toTerm } from "../../raft/index.ts";
import { Deadline, ReplicaError } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import type { ReplicaOptions } from "../ports.ts";
import type { RequestOf } from "../rpc/calls.ts";
import { LockQueue } from "./lock-queue.ts";
import { Sequencer } from "./sequencer.ts";
import { Stamper } from "./stamper.ts";

class World {
  readonly store = new ShardedStore("m");
  readonly shard = this.store.shard(1);
  readonly stamper: Stamper;
  readonly locks: LockQueue;
  /** The number of revisions that each call to shard 0 asked for. */
  readonly calls: number[] = [];
  nowMs = 0;
  role: RaftStatus["role"] = "leader";
  /** Called with each response of shard 0, which waits for it. */
  onResponse = async (): Promise<void> => undefined;
  /** Called with each proposal of shard 1, before it's applied. */
  onProposal = async (_: Command): Promise<void> => undefined;
  /** Called when shard 1's leader asks its followers whether it still leads. */
  onConfirm = async (): Promise<void> => undefined;

  constructor() {
    const home = new Sequencer(this.#optionsOf(0));
    const call = async (_: string, request: RequestOf<"reserve">) => {
      this.calls.push(request.reservation.count);
      const response = await home.reserve(request, this.deadline());
      await this.onResponse();
      return response;
    };
    const options = this.#optionsOf(1);
    this.stamper = new Stamper(
      options,
      () => ({ call }),
      () => undefined,
    );
    this.locks = new LockQueue(options, this.stamper);
  }

  write(command: Command, isPatient = true): Promise<CommandResult> {
    return this.locks.propose({ command, writer: null }, this.deadline(), isPatient);
  }

  deadline(): Deadline {
    return new Deadline(this.#optionsOf(0).runtime, 1000);
  }

  #optionsOf(number: number): ReplicaOptions {
    const shard = this.store.shard(number);
    const replica = {
      reader: shard.reader,
      stopRolledBack: assert.fail,
      position: () => ({
        raft: { role: this.role, term: shard.term },
        state: shard.machine.summary,
      }),
      readBarrier: async () => {
        if (number > 0) await this.onConfirm();
        return toLogIndex(0);
      },
      propose: async (command: Command) => {
        if (number > 0) await this.onProposal(command);
        const result = shard.append(command);
        if (number > 0) this.locks.onApplied();
        return result;
      },
    };
    return {
      ...{ shard: number, clusterId: String(number).repeat(32) },
      ...{ driver: () => replica, port: () => replica },
      runtime: {
        ...realRuntime,
        monotonicMs: () => this.nowMs,
        defer: queueMicrotask,
      },
      log: { info: () => undefined, warn: () => undefined },
    };
  }
}

/** Reports whether a promise still waits after everything that can run has run. */
function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), nextTurn(true)]);
}

test("the writes that arrive during a call to shard 0 share the next one", async () => {
  const world = new World();
  const first = world.store.home.revision + 1;
  const response = Promise.withResolvers<void>();
  world.onResponse = () => response.promise;
  const writes = [world.write(put("m", "v"))];
  await nextTurn();
  world.store.write(0, put("a", "v"));
  writes.push(...["n", "o", "p"].map((key) => world.write(put(key, "v"))));
  response.resolve();
  const revisions = (await Promise.all(writes)).map(({ revision }) => revision - first);
  assert.deepEqual(revisions, [0, 2, 3, 4]);
  assert.deepEqual(world.calls, [1, 3]);
});

test("a barrier closes the store's revision, and writes to no log once shard 0 knows the leader", async () => {
  const world = new World();
  await world.write(put("m", "v"));
  const { revision } = world.store.write(0, put("a", "v"));
  const indexes = () => world.store.shards.map(({ machine }) => machine.summary.appliedIndex);
  const before = indexes();
  await world.stamper.barrier(world.deadline());
  assert.deepEqual([world.stamper.closed, indexes()], [revision, before]);
  await world.stamper.logClosed();
  assert.equal(world.shard.revision, revision);
});

test("a barrier waits for earlier writes that have a revision but aren't applied yet", async () => {
  const world = new World();
  const log = Promise.withResolvers<void>();
  world.onProposal = () => log.promise;
  const write = world.write(put("m", "v"));
  await nextTurn();
  const barrier = world.stamper.barrier(world.deadline());
  assert.deepEqual([await isPending(barrier), world.stamper.closed], [true, 0]);
  log.resolve();
  await barrier;
  assert.equal(world.stamper.closed, (await write).revision);
});

test("a write with an unknown outcome can't be applied after a barrier has closed its revision", async () => {
  const world = new World();
  const lost: Command[] = [];
  world.onProposal = async (command) => {
    if (lost.push(command) === 1) throw new ReplicaError("OUTCOME_UNKNOWN", "it timed out");
  };
  await assert.rejects(world.write(put("m", "v")), { code: "OUTCOME_UNKNOWN" });
  await world.stamper.barrier(world.deadline());
  assert.equal(outcomeOf(world.shard.append(lost[0] ?? assert.fail())), "WRONG_SHARD");
});

test("a barrier applies all earlier decisions, even if they need several responses", async () => {
  const world = new World();
  const { store } = world;
  for (let lease = 1n; lease <= 300n; lease += 1n) {
    store.home.apply({ type: "grantLease", lease, ttlMs: 1, owner: "", leasesMax: 1000 });
    store.home.step({ type: "attach", shard: 1, leases: [{ lease, prefix: "" }] });
  }
  await world.stamper.barrier(world.deadline());
  assert.deepEqual([world.shard.machine.summary.leases, world.calls], [300, [0, 0]]);
});

test("neither a write nor a barrier overtakes a decision whose proposal was rejected", async () => {
  const world = new World();
  world.store.prepare(1, 7, partOf(["m"]));
  const { revision } = world.store.commit(7);
  const rejections = [new ReplicaError("OVERLOADED", "the queue is full")];
  world.onProposal = async () => assert.ifError(rejections.pop());
  const [write, barrier] = [world.write(put("n", "v")), world.stamper.barrier(world.deadline())];
  await assert.rejects(barrier, { code: "NO_LEADER" });
  assert.equal(outcomeOf(await write), "WRONG_SHARD");
  assert.equal(outcomeOf(await world.write(put("n", "v"))), "put");
  assert.equal(world.store.modRevision(1, "m"), revision);
});

test("a write to a locked key waits without calling shard 0, and follows the part's commit", async () => {
  const world = new World();
  world.store.prepare(1, 7, creating("m"));
  const write = world.write(put("m", "v"));
  assert.ok(await isPending(write));
  const { length } = world.calls;
  world.locks.tick();
  assert.deepEqual([await isPending(write), world.calls.length], [true, length]);
  const { revision } = world.store.commit(7);
  await world.stamper.barrier(world.deadline());
  assert.partialDeepStrictEqual(await write, { revision: revision + 1, created: false });
});

test("a write to a locked key goes on after an abort, or fails at its deadline", async () => {
  const world = new World();
  world.store.prepare(1, 7, creating("m"));
  world.store.prepare(1, 8, creating("n"));
  const [freed, stuck] = [world.write(put("m", "v")), world.write(put("n", "v"))];
  await nextTurn();
  await world.write({ type: "shard", step: { type: "abort", id: 7 } });
  assert.equal(outcomeOf(await freed), "put");
  assert.ok(await isPending(stuck));
  world.nowMs = 1000;
  world.locks.tick();
  assert.equal(outcomeOf(await stuck), "LOCKED");
});

test("a write that waits for a lock fails without effect once its leader is deposed", async () => {
  const world = new World();
  world.store.prepare(1, 7, creating("m"));
  const write = world.write(put("m", "v"));
  assert.ok(await isPending(write));
  world.role = "follower";
  world.locks.tick();
  await assert.rejects(write, { code: "NO_LEADER" });
});

test("a part that is sent again doesn't wait for its own locks, even behind other writes", async () => {
  const world = new World();
  const step = { type: "prepare", id: 7, snapshot: 0, holdMs: 1, part: creating("m") } as const;
  await world.write({ type: "shard", step });
  assert.ok(await isPending(world.write(put("m", "v"))));
  assert.equal(outcomeOf(await world.write({ type: "shard", step })), "settings");
});

test("a part that must not wait gives up on an undecided part's lock, but not on a committed one's", async () => {
  const world = new World();
  world.store.prepare(1, 7, creating("m"));
  const step = { type: "prepare", id: 8, snapshot: 0, holdMs: 1, part: partOf(["m"]) } as const;
  assert.equal(outcomeOf(await world.write({ type: "shard", step }, false)), "LOCKED");
  world.store.commit(7);
  assert.equal(outcomeOf(await world.write({ type: "shard", step }, false)), "settings");
});

test("an expiry of parts applies one that has committed, and makes the commit of the others fail", async () => {
  const world = new World();
  const { store } = world;
  const snapshot = store.home.revision;
  store.prepare(1, 7, partOf(["m"]));
  store.prepare(1, 8, partOf(["n"]));
  const { revision } = store.commit(7, { snapshot });
  await world.write({ type: "shard", step: { type: "expire", watermark: snapshot + 1 } });
  assert.equal(store.modRevision(1, "m"), revision);
  assert.equal(outcomeOf(store.commit(8, { snapshot, shards: [1] })), "CONFLICT");
  assert.equal(outcomeOf(await world.write(put("n", "v"))), "put");
});

test("a replaced leader serves no read, but the leader of a rebuilt shard with a lower term does", async () => {
  const world = new World();
  world.store.reserve(1, { term: 5 });
  world.onConfirm = () => Promise.reject(new ReplicaError("NO_LEADER", "no quorum responds"));
  await assert.rejects(world.stamper.barrier(world.deadline()), { code: "NO_LEADER" });
  assert.equal(world.stamper.closed, 0);
  world.onConfirm = async () => undefined;
  await world.stamper.barrier(world.deadline());
  assert.equal(world.stamper.closed, world.store.home.revision);
});

test("revisions that were reserved in an earlier term aren't used", async () => {
  const world = new World();
  world.onResponse = async () => {
    world.shard.term = toTerm(2);
  };
  await assert.rejects(world.write(put("m", "v")), { code: "NO_LEADER" });
  world.role = "follower";
  await assert.rejects(world.stamper.barrier(world.deadline()), { code: "NO_LEADER" });
  assert.equal(world.store.modRevision(1, "m"), 0);
});

test("if shard 0 hangs, requests fail at their deadline, and its late response writes nothing", async () => {
  const world = new World();
  const response = Promise.withResolvers<void>();
  world.onResponse = () => response.promise;
  const requests = [world.write(put("m", "v")), world.stamper.barrier(world.deadline())];
  await nextTurn();
  requests.push(world.write(put("n", "v")));
  world.nowMs = 1000;
  world.stamper.tick();
  await Promise.all(requests.map((one) => assert.rejects(one, { code: "SHARD_UNAVAILABLE" })));
  response.resolve();
  await nextTurn();
  assert.equal(world.shard.machine.summary.keys, 0);
});

test("while a backup has paused shard 0, writes wait and reads go on", async () => {
  const world = new World();
  const { revision } = world.store.home.step({ type: "pause" });
  const write = world.write(put("m", "v"));
  await world.stamper.barrier(world.deadline());
  assert.deepEqual([await isPending(write), world.stamper.closed], [true, revision]);
  world.store.home.step({ type: "resume", revision });
  world.stamper.tick();
  assert.equal((await write).revision, revision + 1);
});
