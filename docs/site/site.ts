/** Settings of the documentation site, which `make docs` builds from the Markdown in docs/. */
import type { DefaultTheme, Plugin, UserConfig } from "vitepress";
import { githubAnchor, linkToSources, writeSources } from "./links.ts";
import { sidebar } from "./sidebar.ts";

/** Resolves the pages' imports from docs/site, where Node wouldn't look for their packages. */
const packagesOfThisDirectory: Plugin = {
  name: "packages-of-this-directory",
  enforce: "pre",
  resolveId(source, importer) {
    const isFromPage = importer?.endsWith(".md") === true && /^vue(\/|$)/.test(source);
    return isFromPage ? this.resolve(source, import.meta.filename) : null;
  },
};

export const site: UserConfig<DefaultTheme.Config> = {
  title: "KVCluster",
  description: "A strongly consistent, encrypted key-value store",
  lang: "en",
  srcDir: "..",
  srcExclude: ["site/**"],
  outDir: "dist",
  cacheDir: "node_modules/.cache/vitepress",
  cleanUrls: false,
  // GitHub shows README.md for a directory, the site index.md.
  rewrites: {
    "README.md": "index.md",
    "adr/README.md": "adr/index.md",
    "recipes/README.md": "recipes/index.md",
  },
  head: [["link", { rel: "icon", href: "data:," }]],
  markdown: {
    anchor: { slugify: githubAnchor },
    config: linkToSources,
  },
  buildEnd: ({ outDir }) => writeSources(outDir),
  vite: { plugins: [packagesOfThisDirectory] },
  themeConfig: {
    nav: [
      { text: "Tutorial", link: "/tutorial" },
      { text: "Recipes", link: "/recipes/" },
      { text: "HTTP API", link: "/api" },
      { text: "Compare", link: "/comparison" },
    ],
    sidebar: sidebar(),
    outline: [2, 3],
    search: { provider: "local" },
    docFooter: { prev: "Previous", next: "Next" },
  },
};
