/** The operator's part in a rotation of encryption keys, from the first key to its deletion. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupStatus } from "@kvcluster/protocol";
import { backupReport } from "../../../../testing/model/archive.ts";
import { CLUSTER_ID, NOW, observe } from "../../../../testing/model/scene.ts";
import type { KVClusterSpec, KVClusterStatus } from "../../api/types.ts";
import type { Observed, ObservedKeyRing, ReportedKeys } from "../../observed.ts";
import { formatTime } from "../../time.ts";
import { factsOf } from "../facts/facts.ts";
import {
  encryptionStatusOf,
  findKeptKeys,
  keyRingErrors,
  keyRotationErrors,
  planKeyRotation,
  RING_KEYS_MAX,
} from "./key-rotation.ts";

const HOUR = 3_600_000;
const encryption = { rotateEvery: "10h", deleteOldKeysAfter: "3h" };
const first: ObservedKeyRing = { active: "k1", keys: ["k1"], isWrapped: false, createdAt: NOW };

interface Given {
  readonly spec?: KVClusterSpec["encryption"];
  readonly ring?: Partial<ObservedKeyRing>;
  /** The keys that the leader reports, or null. By default, nodes need only the active key. */
  readonly reported?: ReportedKeys | null;
  readonly status?: KVClusterStatus["encryption"];
  readonly hours?: number;
  readonly backup?: BackupStatus | null;
  readonly lineage?: KVClusterStatus;
}

function observedWith({
  spec = encryption,
  ring = {},
  reported,
  status,
  hours = 0,
  backup = backupReport({ isEnabled: false, isListed: false }),
  lineage,
}: Given): Observed {
  const keyRing = { ...first, ...ring };
  const settled = {
    sealingKey: keyRing.active,
    needs: keyRing.keys.map((id) => ({ id, neededBy: id === keyRing.active ? ["demo-0"] : [] })),
  };
  const known = { clusterId: CLUSTER_ID, ...(status === undefined ? {} : { encryption: status }) };
  const observed = observe({
    spec: { encryption: spec },
    status: { ...known, ...lineage },
    secretChanges: { "demo-keyring": { keyRing } },
  });
  const [leader, ...others] = observed.nodes;
  assert.ok(leader?.type === "responded");
  const keys = reported === undefined ? settled : reported;
  const leading = keys === null ? leader : { ...leader, keys, ...(backup && { backup }) };
  return { ...observed, now: NOW + hours * HOUR, nodes: [leading, ...others] };
}

function actionsFor(given: Given): readonly string[] {
  return planKeyRotation(observedWith(given)).map((action) =>
    action.type === "deleteKeys" ? `delete ${action.keys.join()}` : action.type,
  );
}

function at(hours: number): string {
  return formatTime(NOW + hours * HOUR);
}

const since = { activeKey: "k1", activeSince: at(0), olderKeys: [] };

test("an encryption key is rotated when it's old enough, and not before", () => {
  assert.deepEqual(actionsFor({ status: since, hours: 9.9 }), []);
  assert.deepEqual(actionsFor({ status: since, hours: 10 }), ["rotateKey"]);
  assert.deepEqual(actionsFor({ spec: {}, status: since, hours: 10 }), [], "not asked for");
  assert.deepEqual(actionsFor({ hours: 10 }), ["rotateKey"], "the first key came with its Secret");
});

test("no key is rotated or deleted while key usage is unknown or a rotation is running", () => {
  const ring = { active: "k2", keys: ["k1", "k2"] };
  const olderKeys = [{ id: "k1", unneededSince: at(0) }];
  const status = { activeKey: "k2", activeSince: at(0), olderKeys };
  const due = { ring, status, hours: 20 };
  assert.deepEqual(actionsFor(due), ["delete k1"]);
  const needs = (neededBy: readonly string[]): ReportedKeys["needs"] => [{ id: "k1", neededBy }];
  const obstacles: readonly (ReportedKeys | null)[] = [
    null,
    { sealingKey: null, needs: needs([]) },
    { sealingKey: "k1", needs: needs([]) },
    { sealingKey: "k2", needs: needs(["demo-2"]) },
    { sealingKey: "k2", needs: [] },
  ];
  for (const reported of obstacles) {
    assert.deepEqual(actionsFor({ ...due, reported }), [], JSON.stringify(reported));
  }
});

test("a key rotation completes even if the operator is killed before it writes the status", () => {
  let ring = first;
  let sealingKey = "k1";
  let status: KVClusterStatus["encryption"];
  const reported: string[] = [];
  for (let hours = 0; hours <= 30; hours += 1) {
    // Simulate nodes that switch to a new key within an hour, and need the old one an hour longer.
    const needs = ring.keys.map((id) => ({
      id,
      neededBy: id === ring.active || sealingKey !== ring.active ? ["demo-1"] : [],
    }));
    const observed = observedWith({ ring, reported: { sealingKey, needs }, status, hours });
    sealingKey = ring.active;
    // The operator is killed after every third write to the Secret, before it writes the status.
    for (const action of planKeyRotation(observed)) {
      reported.push(`${hours} ${action.type}`);
      if (action.type === "rotateKey") {
        const active = `k${hours}`;
        ring = { ...ring, active, keys: [...ring.keys, active] };
      }
      if (action.type === "deleteKeys") {
        ring = { ...ring, keys: ring.keys.filter((id) => !action.keys.includes(id)) };
      }
    }
    if (hours % 3 !== 1) status = encryptionStatusOf(observed);
  }
  assert.deepEqual(reported, ["10 rotateKey", "15 deleteKeys", "21 rotateKey", "26 deleteKeys"]);
  assert.equal(ring.keys.length, 1);
});

test("without deleteOldKeysAfter, old keys are kept and rotations continue", () => {
  const ring = { active: "k2", keys: ["k1", "k2"] };
  const status = { activeKey: "k2", activeSince: at(0), olderKeys: [{ id: "k1" }] };
  const spec = { rotateEvery: "10h" };
  assert.deepEqual(actionsFor({ spec, ring, status, hours: 9 }), []);
  assert.deepEqual(actionsFor({ spec, ring, status, hours: 10 }), ["rotateKey"]);
});

test("a key ring that can't be rotated is an error, which says what to do", () => {
  const keys = Array.from({ length: RING_KEYS_MAX }, (_, at) => `k${at}`);
  for (const [ring, message] of [
    [{ isWrapped: true }, /keys of a key service, which the operator can't rotate/],
    [{ controller: "ExternalSecret k" }, /managed by ExternalSecret k, which would remove new/],
    [{ keys }, /has 200 encryption keys, so rotation has stopped: set spec.encryption.delete/],
  ] as const) {
    const given = { ring, hours: 10 };
    assert.match(keyRotationErrors(observedWith(given)).join(), message);
    assert.deepEqual(actionsFor(given), []);
    assert.deepEqual(keyRotationErrors(observedWith({ ...given, spec: {} })), []);
  }
});

test("at the limit on encryption keys, rotation waits until old keys may be deleted, and deletes them first", () => {
  const keys = Array.from({ length: RING_KEYS_MAX }, (_, at) => `k${at}`);
  const olderKeys = keys.slice(1).map((id) => ({ id, unneededSince: at(0) }));
  const status = { activeKey: "k0", activeSince: at(0), olderKeys };
  const full = { ring: { active: "k0", keys }, status, hours: 20 };
  assert.deepEqual(actionsFor(full), [`delete ${keys.slice(1).join()}`]);
  assert.deepEqual(actionsFor({ ...full, spec: { rotateEvery: "10h" } }), []);
});

test("a key ring Secret that lacks an encryption key in use is reported as an error before any node restarts", () => {
  const errorsWith = (neededBy: readonly string[]): string => {
    const reported = { sealingKey: "k2", needs: [{ id: "k2", neededBy }] };
    const observed = observedWith({ spec: {}, reported });
    assert.deepEqual(factsOf(observed).startErrors, keyRingErrors(observed));
    return keyRingErrors(observed).join();
  };
  assert.match(errorsWith(["demo-0", "demo-1"]), /^Secret demo-keyring lacks k2, which stored /);
  assert.equal(errorsWith(["demo-1"]), "", "a member that hasn't announced what it needs");
  const wrapped = { ring: { isWrapped: true }, spec: {} };
  assert.match(keyRingErrors(observedWith(wrapped)).join(), /set spec.encryption.keyServiceSocket/);
  const keyServiceSocket = "/run/kms/socket";
  assert.deepEqual(keyRingErrors(observedWith({ ...wrapped, spec: { keyServiceSocket } })), []);
});

test("an old encryption key that backups may still need isn't deleted, and doesn't block the next key rotation", () => {
  const olderKeys = ["k1", "k2"].map((id) => ({ id, unneededSince: at(0) }));
  const status = { ...since, activeKey: "k3", olderKeys };
  const due = { ring: { active: "k3", keys: ["k1", "k2", "k3"] }, status, hours: 10 };
  const needsOne = backupReport({}, { keysNeeded: ["k2"] });
  assert.deepEqual(actionsFor({ ...due, backup: needsOne }), ["delete k1"]);
  for (const given of [
    { backup: null },
    { backup: backupReport({}, { isListed: false }) },
    { backup: backupReport({ keysNeeded: ["k1"] }, { keysNeeded: ["k2"], isEnabled: false }) },
    { backup: backupReport({ hasKeyRecovery: false }), lineage: { recoveredFrom: "old" } },
  ]) {
    assert.deepEqual(actionsFor({ ...due, ...given }), ["rotateKey"]);
  }
});

test("an old key is kept and reported while a claim without a member may need it", () => {
  const olderKeys = [{ id: "k1", unneededSince: at(0) }];
  const status = { activeKey: "k2", activeSince: at(0), olderKeys };
  const given = { ring: { active: "k2", keys: ["k1", "k2"] }, status, hours: 4 };
  assert.deepEqual(actionsFor(given), ["delete k1"]);
  const observed = { ...observedWith(given), claims: observe({ claims: 4 }).claims };
  assert.deepEqual(planKeyRotation(observed), []);
  assert.match(findKeptKeys(observed)[0]?.message ?? "", /k1 is kept.*delete pvc data-demo-3 /);
});
