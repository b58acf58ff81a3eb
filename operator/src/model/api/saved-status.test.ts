import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../testing/model/desired/desired.ts";
import { SAVED_STATUS_ANNOTATION } from "../names.ts";
import { readSavedStatus, saveStatus } from "./saved-status.ts";

test("only what can't be observed again is saved, and only once there is a cluster ID", () => {
  const saved = { clusterId: "c1", image: "kv:1" };
  const annotations = saveStatus(clusterWith({}, { ...saved, leader: "store-0" }));
  assert.deepEqual(readSavedStatus(annotations), saved);
  assert.deepEqual(saveStatus(clusterWith({}, { image: "kv:2" })), {});
});

test("an invalid annotation is ignored, and so is an unknown field", () => {
  const read = (text: string): unknown => readSavedStatus({ [SAVED_STATUS_ANNOTATION]: text });
  for (const text of ["", "{", "null", "[]", '{"image":"kv:1"}', '{"clusterId":"c","image":1}']) {
    assert.equal(read(text), null, text);
  }
  assert.deepEqual(read('{"clusterId":"c","newer":1}'), { clusterId: "c" });
});
