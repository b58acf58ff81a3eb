import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../../../testing/kube/kube-fixtures.ts";
import { resources } from "../client/resources.ts";
import { OwnWrites } from "./own-writes.ts";

const key = { namespace: "shop", name: "store" };

function at(resourceVersion: string, uid = "u1") {
  return live(resources.kvCluster, "store", { metadata: { resourceVersion, uid } });
}

test("the operator's own write overrides the cache until the watch delivers it or a later version", () => {
  const writes = new OwnWrites();
  writes.note(at("2"), "1");
  assert.equal(writes.newest(at("1")).metadata.resourceVersion, "2");
  writes.note(at("3"), "2");
  assert.equal(writes.newest(at("1")).metadata.resourceVersion, "3");
  assert.equal(writes.newest(at("2")).metadata.resourceVersion, "3");
  assert.equal(writes.newest(at("4")).metadata.resourceVersion, "4");
  assert.equal(writes.size, 0);
});

test("a deleted cluster's writes are forgotten and don't affect a new cluster of the same name", () => {
  const writes = new OwnWrites();
  writes.note(at("2"), "1");
  writes.forget(key);
  assert.equal(writes.size, 0);
  writes.note(at("2"), "1");
  assert.equal(writes.newest(at("1", "u2")).metadata.uid, "u2");
  assert.equal(writes.size, 0);
  writes.note(at("2"), "1");
  writes.note(at("9", "u2"), "8");
  assert.equal(writes.newest(at("1", "u2")).metadata.resourceVersion, "1");
});
