/** Maps a bundle's lines to source files, using the comment that esbuild puts above each file. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const BUNDLED = /\/dist\/[\w-]+\.js$/;
const NAMED = /^\/\/ ([\w@.-]+\/[\w@./+-]+\.[cm]?[jt]s)$/;

export class BundleLines {
  /** The source file of each line, by the bundle's URL. */
  readonly #sources = new Map<string, readonly string[]>();

  /** Returns the source file of a bundle's line. Lines count from 0, as in a CPU profile. */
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
