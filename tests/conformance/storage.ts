/** Runs the storage tests of the Kubernetes API server. Each test gets a new store. */
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result } from "./go-tests.ts";
import { runOnNewStores } from "./stores.ts";

const MODULE = "k8s.io/apiserver";
const VERSION = "v0.37.2";
const TESTED = "pkg/storage/etcd3";

export const storageSuite: string = `${MODULE}/${TESTED} ${VERSION}`;

/** Raises TestCompact's timeout, which assumes an in-process etcd that doesn't sync its disk. */
const longerWait = ["waitTimeout = 100 * waitDelay", "waitTimeout = 5 * time.Second"] as const;

/** Fetches the test suite, replaces its etcd with KVCluster, and builds it. */
function build(): string {
  const server = ["test_server.go", "test_server_ranks.go"].map(
    (name) => [name, readFileSync(join(import.meta.dirname, name), "utf8")] as const,
  );
  return buildOnce(`storage-${VERSION}`, [server, longerWait].join(), (program) => {
    const sources = join(cache, "apiserver");
    rmSync(sources, { recursive: true, force: true });
    cpSync(fetchModule(MODULE, VERSION), sources, { recursive: true });
    execFileSync("chmod", ["-R", "u+w", sources]);
    for (const [name, text] of server)
      writeFileSync(join(sources, TESTED, "testserver", name), text);
    const compactTest = join(sources, TESTED, "compact_test.go");
    writeFileSync(compactTest, readFileSync(compactTest, "utf8").replace(...longerWait));
    go(["test", "-c", "-o", program, `./${TESTED}`], sources);
  });
}

/**
 * Runs the Kubernetes storage tests.
 * @param only a regular expression for test names
 */
export function runStorageTests(only: string, isSharded = false): Promise<readonly Result[]> {
  const cuts = isSharded ? ["/pods/", "/pods/second/", "compact_rev_key"] : null;
  return runOnNewStores(build(), { cwd: join(cache, "apiserver", TESTED), only, cuts });
}
