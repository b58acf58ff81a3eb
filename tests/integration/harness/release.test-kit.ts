/** Nodes of a simulated release, built from a changed copy of the source. */
import { join } from "node:path";
import { bundleFiles } from "../../../scripts/bundle.ts";

/**
 * Bundles a node from another source tree.
 * @param root the root of that tree
 * @returns the bundled program, which starts much faster than its source
 */
export async function bundleNode(root: string): Promise<string> {
  const threads = ["auth/users/bcrypt-thread.ts", "storage/writer/writer-thread.ts"];
  const files = ["bin/main.ts", ...threads].map((file) => join(root, "node/src", file));
  await bundleFiles(files, join(root, "node/dist"));
  return join(root, "node/dist/main.js");
}
