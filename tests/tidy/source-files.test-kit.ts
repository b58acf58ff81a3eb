/**
 * Lists and parses the repository's files for the tidy rules. A rule is a function from files to
 * violations, so that each can also be tested on bad input.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Comment, type Node, parseSync } from "oxc-parser";

export const root: string = join(import.meta.dirname, "../..");

export interface SourceFile {
  /** The file's path from the repository's root, with forward slashes. */
  readonly path: string;
  readonly text: string;
  readonly program: Node;
  readonly comments: readonly Comment[];
  /** Returns the line number of an offset, starting at 1. */
  lineAt(offset: number): number;
}

/** A rule violation in the clickable form `path:line message`. */
export type Violation = string;

export type Rule = (file: SourceFile) => readonly Violation[];

/** Files that git tracks or would track, so never dist/ or node_modules/. */
export function listFiles(...patterns: readonly string[]): string[] {
  const git = ["ls-files", "--cached", "--others", "--exclude-standard", "--", ...patterns];
  const listed = execFileSync("git", git, { cwd: root, encoding: "utf8" }).split("\n");
  const isPresent = (path: string): boolean => path !== "" && existsSync(join(root, path));
  return [...new Set(listed)].filter(isPresent).sort();
}

export function readText(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

export function parse(path: string, text: string): SourceFile {
  const { program, comments, errors } = parseSync(path, text);
  const [error] = errors;
  if (error !== undefined) throw new Error(`${path}: ${error.message}`);
  const starts = [0];
  for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) starts.push(at + 1);
  const lineAt = (offset: number): number => {
    const after = starts.findIndex((start) => start > offset);
    return after === -1 ? starts.length : after;
  };
  return { path, text, program, comments, lineAt };
}

let parsed: readonly SourceFile[] | undefined;

export function parseRepository(): readonly SourceFile[] {
  parsed ??= listFiles("*.ts", "*.tsx").map((path) => parse(path, readText(path)));
  if (parsed.length === 0) throw new Error("no TypeScript file found: the tidy rules see nothing");
  return parsed;
}

/** Yields a syntax node and all of its descendants, parents first. */
export function* walk(node: Node): Generator<Node> {
  yield node;
  for (const value of Object.values(node)) {
    for (const child of Array.isArray(value) ? value : [value]) {
      if (isNode(child)) yield* walk(child);
    }
  }
}

function isNode(value: unknown): value is Node {
  return typeof value === "object" && value !== null && "type" in value && "start" in value;
}

/** Asserts that there are no violations, and otherwise lists all of them, one per line. */
export function assertNone(violations: readonly Violation[]): void {
  if (violations.length > 0) assert.fail(`\n${violations.join("\n")}\n`);
}

export function violation(file: SourceFile, offset: number, what: string): Violation {
  return `${file.path}:${file.lineAt(offset)} ${what}`;
}

/** Reports whether a file is a test or is only used by tests. */
export function isTestCode(path: string): boolean {
  return /\.test(-kit)?\.ts$|^tests\/|^\w+\/testing\//.test(path);
}
