/** Assembles a chart that has this repository's charts as dependencies. */
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";

const root = join(import.meta.dirname, "../../..");

/** Returns a temporary parent chart, laid out as in docs/operations/subchart.md. */
export function assembleParentChart(): string {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-parent-"));
  after(() => rmSync(directory, { recursive: true }));
  cpSync(join(import.meta.dirname, "parent-chart"), directory, { recursive: true });
  for (const name of ["charts", "crds"]) {
    cpSync(join(root, name), join(directory, name), { recursive: true });
  }
  return directory;
}
