import assert from "node:assert/strict";
import { test } from "node:test";
import { fromText, toText } from "../byte-string.ts";
import { fromDraft, toDraft } from "./draft-text.ts";

/** Changes a value as the editor does, which ends every line with \n. */
function edit(value: string, from: string, to: string): string | null {
  const before = fromText(value);
  const draft = toDraft(before) ?? assert.fail(`not editable: ${JSON.stringify(value)}`);
  return toText(fromDraft(draft.replace(/\r\n?/g, "\n").replace(from, to), before));
}

test("editing a value changes no bytes other than the edited ones", () => {
  const edits = [
    ["a: 1\r\nb: 2\r\n", "a: 3\r\nb: 2\r\n"],
    ["a: 1\nb: 2", "a: 3\nb: 2"],
    ['{"a":1,"a":12345678901234567890}\n', '{"a":3,"a":12345678901234567890}\n'],
    ['{\r\n "a":1\r\n}', '{\r\n "a":3\r\n}'],
    ["1\r\n", "3\r\n"],
  ] as const;
  for (const [before, after] of edits) assert.equal(edit(before, "1", "3"), after);
});

test("a value that is saved as it was opened stays as it is", () => {
  for (const value of ['{"a": 1, "b": [1, 2]}\n', "  5 ", "a\r\nb", ""]) {
    const before = fromText(value);
    assert.equal(fromDraft(toDraft(before) ?? "", before), before, JSON.stringify(value));
  }
});

test("a value that the editor would damage can't be edited", () => {
  for (const value of ["a\0b", "a\r\nb\n", "50 %\r100 %"]) {
    assert.equal(toDraft(fromText(value)), null, JSON.stringify(value));
  }
  assert.equal(toDraft("\xff"), null);
});
