/** Identifiers and file names use the terms of docs/glossary.md. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertNone,
  parse,
  parseRepository,
  type Rule,
  violation,
  walk,
} from "./source-files.test-kit.ts";

/** Words that have no use in a name here, and the standard term for each. */
const REPLACEMENTS: readonly (readonly [RegExp, string])[] = [
  [/^answer/, "response"],
  [/^refusals?$/, "rejection"],
  [/^folders?$/, "directory"],
  [/^eras?$/, "history segment"],
  [/^story$/, "events"],
  [/^(told|teller)$/, "report"],
  [/^figures$/, "stats"],
  [/^twins?$/, "fake"],
  [/^doors?$/, "entry point"],
];

function problemsOf(name: string): string[] {
  const words = name.match(/[A-Z]+(?![a-z])|[A-Z]?[a-z]+/g) ?? [];
  return REPLACEMENTS.flatMap(([pattern, term]) =>
    words.some((word) => pattern.test(word.toLowerCase())) ? [`${name}: say "${term}"`] : [],
  );
}

const usesStandardTerms: Rule = (file) => {
  const starts = new Map([[file.path, 0]]);
  for (const node of walk(file.program)) {
    const isName = node.type === "Identifier" || node.type === "PrivateIdentifier";
    if (isName) starts.set(node.name, node.start);
  }
  return [...starts].flatMap(([name, start]) =>
    problemsOf(name).map((problem) => violation(file, start, problem)),
  );
};

test("names use the standard terms", () => {
  assertNone(parseRepository().flatMap(usesStandardTerms));
});

test("a nonstandard word is found as a whole word of a name", () => {
  const count = (path: string, text: string): number => usesStandardTerms(parse(path, text)).length;
  assert.equal(count("a.ts", "const putAnswer = DATA_FOLDER;"), 2);
  assert.equal(count("history-eras.ts", ""), 1);
  assert.equal(count("history.ts", "const operation = erase(history);"), 0);
});
