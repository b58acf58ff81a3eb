/** The order of the pages in the sidebar. Documents that no group lists go in the last group. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { DefaultTheme } from "vitepress";

const docs = join(import.meta.dirname, "..");

interface Group {
  readonly text: string;
  readonly isCollapsed?: boolean;
  /** Patterns that match the group's files in docs/. */
  readonly pages: readonly string[];
}

const groups: readonly Group[] = [
  { text: "Start", pages: ["README.md", "tutorial.md", "comparison.md", "benchmarks.md"] },
  { text: "Recipes", pages: ["recipes/README.md", "recipes/*.md"] },
  {
    text: "Use it",
    pages: [
      "api.md",
      "client.md",
      "reference/client.md",
      "python.md",
      "go.md",
      "browser.md",
      "etcd.md",
      "etcd-programs.md",
      "etcd-monitoring.md",
      "reference/errors.md",
    ],
  },
  {
    text: "Run it",
    pages: [
      "operations/local-cluster.md",
      "operations/install.md",
      "releases.md",
      "compatibility.md",
      "operations/sizing.md",
      "operations/tls.md",
      "operations/proxies.md",
      "operations/customize.md",
      "operations/subchart.md",
      "operations/volumes.md",
      "operations/gitops.md",
      "operations/recreate.md",
      "operations/backup.md",
      "operations/archive.md",
      "operations/archive-kubernetes.md",
      "operations/archive-buckets.md",
      "slow-requests.md",
      "operations/undo.md",
      "operations/recovery.md",
      "operations/encryption-keys.md",
      "operations/conditions.md",
      "operations/*.md",
      "hosting.md",
      "security.md",
      "sign-in.md",
    ],
  },
  { text: "Runbooks", isCollapsed: true, pages: ["operations/runbooks/*.md"] },
  { text: "Reference", isCollapsed: true, pages: ["reference/*.md"] },
  {
    text: "How it works",
    pages: ["architecture.md", "internals/*.md", "glossary.md", "style.md", "correctness.md"],
  },
  { text: "Reports", isCollapsed: true, pages: ["reports/*.md"] },
  { text: "Decisions", isCollapsed: true, pages: ["adr/README.md", "adr/*.md"] },
  { text: "More", pages: ["*.md", "*/*.md"] },
];

/** Short titles for the pages whose own title is too long for the menu. */
const shortTitles: Readonly<Record<string, string>> = {
  "README.md": "Overview",
  "tutorial.md": "Tutorial",
  "comparison.md": "Comparison",
  "recipes/README.md": "All recipes",
  "adr/README.md": "All decisions",
  "operations/install.md": "On Kubernetes",
  "operations/tls.md": "TLS",
  "operations/customize.md": "Customize",
  "operations/volumes.md": "Volumes",
  "operations/conditions.md": "Conditions and Events",
};

function titleOf(path: string): string {
  const heading = /^# (.+)$/m.exec(readFileSync(join(docs, path), "utf8"))?.[1];
  if (heading === undefined) throw new Error(`docs/${path} has no title`);
  return shortTitles[path] ?? heading.replaceAll("`", "");
}

const linkOf = (path: string): string => `/${path.replace(/README\.md$/, "").replace(/\.md$/, "")}`;

export function sidebar(): DefaultTheme.SidebarItem[] {
  const placed = new Set<string>();
  const items = groups.map(({ text, isCollapsed, pages }) => {
    const paths = pages
      .flatMap((pattern) => globSync(pattern, { cwd: docs }).sort())
      .filter((path) => !placed.has(path) && placed.add(path));
    const links = paths.map((path) => ({ text: titleOf(path), link: linkOf(path) }));
    return { text, items: links, ...(isCollapsed === true ? { collapsed: true } : {}) };
  });
  return items.filter((group) => group.items.length > 0);
}
