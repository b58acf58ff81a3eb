import assert from "node:assert/strict";
import { test } from "node:test";
import { inputsWith, templateField } from "../../../../testing/model/desired.ts";
import { buildToolPod } from "../restore.ts";
import { patchErrors } from "./patch.ts";

function podsWith(patch: object): readonly object[] {
  const inputs = inputsWith({ podTemplate: { patch } });
  const tool = { name: "test", command: "test", args: [], source: null, target: null } as const;
  return [templateField(inputs, "spec"), buildToolPod(inputs, tool)["spec"]].map(Object);
}

test("a patch reaches the pods of the nodes and of the tools", () => {
  const patch = { hostUsers: false, runtimeClassName: "kata", dnsConfig: { searches: ["a"] } };
  const patched = podsWith({}).map((spec) => ({ ...spec, ...patch }));
  assert.deepEqual(podsWith({ ...patch, schedulerName: null }), patched);
});

test("a patch of a field that the operator sets or relies on changes nothing, and is reported", () => {
  for (const field of [...podsWith({}).flatMap(Object.keys), "hostNetwork", "dnsPolicy"]) {
    const patch = { [field]: "Default" };
    assert.deepEqual(podsWith(patch), podsWith({}));
    assert.equal(patchErrors(inputsWith({ podTemplate: { patch } }).cluster).length, 1, field);
  }
});
