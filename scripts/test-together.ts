/** Runs several test files in one process: `node --test` gives each of them its own. */
import { before } from "node:test";

// No test starts until all files are loaded, because loading blocks the event loop.
const loaded = Promise.withResolvers<void>();
before(() => loaded.promise);
try {
  for (const path of process.argv.slice(2)) await import(path);
} finally {
  loaded.resolve();
}
