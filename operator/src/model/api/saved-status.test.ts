import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../testing/model/desired.ts";
import { observeSavedStatus, patchedMetadata } from "../desired/metadata.ts";
import { SAVED_STATUS_ANNOTATION } from "../names.ts";
import { readSavedStatus, saveStatus } from "./saved-status.ts";

test("the status annotation saves only fields that can't be rediscovered, and only once there is a cluster ID", () => {
  const saved = { clusterId: "c1", image: "kv:1" };
  const annotations = saveStatus(clusterWith({}, { ...saved, leader: "store-0" }));
  assert.deepEqual(readSavedStatus(annotations), { ...saved, namespace: "shop" });
  assert.deepEqual(saveStatus(clusterWith({}, { image: "kv:2" })), {});
});

test("an invalid saved-status annotation is ignored, and so is an unknown field in it", () => {
  const read = (text: string): unknown => readSavedStatus({ [SAVED_STATUS_ANNOTATION]: text });
  for (const text of ["", "{", "null", "[]", '{"image":"kv:1"}', '{"clusterId":"c","image":1}']) {
    assert.equal(read(text), null, text);
  }
  assert.deepEqual(read('{"clusterId":"c","newer":1}'), { clusterId: "c" });
});

test("a volume claim keeps the status annotation of an earlier cluster until a current member uses the claim", () => {
  const annotations = saveStatus(clusterWith({}, { clusterId: "earlier" }));
  const metadata = { name: "data-store-3", namespace: "test", annotations };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
  const savedWith = (name: string, status = {}): unknown => {
    const members = [{ name, nodeId: 1, role: "voter", health: "healthy" }] as const;
    const cluster = clusterWith({}, { clusterId: "c1", members: [...members], ...status });
    const isUnsaved = observeSavedStatus(cluster, claim).unsaved !== undefined;
    const patched = { ...annotations, ...patchedMetadata(cluster, claim).metadata.annotations };
    return [readSavedStatus(patched)?.clusterId, isUnsaved];
  };
  assert.deepEqual(savedWith("store-0"), ["earlier", false]);
  assert.deepEqual(savedWith("store-3"), ["c1", true]);
  assert.deepEqual(savedWith("store-0", { recoveredFrom: "earlier" }), ["c1", true]);
});
