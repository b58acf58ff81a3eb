/** Makes the programs that tests start hundreds of times start faster, for the rest of a run. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundleAnew, type Workspace } from "./bundle.ts";

/** Bundles programs, which cuts their startup to a third. */
export async function bundlePrograms(workspaces: readonly Workspace[]): Promise<void> {
  for (const workspace of workspaces) await bundleAnew(workspace);
  process.env["KVCLUSTER_TEST_BUNDLES"] = "1";
}

/** Caches what Node compiles, for all processes of this run. */
export function shareCompiledCode(): void {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-compiled-"));
  process.env["NODE_COMPILE_CACHE"] = directory;
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
}
