/**
 * Makes links work on the site as they do on GitHub: to headings, to directories with a README, and
 * to files of the repository, which are copied into the site as text.
 */
import { copyFileSync, existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { MarkdownRenderer } from "vitepress";

const docs = join(import.meta.dirname, "..");
const root = join(docs, "..");

/** The linked source files, as paths from the repository's root. */
const linkedSources = new Set<string>();

/** Returns GitHub's anchor for a heading. tests/tidy/documents.test.ts checks such links. */
export const githubAnchor = (heading: string): string =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N}\s_-]/gu, "")
    .replace(/\s/g, "-");

/**
 * Converts a Markdown link to a link on the site.
 * @throws Error if its target doesn't exist
 */
function siteLink(page: string, link: string): string {
  const [path = "", anchor] = link.split("#");
  if (path === "" || /^([a-z][a-z0-9+.-]*:|\/)/i.test(link)) return link;
  const file = join(dirname(page), decodeURI(path));
  const hash = anchor === undefined ? "" : `#${anchor}`;
  if (!existsSync(file)) throw new Error(`${relative(root, page)}: dead link ${link}`);
  const isInside = !relative(docs, file).startsWith("..");
  if (isInside && statSync(file).isDirectory()) return `${path.replace(/\/?$/, "/")}${hash}`;
  if (isInside && file.endsWith(".md")) return link.replace(/(^|\/)README\.md/, "$1index.md");
  if (relative(root, file) === "README.md") return `/${hash}`;
  linkedSources.add(relative(root, file));
  return `/source/${relative(root, file)}.txt`;
}

export function linkToSources(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("site-links", ({ tokens, env }) => {
    const page = join(docs, relative(docs, env.realPath ?? env.path));
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const href = token.type === "link_open" ? token.attrGet("href") : null;
      if (href === null) continue;
      const link = siteLink(page, href);
      token.attrSet("href", link);
      if (link.startsWith("/source/")) token.attrSet("target", "_blank");
    }
  });
}

export function writeSources(outDir: string): void {
  for (const path of linkedSources) {
    const copy = join(outDir, "source", `${path}.txt`);
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(join(root, path), copy);
  }
}
