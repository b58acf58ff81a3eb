/**
 * The version is defined in the root's package.json. `make generate` runs this first, to copy it
 * into the files that npm, Helm and the generators read it from.
 */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");

export const filesWithVersion: readonly string[] = globSync(
  [
    "*/package.json",
    "package-lock.json",
    "docs/site/package*.json",
    "charts/*/Chart.yaml",
    "manifests/samples/*.yaml",
  ],
  { cwd: root },
);

/** Patterns for the text that precedes KVCluster's version, but no other package's version. */
const locations = [
  /"name": "@?kvcluster[^"]*",\s+"version": "/,
  /"@kvcluster\/[\w-]+": "/,
  /^(?:version: |appVersion: ")/,
  /kvcluster\/node:/,
];
const pattern = new RegExp(`(?<=${locations.map(({ source }) => source).join("|")})[\\w.-]+`, "gm");

export function withVersion(text: string, version: string): string {
  return text.replace(pattern, version);
}

if (import.meta.main) {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  for (const path of filesWithVersion) {
    const before = readFileSync(join(root, path), "utf8");
    const after = withVersion(before, version);
    if (after !== before) writeFileSync(join(root, path), after);
  }
}
