/** Reads the commands and outputs in the docs, which tests compare with the real behavior. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Example {
  /** The example's file and line, such as `docs/api.md:12`. */
  readonly location: string;
  readonly command: string;
  /** The command's expected output, in which `…` matches anything. */
  readonly expected: string;
}

/** Reads a document's examples: each `sh` block, and its output in the `text` block below. */
export function readExamples(path: string): readonly Example[] {
  const page = readFileSync(join(import.meta.dirname, "..", path), "utf8");
  const blocks = page.matchAll(/^```sh\n([\s\S]*?)^```\n\n^```text\n([\s\S]*?)^```$/gm);
  const examples = [...blocks].map(({ index, 1: command = "", 2: expected = "" }) => ({
    location: `${path}:${page.slice(0, index).split("\n").length}`,
    command,
    expected,
  }));
  assert.equal(
    examples.length,
    page.match(/^```sh$/gm)?.length,
    "every command shows its response",
  );
  return examples;
}

export function toPattern(expected: string): RegExp {
  // Ignore the spaces after `…`, which only align columns.
  const parts = expected.trimEnd().split(/… */);
  const escaped = parts.map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${escaped.join("[\\s\\S]*?")}$`);
}
