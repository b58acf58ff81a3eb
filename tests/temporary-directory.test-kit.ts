import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";

/** Creates a directory that is removed after `t`, or else after the current test or file. */
export function makeDirectory(t: { after(remove: () => void): void } = { after }): string {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-tmp-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}
