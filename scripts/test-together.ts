/** Runs several test files in one process, which `node --test` can't do by itself. */
import { before } from "node:test";

// No test starts until all files are loaded, because loading blocks the event loop.
const loaded = Promise.withResolvers<void>();
before(() => loaded.promise);
try {
  for (const path of process.argv.slice(2)) await import(path);
} finally {
  loaded.resolve();
}
