/**
 * Tests that every regular expression of the product takes linear time on hostile input. The
 * expressions are extracted from the source, so new ones are covered automatically.
 */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseSync, Visitor } from "oxc-parser";

const root = join(import.meta.dirname, "../../..");

interface Found {
  readonly expression: RegExp;
  readonly location: string;
}

/** Returns the regular expression literals in a source file. */
function literalsOf(path: string): readonly Found[] {
  const text = readFileSync(join(root, path), "utf8");
  const found: Found[] = [];
  const visitor = new Visitor({
    Literal: (node) => {
      if (!("regex" in node)) return;
      const { pattern, flags } = node.regex;
      const line = text.slice(0, node.start).split("\n").length;
      found.push({ expression: new RegExp(pattern, flags), location: `${path}:${line}` });
    },
  });
  visitor.visit(parseSync(path, text).program);
  return found;
}

const sources = globSync("{protocol,node,client,operator}/src/**/*.ts", { cwd: root }).filter(
  (path) => !/\.test(-kit)?\.ts$/.test(path),
);

/** One character from each class that the regular expressions distinguish. */
const letters = [..."aA0 \t\n\r-_.,:;/\\\"'=+%*#?&@[]{}()<>|~$^!\0", "é", "\u2028", "😀"];
const SIZE = 20_000;

/** Characters that regular expressions often treat specially. Test inputs alternate two of them. */
const pairs = [...'aA0 -_.,/"='];

/** Long runs of one character or of two alternating ones, with an ending that rarely matches. */
const hostileTexts: readonly string[] = [
  ...letters.flatMap((a) => [`${a.repeat(SIZE)}\u0007`, `x${a.repeat(SIZE)}\u0007`]),
  ...pairs.flatMap((a) =>
    pairs.filter((b) => b !== a).map((b) => `${(a + b).repeat(SIZE / 2)}\u0007`),
  ),
];

/** Regular expressions that aren't linear, but whose input no attacker controls. */
const trusted: Readonly<Record<string, string>> = {
  "/\\/+$/": "the address of the API server, from the operator's own kubeconfig",
};

/** The CPU time limit for one match, in milliseconds. Linear patterns take far less than one. */
const SLOW_MS = 100;

function slowestOf(expression: RegExp): { readonly ms: number; readonly text: string } {
  let slowest = { ms: 0, text: "" };
  for (const text of hostileTexts) {
    expression.lastIndex = 0;
    const begin = process.threadCpuUsage();
    expression.test(text);
    const { user, system } = process.threadCpuUsage(begin);
    const ms = (user + system) / 1_000;
    if (ms > slowest.ms) slowest = { ms, text: text.slice(0, 8) };
    if (ms > SLOW_MS) break;
  }
  return slowest;
}

test("the timing check detects a regular expression that isn't linear", () => {
  assert.ok(slowestOf(/\s+$/).ms > SLOW_MS);
});

test("no regular expression takes more than linear time", (t) => {
  const all = sources.flatMap(literalsOf);
  const unique = new Map(all.map((found) => [String(found.expression), found]));
  assert.ok(unique.size > 40, `only ${unique.size} of ${all.length} in ${sources.length}`);
  let slowest = { ms: 0, text: "", location: "" };
  const slow: string[] = [];
  for (const { expression, location } of unique.values()) {
    if (Object.hasOwn(trusted, String(expression))) continue;
    const found = slowestOf(expression);
    if (found.ms > slowest.ms) slowest = { ...found, location };
    if (found.ms > SLOW_MS) {
      slow.push(
        `${location} ${expression}: ${Math.round(found.ms)} ms for ${JSON.stringify(found.text)}…`,
      );
    }
  }
  t.diagnostic(
    `${unique.size} expressions; the slowest took ${slowest.ms.toFixed(1)} ms: ${slowest.location}`,
  );
  assert.deepEqual(slow, []);
});
