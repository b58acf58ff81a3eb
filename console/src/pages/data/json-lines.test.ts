import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeFile, parseLines, toBatches, toLine } from "./json-lines.ts";

const revisions = { modRevision: 2, createRevision: 1, version: 2 };

test("exported keys and values can be imported again, for any bytes", () => {
  const items = [
    { key: "grün/a", value: btoa('\xc3\xa4 "quoted"\n') },
    { keyBase64: btoa("\xff\0"), value: btoa("\xfe") },
    { key: "empty", value: "" },
  ];
  const text = items.map((item) => toLine({ ...item, ...revisions })).join("");
  assert.equal(text.split("\n")[2], '{"type":"put","key":"empty","value":""}');
  assert.deepEqual(
    parseLines(text),
    items.map((item) => ({ type: "put", ...item })),
  );
  assert.deepEqual(parseLines('\n{"type":"delete","key":"a"}\n'), [{ type: "delete", key: "a" }]);
});

test("an invalid line is reported by its number, and nothing is imported", () => {
  const good = '{"type":"put","key":"a","value":"1"}\n';
  const bad = [
    "{",
    "[]",
    '{"type":"put","key":"a"}',
    '{"type":"put","key":"","value":""}',
    '{"type":"put","key":"a","value":"1","ifAbsent":true}',
    '{"type":"put","key":"a","keyBase64":"YQ==","value":"1"}',
    '{"type":"put","keyBase64":"%","value":"1"}',
    '{"type":"delete","key":"a","value":"1"}',
    '{"type":"put","key":"\\ud83d","value":"1"}',
  ];
  for (const line of bad) assert.throws(() => parseLines(good + line), /^Error: Line 2 /, line);
  assert.throws(() => decodeFile(Uint8Array.of(0x66, 0xfc, 0x72).buffer), /isn't UTF-8/);
});

test("an import batch has no duplicate key, and stays within a node's size limits", () => {
  const put = (key: string, chars = 1) => ({ type: "put", key, value: "A".repeat(chars) }) as const;
  const many = Array.from({ length: 300 }, (_, at) => put(`${at}`));
  assert.deepEqual(
    toBatches(many).map(({ length }) => length),
    [128, 128, 44],
  );
  assert.equal(toBatches([put("a"), put("b"), put("a")]).length, 2);
  assert.equal(toBatches([put("a", 900_000), put("b", 900_000)]).length, 2);
  assert.deepEqual(toBatches([]), []);
});
