/** Compares random writes over three shards with the same writes to an unsharded store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawChange, drawFrom, HARD_KEYS } from "../../../testing/kv/random-command.ts";
import { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import { outcomeOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import { assertSame, bytes, EVERYTHING, put, remove } from "../../../testing/mvcc/state.ts";
import {
  byStart,
  type Command,
  type CommandResult,
  clip,
  fromBound,
  type Interval,
  type ShardStep,
  toBound,
  toInterval,
  toRevision,
} from "../../kv/index.ts";
import { Deadline, type ScanRequest } from "../../replica/index.ts";
import type { SpanningCommand } from "./branch.ts";
import { type Router, SpanningWrite } from "./spanning-write.ts";

const LEASES = [1n, 2n];

/** Returns a router that calls the shards' state machines directly. */
function routerOf(store: ShardedStore, afterRead: () => void): Router {
  const shards = store.shards.map((shard, number) => ({
    number,
    position: shard.machine.summary,
    reach: () => undefined,
    step: async (step: ShardStep) => shard.step(step),
    call: async (_: string, { command }: { command: Command & { step: { id: number } } }) => {
      const result = shard.apply(command);
      if (number === 0) return result;
      return { result, vote: shard.reader.preparedPart(command.step.id) ?? null };
    },
  }));
  const route = (range: Interval) =>
    shards
      .flatMap((shard) =>
        clip(store.shard(shard.number).state.owned, range).map((one) => ({ ...one, shard })),
      )
      .sort(byStart);
  const scanAt = async (request: ScanRequest) => {
    const pages = route(toInterval(request)).map(({ shard, start, end }) => {
      const range = { start: fromBound(start), end: fromBound(end), revision: null };
      return store.shard(shard.number).reader.scan({ ...request, ...range });
    });
    const rows = (await Promise.all(pages)).flatMap((one) => ("rows" in one ? one.rows : []));
    afterRead();
    // Return short pages, so that a comparison needs several.
    return { type: "page", rows: rows.slice(0, 2), more: rows.length > 2 };
  };
  const { revision } = store.home;
  return {
    options: {
      runtime: { after: () => () => undefined, monotonicMs: () => 0, random: () => 0.5 },
      electionTimeoutMs: 700,
    },
    topology: { shards, home: shards[0], revision, route },
    reads: { snapshotOf: () => revision, scanAt },
    leases: { attach: () => 0 },
  } as unknown as Router;
}

/**
 * Executes a write. With `afterRead`, it makes only one attempt, and otherwise two, because a missing
 * lease is confirmed.
 * @returns null if it must be repeated
 */
async function attempt(
  store: ShardedStore,
  command: SpanningCommand,
  afterRead?: () => void,
): Promise<CommandResult | null> {
  const router = routerOf(store, afterRead ?? (() => undefined));
  const deadline = new Deadline(router.options.runtime, 1000);
  const write = new SpanningWrite(router, { command, mark: undefined, writer: null, deadline });
  const run = () => write.attempt(() => assert.fail());
  const outcome = (await run()) ?? (afterRead === undefined ? await run() : null);
  for (const shard of store.shards.keys()) if (shard > 0) store.deliver(shard);
  return outcome?.result ?? null;
}

/** Returns the records of some shards, and their events from a revision on, in the store's order. */
async function contentsOf(shards: readonly ShardMachine[], revision: number) {
  const pages = await Promise.all(shards.map(({ reader }) => reader.scan(EVERYTHING)));
  const events = shards.flatMap(({ reader }) => {
    const page = reader.events({ revision: toRevision(revision), sub: 0 }, 2 ** 20);
    return page.type === "events" ? page.events : assert.fail();
  });
  assert.equal(new Set(events.map(({ sub }) => sub)).size, events.length);
  return {
    rows: pages.flatMap((page) => (page.type === "page" ? page.rows : assert.fail())),
    events: events.sort((one, other) => one.sub - other.sub).map(({ sub: _, ...event }) => event),
  };
}

/** Raises a store's revision. */
function skipTo(store: ShardMachine, applied: number): void {
  const step = { shard: 1, term: 1, count: 0, applied, watermark: 0, replacesTerm: 0 };
  store.step({ type: "reserve", ...step });
}

test("a write over shards has the same result, records and order of events as on one shard", async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= 12; seed += 1) {
    const draw = drawFrom(seededRandom(seed));
    const cuts = [draw(8), 8 + draw(8)].map((at) => toBound(HARD_KEYS[at] ?? assert.fail()));
    const [store, single] = [new ShardedStore(...cuts), new ShardMachine(0, 1)];
    for (const lease of LEASES) {
      store.grant(lease, 1, 2);
      single.apply({ type: "grantLease", lease, ttlMs: 1000, owner: "", leasesMax: 9 });
    }
    for (let round = 0; round < 600; round += 1) {
      const { revision } = store.home;
      const command = drawChange(draw, revision);
      if (
        command.type !== "transaction" &&
        command.type !== "batch" &&
        command.type !== "deleteRange"
      )
        continue;
      const label = `seed ${seed}, round ${round}`;
      const result = (await attempt(store, command)) ?? assert.fail(label);
      skipTo(single, revision);
      const expected = single.apply(command);
      assertSame(result, expected, label);
      const [found, wanted] = [store.shards, [single]].map((one) => contentsOf(one, revision + 1));
      assertSame(await found, await wanted, label);
      outcomes.add(outcomeOf(result));
    }
    for (const { machine } of store.shards)
      assert.deepEqual(machine.summary.settings.ledger?.parts ?? [], []);
  }
  assert.deepEqual([...outcomes].sort(), [
    ...["CONFLICT", "DUPLICATE_KEY", "KEY_NOT_FOUND", "LEASE_NOT_FOUND", "RANGE_TOO_LARGE"],
    ...["REVISION_IN_FUTURE", "batch", "deleted", "transaction"],
  ]);
});

test("a transaction starts over if a key or a range changes after it was compared, whatever the branch", async () => {
  const write = { type: "put", key: bytes("z"), value: bytes(""), returnsPrevious: false } as const;
  for (const [shard, key] of ["b", "n"].entries()) {
    for (const range of [
      { start: bytes(key), end: null },
      { start: bytes("a"), end: bytes("y") },
    ]) {
      for (const operator of ["=", "!="] as const) {
        const store = new ShardedStore("m", "t");
        const command: SpanningCommand = {
          ...{ type: "transaction", keysMax: 9, bytesMax: 999, success: [write], failure: [write] },
          comparisons: [{ range, target: "version", operator, operand: 0 }],
        };
        assert.equal(await attempt(store, command, () => store.write(shard, put(key, "v"))), null);
        assert.equal(store.modRevision(2, "z"), 0);
        const succeeded = operator === "!=";
        assert.partialDeepStrictEqual(await attempt(store, command), { succeeded, changes: 1 });
      }
    }
  }
});

test("a transaction starts over if a key that its branch needs is deleted, since the other branch may now apply", async () => {
  const store = new ShardedStore("m");
  store.write(1, put("m", "v"));
  const range = { start: bytes("a"), end: null };
  const write = { type: "put", key: bytes("m"), value: bytes(""), returnsPrevious: false } as const;
  const command: SpanningCommand = {
    ...{ type: "transaction", keysMax: 9, bytesMax: 999, failure: [] },
    comparisons: [{ range, target: "version", operator: "=", operand: 0 }],
    success: [{ ...write, mustExist: true }],
  };
  const afterReads = [[], [() => store.write(0, put("a", "v")), () => store.write(1, remove("m"))]];
  const interfere = (): void => {
    for (const change of afterReads.shift() ?? []) change();
  };
  assert.equal(await attempt(store, command, interfere), null);
  assert.partialDeepStrictEqual(await attempt(store, command), { succeeded: false });
});
