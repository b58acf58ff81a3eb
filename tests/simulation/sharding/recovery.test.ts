/**
 * Tests `planRecovery` on real state machines, after random moves. Survivors are from any earlier
 * moment, the intact shards keep working, and plans are interrupted or arrive late.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ALL_KEYS,
  acceptsWrites,
  type Command,
  type CommandResult,
  covers,
  hasKey,
  type Interval,
  type Move,
  needsStamp,
  newestMap,
  owns,
  prefixInterval,
  type ShardMap,
  type ShardStep,
  type Stamp,
  unstamped,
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

  /**
   * Applies a command, which a survivor may then have too.
   * @returns its result
   */
  commit(command: Command): CommandResult {
    const [garbage] = this.state.garbage;
    const result = this.append(command);
    this.#log.push((shard) => shard.commit(command));
    const plain = unstamped(command);
    if (plain.type === "shard" && plain.step.type === "purge" && result.type !== "failed")
      for (const key of KEYS) if (garbage && hasKey(garbage, key)) this.values.delete(key);
    return result;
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

  /**
   * Proposes a step as a shard's leader does.
   * @returns whether it has succeeded
   */
  propose(shard: Shard, step: ShardStep): boolean {
    const command = { type: "shard", step } as const;
    if (shard.state.shard === 0 || !needsStamp(command))
      return shard.commit(command).type !== "failed";
    const stamp = this.#reserve(shard);
    return stamp !== null && shard.commit({ type: "stamped", stamp, command }).type !== "failed";
  }

  /** Has the intact shards apply their decisions, as `readPlan` does. */
  sync(): void {
    for (const number of NUMBERS.slice(1))
      if (!this.lost.includes(number)) this.#reserve(this.at(number));
  }

  /**
   * Takes a revision, and applies the decisions before it.
   * @returns null without shard 0
   */
  #reserve(shard: Shard): Stamp | null {
    if (this.lost.includes(0)) return null;
    const { term, revision: applied, state } = shard;
    const reservation = { shard: state.shard, term, applied, count: 1, watermark: 0 };
    const step = { type: "reserve", ...reservation, replacesTerm: 0 } as const;
    const { revision } = this.at(0).commit({ type: "shard", step });
    for (const queued of this.at(0).reader.decisions(state.shard, applied, 100)) {
      const stamp = { term, revision: queued.revision, after: 0 };
      shard.commit({ type: "stamped", stamp, command: { type: "shard", step: queued.decision } });
    }
    return { term, revision, after: 0 };
  }

  work(steps: number): void {
    const running = this.shards.filter((_, number) => !this.lost.includes(number));
    for (let step = 0; step < steps && running.length > 0; step += 1) {
      const shard = this.#random.pick(running);
      // A shard writes only after a call to shard 0, so it may learn of a handover much later.
      const calls = this.#random.chance(shard.state.frozen === null ? 0.8 : 0.05);
      const mayWrite = shard.state.shard === 0 || (calls && this.#reserve(shard) !== null);
      if (mayWrite) this.#write(shard, this.#random.pick(KEYS));
      this.#lead(shard);
      if (shard.state.shard === 0) this.#coordinate(shard.state.map);
      for (const key of KEYS) {
        const writers = running.filter(({ state }) => acceptsWrites(state, prefixInterval(key)));
        assert.ok(writers.length <= 1, `${key} has two owners`);
      }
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
    const action = nextTargetAction({ ...facts, mayFreeze: true });
    if (own !== null) this.propose(shard, own);
    else if (action?.type === "copy") this.#copy(shard, action.incoming.move);
    else if (action && !this.lost.includes(action.shard))
      this.propose(this.at(action.shard), action.step);
  }

  #copy(target: Shard, { id: move, from, start }: Move): void {
    if (this.lost.includes(from) || !this.copies) return;
    const { steps, cursor: before } = target.state.incoming ?? assert.fail();
    const cursor = { ...before, revision: this.at(from).revision + 1, isCaughtUp: true };
    target.set(start, this.at(from).values.get(start) ?? 0);
    this.propose(target, {
      type: "copy",
      move,
      steps,
      batch: { changes: [], records: [], cursor },
    });
  }

  #coordinate(map: ShardMap): void {
    const version = map.version + 1;
    const set = (move: Move | null) =>
      this.propose(this.at(0), { type: "configure", shard: 0, map: { ...map, version, move } });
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

function plan(shards: readonly Shard[]): RecoveryPlan {
  const candidates = shards.map(({ clusterId, state }) => ({ clusterId, state, members: [] }));
  return planRecovery(candidates, Math.max(...shards.map(({ revision }) => revision)) + 1);
}

/**
 * Recovers lost shards with interleaved callers.
 * @returns the key ranges that lost keys
 */
function recover(store: Store, shards: readonly Shard[], random: Random): readonly Interval[] {
  const incomplete: Interval[] = [];
  const callers: RecoveryPlan["steps"][number][][] = [[], []];
  for (let turn = 0; plan(shards).replaced.length > 0; turn += 1) {
    assert.ok(turn < 1000, "the recovery is stuck");
    store.work(random.pick([0, 0, 1, 5]));
    const steps = random.pick(callers.slice(0, turn < 30 ? 2 : 1));
    const next = steps.shift();
    if (next === undefined) {
      store.sync();
      const planned = plan(shards);
      steps.push(...planned.steps);
      incomplete.push(...planned.incomplete);
    } else if (!store.propose(shards[next.shard] ?? assert.fail(), next.step) || random.chance(0.1))
      steps.length = 0;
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
    steps.every(({ shard, step }) => store.propose(store.at(shard), step));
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
    const isOnLost = store.lost.some((one) => owns(store.at(one).state, prefixInterval(key)));
    if (missedMax > 0 && (isOnLost || store.ownersOf(key).length === 0)) store.latest.delete(key);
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
