import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { steps } from "../steps/steps.ts";
import { conditionReasons, eventReasons } from "./reasons.ts";

const page = readFileSync(
  new URL("../../../../../docs/operations/conditions.md", import.meta.url),
  "utf8",
);

/** Returns the cells of the table under a heading, without its two header rows. */
function rowsUnder(heading: string): readonly (readonly string[])[] {
  const section = page.split(/^## /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const rows = section.split("\n").filter((line) => line.startsWith("|"));
  return rows.slice(2).map((row) => row.split("|").map((cell) => cell.trim()));
}

function nameIn(cell: string | undefined): string {
  return (cell ?? "").replaceAll("`", "");
}

test("the docs explain exactly the condition reasons that exist", () => {
  for (const [type, reasons] of Object.entries(conditionReasons)) {
    const documented = rowsUnder(type).map(([, , reason]) => nameIn(reason));
    assert.deepEqual([...documented].sort(), [...reasons].sort(), type);
  }
});

test("the docs explain exactly the Event reasons that exist, each with its type", () => {
  const documented = rowsUnder("Events").map(([, type, reason]) => [nameIn(reason), type]);
  const entries = Object.entries(eventReasons);
  assert.deepEqual(Object.fromEntries(documented), Object.fromEntries(entries));
  assert.equal(documented.length, entries.length);
});

test("the conditions page lists the planner's steps in order of priority", () => {
  const listed = [...page.matchAll(/^\d+\. `([a-z-]+)`:/gm)].map(([, name]) => name);
  assert.deepEqual(
    listed,
    steps.map(({ name }) => name),
  );
});
