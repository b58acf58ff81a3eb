import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus, UserInfo } from "@kvcluster/protocol";
import { inputsWith, settled } from "../../../../testing/model/desired.ts";
import type { JsonObject } from "../../api/json.ts";
import { policyFile } from "../../desired/config/policies.ts";
import { OPERATOR_NAME } from "../../names.ts";
import type { NodeView, Observed, ObservedPod } from "../../observed.ts";
import type { UserChange } from "../action.ts";
import {
  planAccessRefresh,
  planPasswords,
  planUsers,
  SECOND_MARK_MS,
  userErrors,
} from "./users.ts";

const update = [{ type: "updatePassword", user: "app", accepted: [] }];
const withApp = inputsWith({ auth: { users: [{ name: "app" }] } });
const policy = { name: "p", users: ["app"], grants: [{ prefix: "a/", verbs: ["read"] }] };
const hashes = ["new", "old"].map((hash) => ({ hash, id: `id of ${hash}` }));
const secret = { name: "store-user-app", isOwned: false, generation: 2, hashes };
const passwords = new Map([["app", secret]]);
const app = {
  name: "app",
  passwordIds: ["id of new", "id of old"],
  roles: [],
  managedBy: OPERATOR_NAME,
};

function leaderWith(users: readonly UserInfo[]): readonly NodeView[] {
  const status = { clusterId: "c", node: { role: "leader", term: 1 } } as ClusterStatus;
  return [{ pod: "store-0", type: "responded", phase: "serving", status, users } as NodeView];
}

function changesOf(observed: Observed): readonly UserChange[] {
  return planUsers(observed).flatMap(({ changes }) => changes);
}

test("a user's old password is revoked as the spec requests, even before the password Secret has been updated", () => {
  for (const [passwordGeneration, keepPreviousPassword, kept, actions] of [
    [1, true, null, []],
    [2, true, null, []],
    [3, true, null, update],
    [2, false, ["new"], update],
    [3, false, [], update],
  ] as const) {
    const auth = { users: [{ name: "app", passwordGeneration, keepPreviousPassword }] };
    const observed = settled(inputsWith({ auth }), { passwords, nodes: leaderWith([app]) });
    const change = { type: "update", name: "app", user: { passwords: kept } };
    assert.deepEqual(changesOf(observed), kept === null ? [] : [change]);
    assert.deepEqual(planPasswords(observed), actions);
  }
});

test("the Secrets of new and removed users are updated, and an unrelated Secret is reported", () => {
  assert.deepEqual(planPasswords(settled(withApp)), update);
  assert.deepEqual(planPasswords(settled(withApp, { cluster: inputsWith({}).cluster })), update);
  const unmanaged = new Map([["app", "unmanaged"] as const]);
  const taken = settled(withApp, { passwords: unmanaged, nodes: leaderWith([]) });
  assert.deepEqual([planPasswords(taken), planUsers(taken)], [[], []]);
  assert.match(userErrors(taken).join(), /-user-app doesn't belong/);
});

test("a user that someone else created is reported if the spec names it, and is never changed", () => {
  const nodes = leaderWith([{ name: "app", passwordIds: [], roles: [] }]);
  const named = settled(withApp, { passwords, nodes });
  assert.deepEqual([planUsers(named), planUsers(settled(inputsWith({}), { nodes }))], [[], []]);
  assert.match(userErrors(named).join(), /didn't create user app/);
});

test("users are deleted and updated before others are created", () => {
  const auth = { users: [{ name: "web" }, { name: "app", namespace: "/app/" }] };
  const observed = settled(inputsWith({ auth }), {
    passwords: new Map([...passwords, ["web", secret]]),
    nodes: leaderWith([app, { ...app, name: "gone" }]),
  });
  assert.deepEqual(changesOf(observed), [
    { type: "delete", name: "gone" },
    { type: "update", name: "app", user: { passwords: ["new", "old"], namespace: "/app/" } },
    { type: "create", name: "web", user: { passwords: ["new", "old"] } },
  ]);
  assert.deepEqual(planUsers({ ...observed, nodes: [] }), []);
});

test("a shard's KVCluster, whose spec has no users, deletes none", () => {
  const shardOf = { name: "parent", uid: "uid", number: 1, joined: true };
  const observed = settled(inputsWith({}), { nodes: leaderWith([app]) });
  const cluster = { ...observed.cluster, spec: { ...observed.cluster.spec, shardOf } };
  assert.deepEqual([planUsers(observed).length, planUsers({ ...observed, cluster })], [1, []]);
});

test("a policy that lists users matches only tokens that the cluster itself issued for password logins", () => {
  const file = policyFile(inputsWith({ auth: { policies: [{ ...policy, namespace: "/app/" }] } }));
  assert.deepEqual(
    file.policies.map(({ name: _name, grants: _grants, ...rest }) => rest),
    [{ match: { iss: "kvcluster-users", sub: ["app"] }, namespace: "/app/" }],
  );
});

test("when the policies of a store with users change, the operator updates each pod's annotation twice so that the kubelet refreshes its files", () => {
  let pod = { name: "store-0", deletingUntil: null } as ObservedPod;
  const marksWith = (auth: JsonObject): readonly boolean[] =>
    [0, 1, SECOND_MARK_MS, 9 * SECOND_MARK_MS].map((now) => {
      const observed = settled(inputsWith({ auth }), { pods: [pod], now });
      const [action] = planAccessRefresh(observed);
      if (action?.type === "refreshAccess") pod = { ...pod, accessMark: action.mark };
      return action !== undefined;
    });
  assert.deepEqual(marksWith({}), [false, false, false, false]);
  assert.deepEqual(marksWith({ users: [{ name: "app" }], policies: [policy] }), [
    true,
    false,
    true,
    false,
  ]);
  assert.deepEqual(marksWith({}), [true, false, true, false]);
});
