/** Nodes of a simulated release, built from a changed copy of the source. */
import { join } from "node:path";
import { bundleFiles } from "../../../scripts/bundle.ts";

/**
 * @param root of a source that isn't this checkout's
 * @returns the node's program, which starts in a fraction of the time that its source takes
 */
export async function bundleNode(root: string): Promise<string> {
  const files = ["bin/main.ts", "storage/writer/writer-thread.ts"].map((file) =>
    join(root, "node/src", file),
  );
  await bundleFiles(files, join(root, "node/dist"));
  return join(root, "node/dist/main.js");
}
