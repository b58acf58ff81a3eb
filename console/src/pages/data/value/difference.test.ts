import assert from "node:assert/strict";
import { test } from "node:test";
import { fromText } from "../byte-string.ts";
import { describeChange, diffLines } from "./difference.ts";

test("a change of a value is summarized in a few words", () => {
  const before = '{"rollout":{"percent":10,"to":["DE"]},"old":1}';
  const after = '{"rollout":{"percent":25,"to":["DE","AT"]},"ticket":"A-1"}';
  const words = "percent 10 → 25, to [DE] → [DE, AT], + ticket, − old";
  assert.equal(describeChange(before, after), words);
  assert.equal(describeChange("900", "901"), "900 → 901");
  assert.equal(describeChange(null, after), "created");
  assert.equal(describeChange("a", "a"), "same value");
  assert.equal(describeChange('{"a":1}', '{ "a": 1 }'), "reformatted");
  assert.equal(describeChange("a b", "a b c"), "2 bytes longer");
});

test("a diff has the changed lines and some context around them", () => {
  const text = (port: number): string =>
    fromText(["a: 1", "b: 2", "c: 3", "d: 4", `port: ${port}`, "e: 5"].join("\n"));
  const lines = diffLines(text(80), text(443)) ?? [];
  assert.deepEqual(
    lines.map(({ mark, text }) => `${mark}${text}`),
    ["b: 2", "c: 3", "d: 4", "−port: 80", "+port: 443", "e: 5"],
  );
  assert.deepEqual(diffLines("a", "a"), []);
});

test("the diff gives up on long values that have no line in common", () => {
  const noise = (seed: number): string =>
    Array.from({ length: 60_000 }, (_, at) => `${(at * seed) % 60_013}`).join("\n");
  assert.equal(diffLines(noise(7), noise(4_001)), null);
});
