import assert from "node:assert/strict";
import { test } from "node:test";
import { node } from "../../../testing/replica/replica.ts";
import type { ClusterSettings, SealingKey } from "../../kv/index.ts";
import { toIncarnation } from "../../raft/index.ts";
import type { Announcement } from "../ports.ts";
import { needsOfKeys, offeredVersion, planSettings, type SettingsPlan } from "./plan.ts";

function key(id: string, fingerprint = id): SealingKey {
  return { id, fingerprint };
}

const [k1, k2] = [key("k1"), key("k2")];
const start: ClusterSettings = { featureVersion: 1, sealingKey: k1 };

/** Plans settings from the announcements of n1 (the leader), n2, … Null means none yet. */
function planOf(
  announcements: readonly ([number, SealingKey | null] | null)[],
  settings = start,
): SettingsPlan {
  const announced = announcements.flatMap((one, at) => {
    if (one === null) return [];
    const announcement: Announcement = { featureVersion: one[0], activeKey: one[1], olderKeys: [] };
    return [[node(at + 1), announcement] as const];
  });
  const members = announcements.map((_, at) => ({
    id: node(at + 1),
    name: `n${at + 1}`,
    role: at === 2 ? ("learner" as const) : ("voter" as const),
    peerAddress: "",
    clientAddress: "",
    incarnation: toIncarnation("0".repeat(32)),
  }));
  const own = announced[0]?.[1] ?? { featureVersion: 1, activeKey: null, olderKeys: [] };
  return planSettings({ own, members, announced: new Map(announced), settings });
}

test("an encryption key can be deleted once every member has reported that it no longer needs that key", () => {
  const members = [1, 2, 3].map((id) => ({
    ...{ id: node(id), name: `n${id}`, role: "voter" as const, peerAddress: "", clientAddress: "" },
    incarnation: toIncarnation("0".repeat(32)),
  }));
  const own: Announcement = { featureVersion: 1, activeKey: k2, olderKeys: [] };
  const needsWith = (second: Partial<Announcement>, ...third: readonly Announcement[]): object => {
    const announced = [own, { ...own, ...second }, ...third];
    const facts = {
      ...{ own, members, settings: { featureVersion: 1, sealingKey: k2 } },
      announced: new Map(announced.map((one, at) => [node(at + 1), one])),
    };
    const needs = needsOfKeys(facts, ["k1", "k2"]).map(({ id, neededBy }) => [id, neededBy.join()]);
    return Object.fromEntries(needs);
  };
  assert.deepEqual(needsWith({}, own), { k1: "", k2: "n1,n2,n3" });
  assert.deepEqual(needsWith({}), { k1: "n3", k2: "n1,n2,n3" }, "n3 is unreachable");
  assert.deepEqual(needsWith({ olderKeys: ["k0", "k1"] }, own), {
    ...{ k0: "n2", k1: "n2", k2: "n1,n2,n3" },
  });
  assert.deepEqual(needsWith({ activeKey: k1 }, own), { k1: "n2", k2: "n1,n2,n3" });
});

test("the feature version and the encryption key don't change while all members report the current ones", () => {
  const same = [1, k1] as [number, SealingKey];
  assert.deepEqual(planOf([same, same, same]), { next: null, pending: [] });
});

test("a feature version is used once every member supports it, learners included", () => {
  const pending = [{ change: "featureVersion", to: "3", awaited: ["n3"] }];
  const upgraded = [3, k1] as [number, SealingKey];
  assert.deepEqual(planOf([upgraded, upgraded, [1, k1]]), { next: null, pending });
  assert.deepEqual(planOf([upgraded, upgraded, null]), { next: null, pending });
  assert.deepEqual(planOf([upgraded, upgraded, upgraded]).next?.featureVersion, 3);
});

test("the cluster uses the highest feature version that all members support, even if one supports a newer one", () => {
  const { next, pending } = planOf([
    [3, k1],
    [2, k1],
    [2, k1],
  ]);
  assert.deepEqual(next, { featureVersion: 2, sealingKey: k1 });
  assert.deepEqual(pending, [{ change: "featureVersion", to: "3", awaited: ["n2", "n3"] }]);
});

test("a node offers no feature version above its limit, unless the cluster already uses it", () => {
  const settings = { featureVersion: 2, sealingKey: k1 };
  const offered = [0, 1, 2, 3, 9].map((limit) => offeredVersion(4, limit, settings));
  assert.deepEqual(offered, [4, 2, 2, 3, 4]);
});

test("the feature version never decreases", () => {
  const settings = { featureVersion: 2, sealingKey: k1 };
  const downgraded = planOf([[2, k1], [1, k1], null], settings);
  assert.equal(downgraded.next, null);
});

test("the cluster switches to a new encryption key only when all members, including the leader, have made it active", () => {
  const pending = (...awaited: string[]): unknown => [{ change: "sealingKey", to: "k2", awaited }];
  assert.deepEqual(planOf([[1, k2], [1, k1], null]), { next: null, pending: pending("n2", "n3") });
  const leaderIsLast = planOf([
    [1, k1],
    [1, k2],
    [1, k2],
  ]);
  assert.deepEqual(leaderIsLast, { next: null, pending: pending("n1") });
  const all = planOf([
    [1, k2],
    [1, k2],
    [1, k2],
  ]);
  assert.deepEqual(all, { next: { featureVersion: 1, sealingKey: k2 }, pending: [] });
});

test("encryption keys with the same ID but different fingerprints count as different", () => {
  const { next, pending } = planOf([
    [1, k2],
    [1, k2],
    [1, key("k2", "other")],
  ]);
  assert.equal(next, null);
  assert.deepEqual(pending, [{ change: "sealingKey", to: "k2", awaited: ["n3"] }]);
});

test("a cluster's first encryption key is the leader's, without waiting for other members", () => {
  const blank = { featureVersion: 1, sealingKey: null };
  assert.deepEqual(planOf([[1, k1], null], blank).next, { featureVersion: 1, sealingKey: k1 });
  assert.equal(planOf([[1, null]], blank).next, null, "a storage that seals nothing needs no key");
});
