import assert from "node:assert/strict";
import { test } from "node:test";
import { observe } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import type { NodeView, Observed } from "../../observed.ts";
import { factsOf } from "../facts/facts.ts";
import { addresses } from "./addresses.ts";

/** Gives members 1 and 2 outdated addresses, as after a move from another namespace. */
function moved(observed: Observed): Observed {
  const nodes = observed.nodes.map((node): NodeView => {
    if (node.type !== "responded" || node.status === null) return node;
    const members = node.status.members.map((member) =>
      member.name === "demo-0"
        ? member
        : { ...member, peerAddress: `${member.name}.demo-peers.elsewhere.svc:5100` },
    );
    return { ...node, status: { ...node.status, members } };
  });
  return { ...observed, nodes };
}

test("outdated member addresses are updated, one member per pass", () => {
  const result = addresses(factsOf(moved(observe({}))));
  assert.ok(result?.type === "act");
  assert.deepEqual(result.actions, [{ type: "updateAddresses", member: "demo-1", nodeId: 11 }]);
  assert.equal(
    result.message,
    "demo-1 (node 11) changes its address from demo-1.demo-peers.elsewhere.svc:5100 to " +
      "demo-1.demo-peers.test.svc:5100",
  );
});

test("member addresses aren't updated without a leader, or if they are already correct", () => {
  assert.equal(addresses(factsOf(moved(observe({ leader: null })))), null);
  assert.equal(runStep(addresses, {}), null);
});
