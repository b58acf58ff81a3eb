/** Which source file the lines of a bundle are from: esbuild names each above its code. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const BUNDLED = /\/dist\/[\w-]+\.js$/;
const NAMED = /^\/\/ ([\w@.-]+\/[\w@./+-]+\.[cm]?[jt]s)$/;

export class BundleLines {
  /** By URL of the bundle: for each line, the file that it's from. */
  readonly #sources = new Map<string, readonly string[]>();

  /** @param line counted from 0, as in a profile */
  sourceOf(url: string, line: number): string {
    if (!url.startsWith("file:") || !BUNDLED.test(url)) return url;
    const known = this.#sources.get(url) ?? readSources(url);
    this.#sources.set(url, known);
    return `/${known[line] ?? ""}`;
  }
}

function readSources(url: string): readonly string[] {
  let source = "";
  return readFileSync(fileURLToPath(url), "utf8")
    .split("\n")
    .map((line) => {
      source = NAMED.exec(line)?.[1] ?? source;
      return source;
    });
}
