/**
 * Tests `planRecovery` on real state machines, after random moves. Survivors are from any earlier
 * moment, the intact shards keep working, and plans are interrupted or arrive late.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ALL_KEYS,
  acceptsWrites,
  covers,
  hasKey,
  type Interval,
  type Move,
  newestMap,
  owns,
  prefixInterval,
  type ShardMap,
  type ShardStep,
} from "../../../node/src/kv/index.ts";
import { nextOwnStep, nextTargetAction } from "../../../node/src/shards/moves/plan.ts";
import { planRecovery, type RecoveryPlan } from "../../../node/src/shards/recovery.ts";
import { ShardMachine } from "../../../node/testing/mvcc/shard-machine.ts";
import { Random } from "../random.test-kit.ts";

const NUMBERS = [0, 1, 2];
const KEYS = ["a/", "b/"];
const SEEDS = 150;

/** A test shard: a real state machine, and the expected value of each of its keys. */
class Shard extends ShardMachine {
  readonly values = new Map<string, number>();
  readonly #log: ((shard: Shard) => unknown)[] = [];
  clusterId = String(this.state.shard).repeat(32);

  set(key: string, value: number): void {
    this.#log.push((shard) => shard.set(key, value));
    this.values.set(key, value);
  }

  propose(step: ShardStep): boolean {
    const [garbage] = this.state.garbage;
    if (this.step(step).type === "failed") return false;
    this.#log.push((shard) => shard.propose(step));
    if (step.type === "purge" && garbage)
      for (const key of KEYS) if (hasKey(garbage, key)) this.values.delete(key);
    return true;
  }

  salvage(missed: number): Shard {
    const survivor = new Shard(this.state.shard, NUMBERS.length);
    for (const entry of this.#log.slice(0, Math.max(KEYS.length, this.#log.length - missed)))
      entry(survivor);
    survivor.clusterId = `f${this.clusterId.slice(1)}`;
    return survivor;
  }
}

class Store {
  /** The shards that the shard map lists. */
  shards = NUMBERS.map((number) => new Shard(number, NUMBERS.length));
  readonly latest = new Map(KEYS.map((key) => [key, 0]));
  lost: readonly number[] = [];
  copies = true;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    for (const key of KEYS) this.at(0).set(key, 0);
  }

  at(number: number): Shard {
    return this.shards[number] ?? assert.fail();
  }

  ownersOf(key: string): readonly number[] {
    return NUMBERS.filter((one) => !this.lost.includes(one)).filter((one) =>
      owns(this.at(one).state, prefixInterval(key)),
    );
  }

  work(steps: number): void {
    const running = this.shards.filter((_, number) => !this.lost.includes(number));
    for (let step = 0; step < steps && running.length > 0; step += 1) {
      const shard = this.#random.pick(running);
      this.#write(shard, this.#random.pick(KEYS));
      this.#lead(shard);
      if (shard.state.shard === 0) this.#coordinate(shard.state.map);
      for (const key of KEYS) assert.ok(this.ownersOf(key).length <= 1, `${key} has two owners`);
    }
  }

  #write(shard: Shard, key: string): void {
    if (!acceptsWrites(shard.state, prefixInterval(key))) return;
    const value = shard.values.get(key) ?? 0;
    assert.equal(value, this.latest.get(key) ?? value, `${key} has lost a write`);
    shard.set(key, value + 1);
    this.latest.set(key, value + 1);
  }

  #lead(shard: Shard): void {
    const states = this.shards.map(({ state }) => state);
    const facts = { states, own: shard.state, map: newestMap(states.map(({ map }) => map)) };
    const own = nextOwnStep({ ...facts, isFreezeOverdue: false, forgottenRevision: 0, nowMs: 0 });
    const action = nextTargetAction({ ...facts, revision: revisionOf(shard), mayFreeze: true });
    if (own !== null) shard.propose(own);
    else if (action?.type === "copy") this.#copy(shard, action.incoming.move);
    else if (action && !this.lost.includes(action.shard))
      this.at(action.shard).propose(action.step);
  }

  #copy(target: Shard, { id: move, from, start }: Move): void {
    if (this.lost.includes(from) || !this.copies) return;
    const { steps, cursor: before } = target.state.incoming ?? assert.fail();
    const cursor = { ...before, revision: revisionOf(this.at(from)) + 1, isCaughtUp: true };
    target.set(start, this.at(from).values.get(start) ?? 0);
    target.propose({ type: "copy", move, steps, batch: { changes: [], records: [], cursor } });
  }

  #coordinate(map: ShardMap): void {
    const version = map.version + 1;
    const set = (move: Move | null) =>
      this.at(0).propose({ type: "configure", shard: 0, map: { ...map, version, move } });
    if (map.move !== null) {
      const { decided, garbage } = this.at(map.move.from).state;
      if (decided.move === map.move.id && garbage.length === 0) set(null);
      return;
    }
    const [key, to] = [this.#random.pick(KEYS), this.#random.pick(NUMBERS)];
    const [from = to] = this.ownersOf(key);
    // Starts far fewer moves while a shard is lost, as only an administrator would start one.
    if (from === to || (this.lost.length > 0 && this.#random.chance(0.8))) return;
    const rest = { reason: "manual", size: { keys: 0, bytes: 0 }, startedAtMs: 0 } as const;
    set({ ...prefixInterval(key), id: version, from, to, ...rest });
  }
}

function revisionOf({ machine }: Shard): number {
  return machine.summary.revision;
}

function plan(shards: readonly Shard[]): RecoveryPlan {
  const candidates = shards.map(({ clusterId, state }) => ({ clusterId, state, members: [] }));
  return planRecovery(candidates, Math.max(...shards.map(revisionOf)) + 1);
}

/** Recovers lost shards with interleaved callers. @returns the key ranges that lost keys */
function recover(store: Store, shards: readonly Shard[], random: Random): readonly Interval[] {
  const incomplete: Interval[] = [];
  const callers: RecoveryPlan["steps"][number][][] = [[], []];
  for (let turn = 0; plan(shards).replaced.length > 0; turn += 1) {
    assert.ok(turn < 1000, "the recovery is stuck");
    store.work(random.pick([0, 0, 1, 5]));
    const steps = random.pick(callers.slice(0, turn < 30 ? 2 : 1));
    const next = steps.shift();
    if (next === undefined) {
      const planned = plan(shards);
      steps.push(...planned.steps);
      incomplete.push(...planned.incomplete);
    } else if (!shards[next.shard]?.propose(next.step) || random.chance(0.1)) steps.length = 0;
  }
  [store.shards, store.lost, store.copies] = [[...shards], [], true];
  assert.ok(
    covers(
      shards.flatMap(({ state }) => [...state.owned, ...state.past]),
      ALL_KEYS,
    ),
  );
  for (const key of KEYS) {
    const isThere = store.ownersOf(key).every((owner) => store.at(owner).values.has(key));
    assert.ok(isThere || incomplete.some((one) => hasKey(one, key)), `${key} is silently gone`);
  }
  for (const steps of callers) {
    store.work(random.pick([0, 5]));
    steps.every(({ shard, step }) => store.at(shard).propose(step));
  }
  return incomplete;
}

function simulate(random: Random): void {
  const store = new Store(random);
  store.work(random.integer(0, 120));
  store.lost = random.pick([[0], [0], [1], [2], [0, 1], [1, 2], NUMBERS]);
  // In half of the runs, copying a range between shards stalls, as after a compaction.
  store.copies = random.chance(0.5);
  const missedMax = random.pick([0, 5, 60]);
  const shards = store.shards.map((shard, number) =>
    store.lost.includes(number) ? shard.salvage(random.integer(0, missedMax)) : shard,
  );
  for (const key of KEYS) {
    if (missedMax > 0 && store.ownersOf(key).length === 0) store.latest.delete(key);
  }
  const incomplete = recover(store, shards, random);
  if (missedMax === 0) assert.deepEqual(incomplete, []);
  const { version } = store.at(0).state.map;
  const before = new Map(store.latest);
  const isIdle = (key: string): boolean => store.latest.get(key) === before.get(key);
  for (let turn = 0; store.at(0).state.map.version < version + 4 || KEYS.some(isIdle); turn += 1) {
    assert.ok(turn < 1000, "later moves or writes are stuck");
    store.work(1);
  }
}

test("after shards are recovered, each key belongs to one shard, and only writes that no surviving member had are lost", () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    try {
      simulate(new Random(seed));
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause });
    }
  }
});
