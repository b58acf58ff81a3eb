import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node } from "../../../testing/replica/replica.ts";
import type { Configuration } from "../../raft/index.ts";
import { compareHashes, hasDifference } from "./hash-check.ts";

/** Builds a configuration with the voters 1 to `voters`, followed by learners. */
function members(voters: number, learners = 0): Configuration {
  return {
    members: Array.from({ length: voters + learners }, (_, n) => ({
      id: node(n + 1),
      incarnation: "" as never,
      name: `n${n + 1}`,
      peerAddress: "",
      clientAddress: "",
      role: n < voters ? "voter" : "learner",
    })),
  };
}

/**
 * Compares members' state hashes.
 * @param copies members with an unverified snapshot
 */
function compare(
  configuration: Configuration,
  hashes: readonly (number | null)[],
  copies: readonly number[] = [],
) {
  const reports = hashes.flatMap((hash, n) =>
    hash === null ? [] : [[node(n + 1), { hash, isCopy: copies.includes(n + 1) }] as const],
  );
  return compareHashes(configuration, at(1024), new Map(reports));
}

const cases: readonly (readonly [
  what: string,
  voters: number,
  hashes: readonly (number | null)[],
  majority: number | null,
])[] = [
  ["a lone voter has the only vote", 1, [7], 7],
  ["two voters that agree", 2, [7, 7], 7],
  ["two voters that differ", 2, [7, 8], null],
  ["one of two voters did not report", 2, [7, null], null],
  ["the first of three is wrong, leader or not", 3, [9, 7, 7], 7],
  ["the last of three is wrong", 3, [7, 7, 9], 7],
  ["three voters that all differ", 3, [7, 8, 9], null],
  ["two of three reported and agree", 3, [7, null, 7], 7],
  ["two of three reported and differ", 3, [7, null, 8], null],
  ["two against two of four", 4, [7, 7, 8, 8], null],
  ["three against two of five", 5, [8, 7, 8, 7, 7], 7],
  ["two against one of five: no majority of all", 5, [7, 7, 8, null, null], null],
  ["a hash of 0 is a hash", 3, [0, 0, 1], 0],
  ["no member reported", 3, [], null],
];

for (const [what, voters, hashes, majority] of cases) {
  test(`a state hash counts as correct only if a majority of all voters reports it (case: ${what})`, () => {
    assert.equal(compare(members(voters), hashes).majority, majority);
  });
}

test("hashes of learners and non-members don't count toward the majority, but learners are checked", () => {
  const comparison = compare(members(1, 2), [7, 8, 8, 8]);
  assert.equal(comparison.majority, 7);
  assert.deepEqual(
    comparison.members.map(({ name, report }) => [name, report?.hash]),
    [
      ["n1", 7],
      ["n2", 8],
      ["n3", 8],
    ],
  );
  assert.ok(hasDifference(comparison));
  assert.ok(!hasDifference(compare(members(3), [7, null, 7])));
});

test("a corrupt leader and a member restored from its snapshot can't outvote a healthy replica", () => {
  assert.equal(compare(members(3), [8, 7, 8], [3]).majority, null);
  assert.equal(compare(members(3), [8, null, 8], [3]).majority, null);
  assert.equal(compare(members(3), [7, 7, 8], [3]).majority, 7);
  assert.equal(compare(members(5), [8, 7, 7, 7, 8], [5]).majority, 7);
});

test("the hash of replicas that were restored from a snapshot is trusted if all voters report that same hash", () => {
  assert.equal(compare(members(3), [7, 7, 7], [2, 3]).majority, 7);
  assert.equal(compare(members(3, 1), [7, 7, 7, 8], [2, 3]).majority, null);
});
