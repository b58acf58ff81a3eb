import assert from "node:assert/strict";
import { test } from "node:test";
import { inputsWith, settled } from "../../../../testing/model/desired.ts";
import { policyFile } from "../../desired/config/policies.ts";
import type { ObservedPod } from "../../observed.ts";
import {
  planAccessRefresh,
  planPasswords,
  SECOND_MARK_MS,
  userErrors,
  usersToPublish,
} from "./users.ts";

const update = [{ type: "updatePassword", user: "app" }];
const users = [{ name: "app", passwordHashes: ["new"] }];

test("a user's old password is revoked as the spec requests, even before the password Secret has been updated", () => {
  const live = { name: "store-user-app", isOwned: false, generation: 2, hashes: ["new", "old"] };
  for (const [passwordGeneration, keepPreviousPassword, hashes, actions] of [
    [1, true, ["new", "old"], []],
    [2, true, ["new", "old"], []],
    [3, true, ["new", "old"], update],
    [2, false, ["new"], update],
    [3, false, undefined, update],
  ] as const) {
    const auth = { users: [{ name: "app", passwordGeneration, keepPreviousPassword }] };
    const observed = settled(inputsWith({ auth }), { passwords: new Map([["app", live]]) });
    assert.deepEqual(usersToPublish(observed)[0]?.passwordHashes, hashes);
    assert.deepEqual(planPasswords(observed), actions);
  }
});

test("the Secrets of new and removed users are updated, and an unrelated Secret is reported", () => {
  const inputs = inputsWith({ auth: { users: [{ name: "app" }] } });
  assert.deepEqual(planPasswords(settled(inputs)), update);
  assert.deepEqual(planPasswords(settled(inputsWith({}, { users }))), update);
  const taken = settled(inputs, { passwords: new Map([["app", "unmanaged"]]) });
  assert.deepEqual([planPasswords(taken), usersToPublish(taken)], [[], []]);
  assert.match(userErrors(taken).join(), /-user-app doesn't belong/);
});

test("a policy that lists users matches only tokens that the cluster itself issued for password logins", () => {
  const policies = [{ name: "p", users: ["app"], grants: [{ prefix: "a/", verbs: ["read"] }] }];
  const file = policyFile(inputsWith({ auth: { policies } }, { users }));
  assert.deepEqual(file.users, users);
  assert.deepEqual(
    file.policies.map(({ match }) => match),
    [{ iss: "kvcluster-users", sub: ["app"] }],
  );
});

test("when users change, the operator updates each pod's annotation twice so that the kubelet refreshes its files", () => {
  let pod = { name: "store-0", deletingUntil: null } as ObservedPod;
  const marksWith = (published: typeof users): readonly boolean[] =>
    [0, 1, SECOND_MARK_MS, 9 * SECOND_MARK_MS].map((now) => {
      const observed = settled(inputsWith({}, { users: published }), { pods: [pod], now });
      const [action] = planAccessRefresh(observed);
      if (action?.type === "refreshAccess") pod = { ...pod, accessMark: action.mark };
      return action !== undefined;
    });
  assert.deepEqual(marksWith([]), [false, false, false, false]);
  assert.deepEqual(marksWith(users), [true, false, true, false]);
  assert.deepEqual(marksWith([]), [true, false, true, false]);
});
