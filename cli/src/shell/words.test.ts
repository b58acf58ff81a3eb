import assert from "node:assert/strict";
import { test } from "node:test";
import { UsageError } from "../exit-codes.ts";
import { wordsOf } from "./words.ts";

test("a line is split into words as a shell does it", () => {
  for (const [line, words] of [
    ["", []],
    ["  put  a   1 ", ["put", "a", "1"]],
    ["put 'a b' \"c d\"", ["put", "a b", "c d"]],
    [`put a '{"b": 1}'`, ["put", "a", '{"b": 1}']],
    ['put a "say \\"hi\\" \\n"', ["put", "a", 'say "hi" \\n']],
    ["put a\\ b c'd'\"e\"", ["put", "a b", "cde"]],
    ["put a '' \"\"", ["put", "a", "", ""]],
    ["get a#b # a comment 'with a quote", ["get", "a#b"]],
    ["put ключ $HOME", ["put", "ключ", "$HOME"]],
  ] as const) {
    assert.deepEqual(wordsOf(line), words, line);
  }
  for (const line of ["put 'a", 'put "a\\"', "put a\\"]) {
    assert.throws(() => wordsOf(line), UsageError, line);
  }
});
