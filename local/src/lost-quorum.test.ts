import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "@kvcluster/protocol";
import { findRollback } from "./lost-quorum.ts";

/** Builds three voters' responses. Those with the same number have the same history. */
function viewsOf(...histories: readonly number[]): readonly ClusterStatus[] {
  const members = [1, 2, 3].map((id) => ({ id, name: `node-${id}`, role: "voter" }));
  return histories.map((id, at) => {
    const lineage = {
      index: 9,
      term: 2,
      epochs: [{ term: 2, id, firstIndex: 5, startedAtMs: id }],
    };
    const node = { ...members[at], role: "follower", lastTerm: 2, lastIndex: 9 + id, lineage };
    return { clusterId: "c", node, members } as unknown as ClusterStatus;
  });
}

test("members of one history need a recovery only if they have stopped", () => {
  assert.equal(findRollback(viewsOf(1, 1, 1), []), null);
  assert.equal(findRollback(viewsOf(1, 1, 1), ["node-1", "node-2", "node-3"])?.hasQuorum, false);
});

test("a majority goes on only once the member that contradicts it has stopped", () => {
  assert.equal(findRollback(viewsOf(2, 1, 1), [])?.hasQuorum, false);
  assert.equal(findRollback(viewsOf(2, 1, 1), ["node-1"])?.hasQuorum, true);
});

test("the advice for two histories names the one that a recovery keeps, and the other", () => {
  const { message = "" } = findRollback(viewsOf(2, 2, 1), ["node-1", "node-2"]) ?? {};
  assert.match(
    message,
    /keeps that of node-1, node-2,.*node-3 instead, move the directories of node-1, node-2 away/,
  );
});

test("the choice of a history and its loss come before the command that recovers", () => {
  const { message = "" } = findRollback(viewsOf(1, 1, 2), ["node-1", "node-2"]) ?? {};
  assert.match(message, /^node-1, node-2 have lost.*directory of node-3 away.*loses.*RECOVER=1/s);
  assert.doesNotMatch(message, /only if an archive/);
});
