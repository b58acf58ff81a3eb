/** Commands in documents and what they print, which tests compare with what really happens. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

export interface Example {
  /** `docs/api.md:12` */
  readonly location: string;
  readonly command: string;
  /** What it prints; `…` stands for anything. */
  readonly expected: string;
}

/** Each block of `sh` has a block of `text` with its output below it. */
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
  // The spaces behind it only align columns.
  const parts = expected.trimEnd().split(/… */);
  const escaped = parts.map((part) => part.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"));
  return new RegExp(`^${escaped.join("[\\s\\S]*?")}$`);
}
