/** Writes benchmark results into the docs, between each benchmark's begin and end markers. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const DOCS = fileURLToPath(new URL("../../docs/", import.meta.url));

function documentOf(name: string): string {
  return `${DOCS}${["go", "zones"].includes(name) ? "" : "reports/"}benchmarks.md`;
}

export function publishChart(name: string, svg: string): void {
  writeFileSync(`${DOCS}images/${name}.svg`, svg);
}

/** Returns the command that writes a section of the benchmark docs. */
function commandOf(name: string): string {
  return name === "cost" ? "node bench/scale/main.ts" : "make bench";
}

function begin(name: string): string {
  return `<!-- begin ${name}: written by ${commandOf(name)} -->`;
}

function end(name: string): string {
  return `<!-- end ${name} -->`;
}

/**
 * Replaces a benchmark's section in the docs.
 * @throws Error if its markers are missing
 */
export function publish(name: string, text: string): void {
  const document = readFileSync(documentOf(name), "utf8");
  const from = document.indexOf(begin(name));
  const to = document.indexOf(end(name));
  if (from === -1 || to < from) {
    throw new Error(`${documentOf(name)} has no "${begin(name)}" before "${end(name)}"`);
  }
  const head = document.slice(0, from + begin(name).length);
  writeFileSync(documentOf(name), `${head}\n\n${text.trim()}\n\n${document.slice(to)}`);
}

function git(...command: readonly string[]): string {
  return execFileSync("git", command, { encoding: "utf8", cwd: import.meta.dirname }).trim();
}

/** Returns the current commit, with a plus if the product or benchmarks have local changes. */
export function commitMeasured(): string {
  try {
    const paths = ["node", "client", "cli", "local", "protocol", "bench", "package-lock.json"];
    const top = git("rev-parse", "--show-toplevel");
    const changes = git("-C", top, "status", "--porcelain", "--untracked-files=no", "--", ...paths);
    return `${git("rev-parse", "--short", "HEAD")}${changes === "" ? "" : "+"}`;
  } catch {
    return "unknown";
  }
}
