import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import {
  applyAll,
  bytes,
  commandEntry,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import {
  type Command,
  deletionBytesMax,
  LEASE_KEY_BYTES_MAX,
  withCreator,
} from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import { StateMachine } from "../state-machine.ts";

const LEASE = 2n ** 63n;
const grant: Command = { type: "grantLease", lease: LEASE, ttlMs: 5000, owner: "me", leasesMax: 9 };
const revoke: Command = { type: "revokeLease", lease: LEASE };

function withLease(key: string, lease: bigint | "kept"): Command {
  const command = put(key, "v");
  assert.ok(command.type === "put");
  return { ...command, lease };
}

function open(): { readonly engine: MemoryEngine; readonly state: StateMachine } {
  const engine = new MemoryEngine();
  return { engine, state: StateMachine.open(engine) };
}

function next(state: StateMachine, command: Command): Entry {
  return commandEntry(state.summary.appliedIndex + 1, command);
}

function resultOf(state: StateMachine, command: Command): unknown {
  return state.apply([next(state, command)], ORIGIN).proposalResults[0]?.result;
}

test("a revoked lease deletes all of its keys in one revision, and no others", () => {
  const { engine, state } = open();
  applyAll(state, grant, withLease("a", LEASE), withLease("b", LEASE), withLease("c", LEASE));
  // One key is detached from the lease, and another is overwritten and keeps it.
  applyAll(state, put("a", "free"), withLease("b", "kept"));
  assert.deepEqual(resultOf(state, revoke), { type: "deleted", revision: 6, count: 2 });
  const [a, b, c] = readerOf(engine).getMany([bytes("a"), bytes("b"), bytes("c")]);
  assert.deepEqual([a?.lease, b, c], [0n, undefined, undefined]);
  assert.deepEqual(resultOf(state, revoke), {
    type: "failed",
    code: "LEASE_NOT_FOUND",
    revision: 6,
    current: 0,
  });
});

test("a lease that was granted, used and revoked in one batch leaves nothing behind", () => {
  const { engine, state } = open();
  applyAll(state, grant, withLease("a", LEASE), revoke, grant, withLease("a", LEASE), remove("a"));
  assert.equal(state.summary.keys, 0);
  assert.deepEqual(resultOf(state, revoke), { type: "deleted", revision: 4, count: 0 });
  assert.deepEqual(readerOf(engine).getMany([bytes("a")]), [undefined]);
});

test("a lease expiry is ignored if it's committed in a later term than it was decided", () => {
  const { state } = open();
  applyAll(state, grant, withLease("a", LEASE));
  const { term } = next(state, revoke);
  const late: Command = { type: "expireLease", lease: LEASE, term: term - 1, grantedAt: 1 };
  assert.deepEqual(resultOf(state, late), { type: "deleted", revision: 1, count: 0 });
  assert.deepEqual(resultOf(state, { ...late, term }), { type: "deleted", revision: 2, count: 1 });
});

test("a delayed expiry command for a revoked lease doesn't end a newer lease that has the same ID", () => {
  const { engine, state } = open();
  const first = next(state, grant);
  applyAll(state, grant);
  // While the leader proposes the expiry, a client revokes the lease and reuses its ID.
  const end = { type: "expireLease", lease: LEASE, term: first.term } as const;
  const { index } = first;
  applyAll(state, revoke, grant, withLease("a", LEASE));
  const { revision } = state.summary;
  const stale = { ...end, grantedAt: index };
  assert.deepEqual(resultOf(state, stale), { type: "deleted", revision, count: 0 });
  const [lease] = readerOf(engine).leases(LEASE, 1);
  assert.deepEqual(lease, {
    id: LEASE,
    ttlMs: 5000,
    owner: "me",
    grantedAt: index + 2,
    idleSinceMs: null,
  });
  const due = { ...end, grantedAt: index + 2 };
  assert.deepEqual(resultOf(state, due), { type: "deleted", revision: revision + 1, count: 1 });
});

test("each replica learns which leases begin and end", () => {
  const { state } = open();
  const commands = [grant, grant, withLease("a", LEASE), revoke];
  const entries = commands.map((command, at) => commandEntry(1 + at, command, ORIGIN + 1));
  const { leases, proposalResults } = state.apply(entries, ORIGIN);
  assert.deepEqual(proposalResults, []);
  assert.deepEqual(leases, [
    { type: "granted", lease: LEASE, ttlMs: 5000, grantedAt: 1, owner: "me" },
    { type: "revoked", lease: LEASE },
  ]);
  assert.deepEqual(state.apply([next(state, put("a", "1"))], ORIGIN).leases, []);
});

test("the maximum number of leases is part of each grant command, so all replicas reject the same grants", () => {
  const { engine, state } = open();
  const grantOf = (lease: bigint, leasesMax: number): Command => ({ ...grant, lease, leasesMax });
  const rejection = { type: "failed", code: "TOO_MANY_LEASES", revision: 0, current: 0 };
  applyAll(state, grantOf(1n, 2), grantOf(2n, 2));
  assert.deepEqual(resultOf(state, grantOf(3n, 2)), rejection);
  // A client that retries its grant learns that the lease exists.
  assert.deepEqual(resultOf(state, grantOf(2n, 2)), { ...rejection, code: "LEASE_EXISTS" });
  const reopened = StateMachine.open(engine);
  assert.equal(reopened.summary.leases, 2);
  assert.deepEqual(resultOf(reopened, grantOf(3n, 2)), rejection);
  applyAll(reopened, { ...revoke, lease: 1n });
  const granted = { type: "granted", revision: 0, lease: 3n };
  assert.deepEqual(resultOf(reopened, grantOf(3n, 2)), granted);
});

test("a lease accepts no more keys than one command can delete", () => {
  const { state } = open();
  const name = (at: number): string => `${at}`.padStart(4000, "k");
  const count = Math.floor(LEASE_KEY_BYTES_MAX / deletionBytesMax(bytes(name(0))));
  applyAll(state, grant);
  for (let at = 0; at < count; at += 1) applyAll(state, withLease(name(at), LEASE));
  const { revision } = state.summary;
  const rejection = { type: "failed", code: "LEASE_FULL", revision, current: 0 };
  assert.deepEqual(resultOf(state, withLease("x".repeat(4000), LEASE)), rejection);
  // A key that is already attached to the lease needs no more capacity.
  assert.equal(
    state.apply([next(state, withLease(name(0), LEASE))], ORIGIN).proposalResults.length,
    1,
  );
  assert.equal(state.summary.revision, revision + 1);
  assert.deepEqual(resultOf(state, revoke), { type: "deleted", revision: revision + 2, count });
});

test("a replica that restarts still knows how many leases each creator has", () => {
  const { engine, state } = open();
  const grantBy = (creator: string, lease: bigint): Command => ({
    ...grant,
    ...{ lease, leasesMax: 5, owner: withCreator(creator.repeat(12), `address ${lease}`) },
  });
  applyAll(state, ...[1n, 2n, 3n, 4n].map((lease) => grantBy("a", lease)));
  const reopened = StateMachine.open(engine);
  assert.partialDeepStrictEqual(resultOf(reopened, grantBy("a", 5n)), { code: "TOO_MANY_LEASES" });
  assert.partialDeepStrictEqual(resultOf(reopened, grantBy("b", 5n)), { type: "granted" });
});
