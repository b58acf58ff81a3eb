import assert from "node:assert/strict";
import { test } from "node:test";
import { prefixEnd } from "@kvcluster/protocol";
import { bytes } from "../../../testing/mvcc/state.ts";
import {
  allowsEverything,
  allowsKey,
  allowsRange,
  compileGrant,
  findPrefixProblem,
  type KeyGrant,
  toGrant,
} from "./grants.ts";

function read(prefix: string): KeyGrant {
  return compileGrant({ prefix, verbs: ["read"] });
}

/** Builds a read grant on a raw byte prefix, which no JSON string could express. */
function readBytes(prefix: Uint8Array): KeyGrant {
  return {
    start: prefix,
    end: prefixEnd(prefix),
    verbs: new Set(["read"]),
  };
}

test("a grant allows a key only if both its prefix and its verb match", () => {
  const grants = [read("app/")];
  assert.equal(allowsKey(grants, "read", bytes("app/")), true);
  assert.equal(allowsKey(grants, "read", bytes("app/\xff\xff")), true);
  assert.equal(allowsKey(grants, "write", bytes("app/x")), false);
  for (const next of ["app", "app.", "app0", "apq/", "App/", "", "b"]) {
    assert.equal(allowsKey(grants, "read", bytes(next)), false, next);
  }
  assert.equal(allowsKey([], "read", bytes("app/x")), false);
});

test("the empty prefix covers every key, and no other prefix does", () => {
  assert.equal(allowsKey([read("")], "read", bytes("")), true);
  assert.equal(allowsKey([read("")], "read", bytes("\xff\xff\xff")), true);
  assert.equal(allowsEverything([read("")], "read"), true);
  assert.equal(allowsEverything([read("")], "admin"), false);
  assert.equal(allowsEverything([read("a"), read("b")], "read"), false);
  assert.equal(allowsEverything([readBytes(bytes("\xff"))], "read"), false);
});

test("a range is allowed only if it lies wholly inside one granted prefix", () => {
  const grants = [read("app/")];
  const allows = (start: string, end: string): boolean =>
    allowsRange(grants, "read", { start: bytes(start), end: bytes(end) });
  assert.equal(allows("app/", "app0"), true, "the prefix itself");
  assert.equal(allows("app/a", "app/b"), true);
  assert.equal(allows("app/a", "app0"), true);
  assert.equal(allows("app/a", "app0\0"), false, "one key too far");
  assert.equal(allows("app.", "app0"), false, "starts before");
  assert.equal(allows("app/a", ""), false, "to the last key");
  assert.equal(allows("", ""), false);
});

test("two adjacent granted prefixes don't allow a range that spans both", () => {
  const grants = [read("a"), read("b")];
  const range = { start: bytes("a"), end: bytes("c") };
  assert.equal(allowsRange(grants, "read", range), false);
});

test("a prefix of 0xff has no upper bound, so its range extends to the last key", () => {
  const grants = [readBytes(bytes("\xff"))];
  assert.equal(allowsRange(grants, "read", { start: bytes("\xff"), end: bytes("") }), true);
  assert.equal(allowsRange(grants, "read", { start: bytes("\xff\x01"), end: bytes("") }), true);
  assert.equal(allowsRange(grants, "read", { start: bytes("\xfe"), end: bytes("") }), false);
  const inner = [readBytes(bytes("a\xff"))];
  assert.equal(allowsRange(inner, "read", { start: bytes("a\xff"), end: bytes("b") }), true);
  assert.equal(allowsRange(inner, "read", { start: bytes("a\xff"), end: bytes("b\0") }), false);
});

test("prefixes are compared as bytes, so a differently composed accent is another prefix", () => {
  const composed = read("caf\u00e9/");
  assert.equal(allowsKey([composed], "read", Buffer.from("caf\u00e9/x")), true);
  assert.equal(allowsKey([composed], "read", Buffer.from("cafe\u0301/x")), false);
  assert.equal(allowsKey([composed], "read", bytes("caf\xe9/x")), false, "latin1 bytes");
});

test("a prefix that can't be encoded as UTF-8 or is longer than any key is an error", () => {
  assert.equal(findPrefixProblem("ok/"), null);
  assert.match(findPrefixProblem("\udc00") ?? "", /well-formed/);
  assert.equal(findPrefixProblem("é".repeat(2048)), null);
  assert.match(findPrefixProblem("é".repeat(2049)) ?? "", /4096 bytes/);
});

test("a key range is authorized exactly when every key in it is, checked for all keys of up to three bytes", () => {
  // Every key of up to three bytes over this alphabet: the edges 0x00, 0xfe and 0xff are in it.
  const alphabet = [0x00, 0x61, 0xfe, 0xff];
  let keys: number[][] = [[]];
  for (let length = 0; length < 3; length += 1) {
    keys = [[], ...keys.flatMap((key) => alphabet.map((byte) => [...key, byte]))];
  }
  const all = keys.map((key) => Uint8Array.from(key)).sort(Buffer.compare);
  const inside = (key: Uint8Array, start: Uint8Array, end: Uint8Array): boolean =>
    Buffer.compare(key, start) >= 0 && (end.length === 0 || Buffer.compare(key, end) < 0);
  let checked = 0;
  const prefixes = all.filter((key) => key.length < 3);
  for (const start of all) {
    for (const end of all) {
      const wanted = all.filter((key) => inside(key, start, end));
      if (wanted.length === 0) continue;
      for (const prefix of prefixes) {
        checked += 1;
        if (!allowsRange([readBytes(prefix)], "read", { start, end })) continue;
        const covered = wanted.every((key) => prefix.every((byte, at) => key[at] === byte));
        assert.ok(covered, `${prefix} must not allow [${start}, ${end})`);
      }
    }
  }
  assert.ok(checked > 10_000, `${checked} ranges`);
});

test("a grant is shown with its exact prefix, even if that begins with a byte order mark", () => {
  for (const prefix of ["", "app/ä", "\ufeffapp/"]) {
    const grant = { prefix, verbs: ["read"] } as const;
    assert.deepEqual(toGrant(compileGrant(grant)), grant);
  }
});
