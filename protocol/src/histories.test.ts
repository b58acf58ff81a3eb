import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClusterStatus } from "./cluster.ts";
import { areContradictory } from "./histories.ts";

/** The status of a leader in a log where each term has ten entries. */
function leader(id: number, term: number, memberIds: readonly number[]): ClusterStatus {
  const index = 10 * term;
  const epochs = Array.from({ length: term }, (_, at) => {
    return { term: at + 1, id: at, firstIndex: 10 * at + 1, startedAtMs: at };
  });
  const node = { id, role: "leader", term, lastIndex: index, lineage: { index, term, epochs } };
  return { clusterId: "a", node, members: memberIds.map((id) => ({ id })) } as never;
}

test("a deposed leader doesn't contradict a successor that was added after it, or has removed it", () => {
  const deposed = leader(1, 1, [1, 2, 3]);
  for (const successor of [leader(15, 3, [1, 2, 3, 15]), leader(2, 2, [2, 3])]) {
    assert.equal(areContradictory(deposed, successor), false);
    const reelected = { ...deposed, node: { ...deposed.node, term: 2 } };
    assert.equal(areContradictory(reelected, successor), true);
  }
});
