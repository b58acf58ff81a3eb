/** Tests the locks and the durability of a shard's part of a write that spans shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { creating, outcomeOf, partOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import {
  assertSame,
  bytes,
  configurationEntry,
  members,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import { putIf, putOf, version } from "../../../testing/shards/commands.ts";
import { SnapshotImport } from "../../mvcc/snapshot/import.ts";
import { forceNewCluster } from "../../mvcc/snapshot/restore.ts";
import { prefixInterval } from "../shard/intervals.ts";
import { ledgerOf } from "../shard/ledger.ts";
import { type Command, type Guard, type Part, toRevision } from "../types.ts";
import { LEASE_KEY_BYTES_MAX } from "./lease.ts";
import { deletionBytesMax } from "./range-budget.ts";

const LIMITS = { keysMax: 9, bytesMax: 2 ** 20 };

function absent(key: string): Guard {
  const range = { start: bytes(key), end: null };
  return { comparison: { range, target: "version", operator: "=", operand: 0 }, holds: true };
}

function deleting(start: string, end: string): Part {
  const range = { start: bytes(start), end: bytes(end) };
  return partOf([], { writes: [{ sub: 0, write: { type: "delete", range } }] });
}

test("a prepared part changes no key, and blocks only writes to the keys that it guards or deletes", () => {
  const store = new ShardedStore("m");
  const shard = store.shard(1);
  const { revision } = shard;
  store.prepare(1, 7, partOf(["m"], { guards: [absent("n")] }));
  store.prepare(1, 8, deleting("p", "q"));
  assert.deepEqual([shard.revision, shard.machine.summary.keys], [revision, 0]);
  const all: Command = { type: "deleteRange", start: bytes("n"), end: bytes("z"), ...LIMITS };
  for (const command of [remove("n"), put("n", "v"), put("p/new", "v"), all])
    assert.equal(outcomeOf(store.write(1, command)), "LOCKED");
  for (const key of ["m", "o", "q"]) assert.equal(outcomeOf(store.write(1, put(key, ""))), "put");
});

test("two parts may guard or put the same key, but neither may guard a key that the other writes", () => {
  const store = new ShardedStore("m");
  store.prepare(1, 1, partOf(["m"], { guards: [absent("n")] }));
  const others = [deleting("m", "m\0"), partOf(["n"]), partOf([], { guards: [absent("m")] })];
  for (const part of others) assert.equal(outcomeOf(store.prepare(1, 2, part)), "LOCKED");
  assert.equal(
    outcomeOf(store.prepare(1, 2, partOf(["m"], { guards: [absent("n")] }))),
    "settings",
  );
});

test("puts that are prepared for one key are applied in the order of their commits", () => {
  const store = new ShardedStore("m");
  for (const id of [1, 2]) store.prepare(1, id, partOf(["m"]));
  const created = store.commit(2).revision;
  store.write(1, put("m", "v"));
  const { revision } = store.commit(1);
  store.deliver(1);
  const [record] = store.shard(1).reader.getMany([bytes("m")]);
  const expected = { createRevision: created, modRevision: revision, version: 3 };
  assert.partialDeepStrictEqual(record, expected);
});

test("a put that keeps its key's value or lease, or counts against a quota, locks the key", () => {
  const write = { type: "put", key: bytes("m"), value: bytes(""), returnsPrevious: false } as const;
  const needs = [{ mustExist: true }, { keepsValue: true }, { lease: "kept" }] as const;
  const parts = needs.map((one) =>
    partOf([], { writes: [{ sub: 0, write: { ...write, ...one } }] }),
  );
  for (const part of [...parts, partOf(["m"], { growthMax: [] })]) {
    const store = new ShardedStore("m");
    store.write(1, put("m", "v"));
    store.prepare(1, 7, part);
    assert.equal(outcomeOf(store.write(1, remove("m"))), "LOCKED");
  }
});

test("a write may compare a locked key, and waits only if it would change one", () => {
  const store = new ShardedStore("m");
  store.prepare(1, 7, creating("m"));
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16), key: "m" };
  const cases = [
    [putIf([version("m", "=", 0)], "m"), "LOCKED"],
    [{ ...putIf([version("m", "=", 1)], "n"), failure: [putOf("m")] }, "LOCKED"],
    [putIf([version("m", "=", 0)], "n"), "transaction"],
    [putIf([version("m", "=", 1)], "m"), "transaction"],
    [{ ...put("m", "v"), condition: { type: "absent" } }, "LOCKED"],
    [{ ...put("m", "v"), condition: { type: "exists" } }, "CONDITION_FAILED"],
    [{ type: "idempotent", mark, command: putIf([version("m", "=", 1)], "m") }, "transaction"],
  ] as const;
  for (const [command, outcome] of cases)
    assert.equal(outcomeOf(store.write(1, command as Command)), outcome);
});

test("parts whose idempotency records belong to a key may all guard that key", () => {
  const store = new ShardedStore("m");
  for (const id of [1, 2]) {
    const mark = { id: new Uint8Array(16).fill(id), fingerprint: new Uint8Array(16), key: "m" };
    const part = partOf([`n${id}`], { guards: [absent("m")], mark });
    assert.equal(outcomeOf(store.prepare(1, id, part)), "settings");
  }
});

test("no write takes the capacity of a lease that a prepared put needs, even after detaching its key", () => {
  const store = new ShardedStore("m");
  store.grant(1n, 1);
  const name = (at: number): string => `m${at}`.padEnd(60_000, "k");
  const count = Math.floor(LEASE_KEY_BYTES_MAX / deletionBytesMax(bytes(name(0))));
  const attach = (at: number) => putOf(name(at), { lease: 1n });
  const write = (...success: ReturnType<typeof putOf>[]) =>
    outcomeOf(store.write(1, { ...putIf([]), success }));
  const prepare = (at: number) =>
    outcomeOf(store.prepare(1, at, partOf([], { writes: [{ sub: 0, write: attach(at) }] })));
  assert.equal(write(...Array.from({ length: count }, (_, at) => attach(at))), "transaction");
  assert.equal(prepare(0), "settings");
  assert.equal(write(putOf(name(0))), "transaction");
  assert.deepEqual([write(attach(count)), prepare(count)], ["LOCKED", "LOCKED"]);
  store.commit(0);
  assert.equal(write(attach(count)), "LEASE_FULL");
});

test("a part near a quota doesn't commit after a lease's end has freed the space that it reuses", () => {
  const growthMax = [{ prefix: bytes("m"), keys: 0, bytes: 0 }];
  for (const part of [partOf(["m"]), deleting("m", "n")]) {
    const store = new ShardedStore("m");
    store.grant(1n, 1);
    store.write(1, { ...putIf([]), success: [putOf("m", { lease: 1n })] });
    store.prepare(1, 7, { ...part, growthMax });
    store.home.apply({ type: "revokeLease", lease: 1n });
    assert.equal(outcomeOf(store.commit(7)), "CONFLICT");
  }
});

test("a part that fails a check locks nothing", () => {
  const store = new ShardedStore("m");
  for (const key of ["n", "o"]) store.write(1, put(key, "v"));
  const write = { type: "put", key: bytes("m"), value: bytes(""), returnsPrevious: false } as const;
  const parts = {
    WRONG_SHARD: partOf(["m", "a"]),
    CONFLICT: partOf(["m"], { guards: [absent("n")] }),
    LEASE_NOT_FOUND: partOf([], { writes: [{ sub: 0, write: { ...write, lease: 1n } }] }),
    KEY_NOT_FOUND: partOf([], { writes: [{ sub: 0, write: { ...write, mustExist: true } }] }),
    RANGE_TOO_LARGE: { ...deleting("m", "z"), keysMax: 1 },
  };
  for (const [code, part] of Object.entries(parts))
    assert.equal(outcomeOf(store.prepare(1, 7, part)), code);
  assert.equal(outcomeOf(store.write(1, put("m", "v"))), "put");
});

test("an abort releases one part, and an expiry those below the watermark", () => {
  const store = new ShardedStore("m");
  const shard = store.shard(1);
  const keys = ["m", "n", "o"];
  for (const [id, key] of keys.entries()) {
    const step = { type: "prepare", id, snapshot: id, holdMs: 1, part: creating(key) } as const;
    assert.deepEqual([shard.step(step), shard.step(step)].map(outcomeOf), ["settings", "settings"]);
  }
  const outcomes = () => keys.map((key) => outcomeOf(store.write(1, put(key, "v"))));
  shard.step({ type: "abort", id: 2 });
  assert.deepEqual(outcomes(), ["LOCKED", "LOCKED", "put"]);
  store.write(1, { type: "shard", step: { type: "expire", watermark: 1 } });
  assert.deepEqual(outcomes(), ["put", "LOCKED", "put"]);
  assert.deepEqual(
    [0, 1, 2].filter((id) => shard.reader.preparedPart(id)),
    [1],
  );
});

test("a shard limits the number and the total size of its parts, but accepts one of any size", () => {
  const store = new ShardedStore("m", "t");
  for (let id = 0; id < 256; id += 1)
    assert.equal(outcomeOf(store.prepare(1, id, partOf([`m${id}`]))), "settings");
  assert.equal(outcomeOf(store.prepare(1, 256, partOf(["n"]))), "LOCKED");
  const value = new Uint8Array(9 * 2 ** 20);
  const write = { type: "put", key: bytes("t"), value, returnsPrevious: false } as const;
  const large = partOf([], { writes: [{ sub: 0, write }] });
  assert.equal(outcomeOf(store.prepare(2, 1, large)), "settings");
  assert.equal(outcomeOf(store.prepare(2, 2, partOf(["u"]))), "LOCKED");
});

test("a committed part stores the whole write's result for its retries", () => {
  const store = new ShardedStore("m");
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16), key: "n" };
  store.prepare(1, 7, partOf(["m"], { mark }));
  assert.equal(outcomeOf(store.prepare(1, 8, partOf([], { mark }))), "LOCKED");
  const retry = {
    type: "idempotent",
    mark,
    command: { type: "reject", code: "CONFLICT" },
  } as const;
  assert.equal(outcomeOf(store.write(1, retry)), "LOCKED");
  const committed = store.commit(7);
  store.deliver(1);
  const retried = store.prepare(1, 8, partOf(["m"], { mark }));
  assert.ok(retried.type === "repeated");
  assert.deepEqual(store.shard(1).reader.idempotencyRecord(retried.record)?.result, committed);
});

test("a committed part is applied even after its range was frozen, and the freeze settles then", () => {
  const store = new ShardedStore("m");
  const move = store.beginMove(prefixInterval("m"), 1, 0);
  store.prepare(1, 7, partOf(["m"]));
  store.write(1, { type: "shard", step: { type: "freeze", move } });
  assert.equal(store.shard(1).state.frozen?.settledAt, null);
  assert.equal(outcomeOf(store.prepare(1, 8, partOf(["m2"]))), "WRONG_SHARD");
  const { revision } = store.commit(7);
  store.deliver(1);
  assert.equal(store.modRevision(1, "m"), revision);
  assert.equal(store.shard(1).state.frozen?.settledAt, revision);
});

test("a freeze settles at the commit's revision even if the part changes no key, so that its result is copied", () => {
  const store = new ShardedStore("m");
  const move = store.beginMove(prefixInterval("m"), 1, 0);
  const mark = { id: new Uint8Array(16), fingerprint: new Uint8Array(16), key: "m" };
  store.prepare(1, 7, partOf([], { mark }));
  store.write(1, { type: "shard", step: { type: "freeze", move } });
  const { revision } = store.commit(7);
  store.deliver(1);
  assert.equal(store.shard(1).state.frozen?.settledAt, revision);
});

test("a committed part is applied even after its shard became read-only", () => {
  const store = new ShardedStore("m");
  store.prepare(1, 7, partOf(["m"]));
  const { revision } = store.commit(7);
  store.shard(1).apply({ type: "archive", step: { type: "demote" } });
  store.deliver(1);
  assert.equal(store.modRevision(1, "m"), revision);
  assert.equal(outcomeOf(store.prepare(1, 8, partOf(["n"]))), "DEMOTED");
});

test("a re-encryption waits for the parts that may have values with the old key", () => {
  const store = new ShardedStore("m");
  const shard = store.shard(1);
  store.prepare(1, 7, partOf(["m"]));
  const settings = { featureVersion: 1, sealingKey: { id: "k2", fingerprint: "f" } };
  shard.apply({ type: "changeSettings", configurationIndex: 0, settings });
  shard.apply({ type: "beginReencryption" });
  const reencrypt = () => {
    const startedAt = shard.machine.summary.settings.reencryption?.startedAt ?? assert.fail();
    shard.apply({ type: "reencrypt", startedAt, keys: 0, from: bytes(""), next: null, values: [] });
    return shard.machine.summary.settings.reencryption?.next === null;
  };
  assert.equal(reencrypt(), false);
  assert.equal(outcomeOf(store.prepare(1, 8, partOf(["n"]))), "SEALING_KEY_REPLACED");
  const { revision } = store.commit(7);
  store.deliver(1);
  assert.deepEqual([store.modRevision(1, "m"), reencrypt()], [revision, true]);
});

/** Returns a store in which write 7 is committed, but only shard 0 knows that. */
function halfApplied(): { readonly store: ShardedStore; readonly revision: number } {
  const store = new ShardedStore("m");
  for (const { machine, term } of store.shards) {
    const entry = configurationEntry(machine.summary.appliedIndex + 1, members(1));
    machine.apply([{ ...entry, term }], ORIGIN);
  }
  store.prepare(1, 7, partOf(["m"], { guards: [absent("n")] }));
  return { store, revision: store.commit(7).revision };
}

test("locks and decisions survive a restart", () => {
  const { store, revision } = halfApplied();
  for (const shard of store.shards) shard.restart();
  assert.equal(outcomeOf(store.prepare(1, 8, partOf(["n"]))), "LOCKED");
  store.deliver(1);
  store.shard(1).restart();
  assert.equal(store.modRevision(1, "m"), revision);
  assert.equal(outcomeOf(store.prepare(1, 8, partOf(["n"]))), "settings");
});

test("a snapshot has the parts and decisions, and a new cluster that is made from it drops them", () => {
  for (const { machine, reader } of halfApplied().store.shards) {
    const rowsOf = (one: typeof reader) => [...one.decisions(1, 0, 9), one.preparedPart(7)];
    const source = machine.exportSnapshot();
    const engine = new MemoryEngine();
    const target = new SnapshotImport(engine, source.metadata);
    for (let chunk = source.next(); chunk !== null; chunk = source.next()) target.write(chunk);
    source.close();
    assert.deepEqual(target.finish(), machine.summary);
    assert.notDeepEqual(rowsOf(reader), [undefined]);
    assertSame(rowsOf(readerOf(engine)), rowsOf(reader));
    const cluster = { configuration: members(1), revision: toRevision(1000) };
    const { settings } = forceNewCluster(engine, cluster);
    assert.deepEqual(ledgerOf(settings), { participants: [], handedOver: 0, parts: [] });
    assert.deepEqual(rowsOf(readerOf(engine)), [undefined]);
  }
});
