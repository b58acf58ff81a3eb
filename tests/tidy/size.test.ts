/** The linter limits functions, and the formatter wraps code. This covers comments and strings. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { assertNone, listFiles, readText } from "./source-files.test-kit.ts";

const LINE_CHARACTERS_MAX = 100;

function findLongLines(path: string, text: string): string[] {
  return text.split("\n").flatMap((line, at) => {
    const characters = [...line].length;
    if (characters <= LINE_CHARACTERS_MAX) return [];
    return [`${path}:${at + 1} line of ${characters} characters (at most 100)`];
  });
}

test("no line is longer than 100 characters", () => {
  assertNone(listFiles("*.ts", "*.tsx").flatMap((path) => findLongLines(path, readText(path))));
  assert.deepEqual(findLongLines("a.ts", `// ${"→".repeat(97)}`), []);
  const found = findLongLines("a.ts", `\n// ${"→".repeat(98)}`);
  assert.deepEqual(found, ["a.ts:2 line of 101 characters (at most 100)"]);
});
