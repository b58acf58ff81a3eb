import assert from "node:assert/strict";
import { test } from "node:test";
import { fromText } from "./byte-string.ts";
import { type BrowserView, directoryOf, parentOf, queryOf, readView, rootsOf } from "./view.ts";

function there(view: BrowserView): BrowserView {
  const query = new URLSearchParams({ ...queryOf(view) }).toString();
  const { showsTree, ...found } = readView(new URLSearchParams(query), "entrance/");
  return showsTree ? { ...found, showsTree } : found;
}

test("every view of the data page has a URL", () => {
  const places: readonly BrowserView[] = [
    { prefix: "", key: null, at: null },
    { prefix: "a/", key: "a/b", at: 7 },
    { prefix: "a/", key: "a/b/c", at: null },
    { prefix: "", key: "a+b &=%/#?", at: 0 },
    { prefix: fromText("grün//"), key: fromText("grün//ä"), at: null },
    { prefix: "\xff/", key: "\xff/\0", at: null, showsTree: true },
  ];
  for (const view of places) assert.deepEqual(there(view), view);
  assert.deepEqual(queryOf({ prefix: "a/", key: "a/b", at: null }), { key: "a/b" });
});

test("a URL that names no directory or key opens the default directory", () => {
  for (const query of ["", "at=x", "keyBase64=%21", "key="]) {
    const { prefix, key, at } = readView(new URLSearchParams(query), "a/");
    assert.deepEqual([key, at], [null, null], query);
    assert.equal(prefix, query === "key=" ? "" : "a/");
  }
});

test("the directory of a key and the parent of a directory are derived from their slashes", () => {
  assert.deepEqual(["a/b/c", "a", "a//", "/a"].map(directoryOf), ["a/b/", "", "a//", "/"]);
  assert.deepEqual(["a/b/", "a/", "a//", "/", ""].map(parentOf), ["a/", "", "a/", "", ""]);
});

test("the data page's top-level directories are the widest key prefixes that the user may read", () => {
  const grants = [
    { prefix: "flags/checkout/", verbs: ["read"] },
    { prefix: "b/", verbs: ["read", "write"] },
    { prefix: "b/c", verbs: ["read"] },
    { prefix: "", verbs: ["write", "admin"] },
  ] as const;
  assert.deepEqual(rootsOf(grants), ["b/", "flags/checkout/"]);
  assert.deepEqual(rootsOf([...grants, { prefix: "", verbs: ["read"] }]), [""]);
});
