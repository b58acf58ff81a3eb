import assert from "node:assert/strict";
import { test } from "node:test";
import { endOf, noKeys, statusWith, summaryAt } from "../../../testing/replica/replica.ts";
import { type ClusterSettings, type Reencryption, toRevision } from "../../kv/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import { ReplicaError } from "../api.ts";
import type { ReplicaSetup } from "../ports.ts";
import {
  KeyRetirement,
  nextStep,
  type ReencryptionFacts,
  type ReencryptionSetup,
  type ReencryptionStep,
} from "./reencryption.ts";

const LIMITS = { requestMaxMs: 60, oldKeyRetentionMs: 500, historyKeptRevisions: 9 };
const DONE: Reencryption = {
  ...{ startedAt: 5, keysDone: 2, next: null, revision: toRevision(40), endedAtMs: 1000 },
};

/** Returns a leader's next step just after a re-encryption, with `changes` overriding facts. */
function stepWith(
  reencryption: Reencryption | undefined,
  changes: Partial<ReencryptionFacts> & { readonly compactRevision?: number } = {},
  limits = LIMITS,
): ReencryptionStep {
  const { compactRevision = 3, ...facts } = changes;
  const key = { featureVersion: 1, sealingKey: { id: "k2", fingerprint: "f" } };
  const settings: ClusterSettings = reencryption === undefined ? key : { ...key, reencryption };
  const state = { settings, compactRevision: toRevision(compactRevision) };
  const present = { isLeader: true, isReady: true, state, removedRevision: compactRevision };
  return nextStep(limits, { ...present, sealingMs: 60, wallMs: 1500, ...facts });
}

function typeOf(...words: Parameters<typeof stepWith>): string {
  const step = stepWith(...words);
  return step.type === "propose" ? step.command.type : step.type;
}

test("re-encryption waits until all requests that were encrypted with the previous key have timed out", () => {
  assert.equal(typeOf(undefined, { sealingMs: 59 }), "wait");
  assert.equal(typeOf(undefined), "beginReencryption");
  assert.equal(typeOf(undefined, { isLeader: false }), "wait");
});

test("only the leader continues a re-encryption, from its recorded position", () => {
  const next = Buffer.from("m");
  const running = { ...DONE, next, revision: toRevision(0), endedAtMs: 0 };
  assert.deepEqual(stepWith(running), { type: "reencrypt", from: next, startedAt: 5 });
  assert.equal(typeOf(running, { isLeader: false }), "wait");
});

test("old encryption keys are retired only after the history that was encrypted with them has been compacted and removed", () => {
  const gone = { compactRevision: 40 };
  assert.equal(typeOf(DONE, { ...gone, wallMs: 1499 }), "wait", "repeated requests need them");
  assert.equal(typeOf(DONE, gone), "retire");
  assert.equal(typeOf(DONE, { ...gone, isLeader: false }), "retire");
  assert.equal(typeOf(DONE, { ...gone, removedRevision: 39 }), "wait", "values are still there");
  assert.equal(typeOf(DONE, { ...gone, isReady: false }), "wait", "the state may lag behind");
});

test("the leader compacts history that needs an old key, unless automatic compaction is off", () => {
  const compact = { type: "compact", revision: toRevision(40) };
  assert.deepEqual(stepWith(DONE), { type: "propose", command: compact });
  assert.equal(typeOf(DONE, { isLeader: false }), "wait");
  assert.equal(typeOf(DONE, {}, { ...LIMITS, historyKeptRevisions: 0 }), "wait");
});

test("a value that can't be decrypted is reported until the re-encryption gets past it", async () => {
  const rows = ["a", "b"].map((key) => ({
    key: Buffer.from(key),
    record: { modRevision: toRevision(1), value: Buffer.from(key) },
  }));
  let isDamaged = true;
  let nowMs = 0;
  const setup = {
    options: LIMITS,
    takesValues: () => true,
    keys: {
      ...noKeys,
      olderKeys: ["k1"],
      reseal: (_key: Uint8Array, value: Uint8Array) => {
        if (isDamaged && value[0] === 0x62) throw new ReplicaError("CORRUPT", "it's damaged");
        return value;
      },
    },
    runtime: { monotonicMs: () => nowMs, wallMs: () => 0, defer: () => undefined },
    storage: {
      excess: () => ({ removedRevision: 0 }),
      reader: { scan: async () => ({ type: "page", rows, more: false }) },
    },
  } as unknown as ReplicaSetup;
  const sealingKey = { id: "k2", fingerprint: "f" };
  const reencryption = { ...DONE, next: new Uint8Array(0) };
  const settings = { featureVersion: 1, sealingKey, reencryption };
  let role: "leader" | "follower" = "leader";
  const retirement = new KeyRetirement(setup, {
    status: () => ({
      ...{ raft: statusWith({ role }), state: { ...summaryAt(9), settings }, ready: true },
    }),
    propose: async () => undefined,
  });
  const tickAt = async (ms: number): Promise<string | undefined> => {
    nowMs = ms;
    retirement.tick();
    await new Promise(setImmediate);
    return retirement.unreadable === null
      ? undefined
      : `${Buffer.from(retirement.unreadable.key)}: ${retirement.unreadable.reason}`;
  };
  assert.equal(await tickAt(0), "b: it's damaged");
  role = "follower";
  assert.equal(await tickAt(5000), undefined, "another leader tries");
  role = "leader";
  assert.equal(await tickAt(10_000), "b: it's damaged");
  isDamaged = false;
  assert.equal(await tickAt(15_000), undefined);
});

test("the leader pauses as long after a slow re-encryption batch that failed as after one that succeeded", async () => {
  let nowMs = 0;
  let proposals = 0;
  let fail = (_error: Error): void => undefined;
  const outcome = new Promise<never>((_resolve, reject) => {
    fail = reject;
  });
  const setup = {
    options: LIMITS,
    keys: { ...noKeys, olderKeys: ["k1"] },
    runtime: { monotonicMs: () => nowMs, wallMs: () => 0 },
    storage: { excess: () => ({ removedRevision: 0 }) },
  } as unknown as ReplicaSetup;
  const settings = { featureVersion: 1, sealingKey: { id: "k2", fingerprint: "f" } };
  const raft = statusWith({ role: "leader" });
  const retirement = new KeyRetirement(setup, {
    status: () => ({ raft, state: { ...summaryAt(9), settings }, ready: true }),
    propose: () => {
      proposals += 1;
      return outcome;
    },
  });
  const proposalsAt = (ms: number): number => {
    nowMs = ms;
    retirement.tick();
    return proposals;
  };
  assert.deepEqual([0, 60, 5060].map(proposalsAt), [0, 1, 1]);
  fail(new ReplicaError("OUTCOME_UNKNOWN", "it may still be on its way"));
  await endOf(outcome);
  assert.deepEqual([19_909, 19_910].map(proposalsAt), [1, 2]);
});

test("re-encryption batches that finish quickly run without pauses, but wait if the backup archive falls behind", async () => {
  let [proposals, archivedIndex] = [0, 1000];
  const record = { modRevision: toRevision(1), value: new Uint8Array(99) };
  const page = { type: "page", rows: [{ key: Buffer.from("a"), record }], more: true };
  const setup = {
    options: LIMITS,
    takesValues: () => proposals < 3000,
    keys: { ...noKeys, olderKeys: ["k1"], reseal: () => record.value },
    runtime: { monotonicMs: () => 20 * proposals, wallMs: () => 0, defer: queueMicrotask },
    storage: {
      excess: () => ({ removedRevision: 0 }),
      stats: () => ({ logBytes: 1900, logShare: 0.5 }),
      reader: { scan: async () => page },
    },
  } as unknown as ReplicaSetup;
  const reencryption = { ...DONE, next: new Uint8Array(0) };
  const settings = { featureVersion: 1, sealingKey: { id: "k2", fingerprint: "f" }, reencryption };
  const raft = () => statusWith({ role: "leader", lastIndex: toLogIndex(1000 + proposals) });
  const retirement = new KeyRetirement(setup, {
    status: () => ({ raft: raft(), state: { ...summaryAt(9), settings }, ready: true }),
    propose: async () => proposals++,
    archivedIndex: () => archivedIndex,
  });
  const tick = async (): Promise<number> => {
    retirement.tick();
    await new Promise(setImmediate);
    return proposals;
  };
  assert.deepEqual([await tick(), await tick()], [10, 10]);
  archivedIndex += 2;
  assert.equal(await tick(), 12, "it follows a slow archive at that one's speed");
  archivedIndex = 1012;
  proposals += 2000;
  assert.equal(await tick(), 2012, "the entries of others count, too");
});

test("re-encryption passes no key until the users have the current encryption key", async () => {
  const [old, current] = [Uint8Array.of(1), Uint8Array.of(2)];
  let users: Uint8Array = old;
  const page = { rows: [], groups: [], revision: toRevision(9), more: false, count: 0 };
  const setup: ReencryptionSetup = {
    options: LIMITS,
    takesValues: () => true,
    keys: { ...noKeys, olderKeys: ["k1"], reseal: () => (users === old ? current : null) },
    runtime: { monotonicMs: () => 0, wallMs: () => 0, defer: () => undefined, fatal: assert.fail },
    storage: {
      stats: () => ({ logBytes: 1, stateBytes: 1 }),
      excess: () => ({ removedRevision: toRevision(0) }),
      reader: { users: () => users, scan: async () => ({ type: "page", ...page }) },
    },
  };
  const sealingKey = { id: "k2", fingerprint: "f" };
  const reencryption = { ...DONE, next: new Uint8Array(0) };
  const settings = { featureVersion: 1, sealingKey, reencryption, usersVersion: 1 };
  const state = { ...summaryAt(9), settings };
  const proposed: string[] = [];
  const retirement = new KeyRetirement(setup, {
    status: () => ({ raft: statusWith({ role: "leader" }), state, ready: true }),
    // The first attempt loses to a concurrent change.
    propose: async (command) => {
      if (proposed.push(command.type) > 1 && command.type === "setUsers") users = command.sealed;
    },
  });
  for (let step = 0; step < 3; step += 1) {
    retirement.tick();
    await new Promise(setImmediate);
  }
  assert.deepEqual(proposed, ["setUsers", "setUsers", "reencrypt"]);
});
