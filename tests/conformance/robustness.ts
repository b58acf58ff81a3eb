/** Builds and runs etcd's robustness tests: their clients, workloads and history validators. */
import { execFileSync } from "node:child_process";
import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result, runTests } from "./go-tests.ts";
import { RobustnessStores } from "./robustness-stores.ts";

const MODULE = "go.etcd.io/etcd/tests/v3";
const VERSION = "v3.7.4";

export const robustnessSuite: string = `${MODULE}/robustness ${VERSION}`;

const SOURCES = ["robustness_test.go", "ranks_test.go"];
const PATCHES = [
  // Patch the clients in etcd's robustness tests to send an authentication token.
  ["client/client.go", '\t"fmt"\n', '\t"fmt"\n\t"os"\n'],
  ["client/client.go", "clientv3.Config{\n", '$&\t\tToken: os.Getenv("STORE_TOKEN"),\n'],
  // Check for an empty store by key count, not by revision 1: a shard move raises the revision.
  ["traffic/traffic.go", "resp.Header.Revision != 1", "resp.Count != 0"],
] as const;

function copyPatched(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  cpSync(fetchModule(MODULE, VERSION), directory, { recursive: true });
  execFileSync("chmod", ["-R", "u+w", directory]);
  for (const [file, original, replacement] of PATCHES) {
    const path = join(directory, "robustness", file);
    const text = readFileSync(path, "utf8");
    if (!text.includes(original)) throw new Error(`${file} no longer has ${original}`);
    writeFileSync(path, text.replaceAll(original, replacement));
  }
}

function build(): string {
  const sources = SOURCES.map((name) => readFileSync(join(import.meta.dirname, name), "utf8"));
  return buildOnce(`robustness-${VERSION}`, JSON.stringify([sources, PATCHES]), (program) => {
    const directory = join(cache, "robustness");
    mkdirSync(directory, { recursive: true });
    for (const name of SOURCES)
      copyFileSync(join(import.meta.dirname, name), join(directory, name));
    copyPatched(join(directory, "etcd-tests"));
    const needs = `require ${MODULE} ${VERSION}\n\nreplace ${MODULE} => ./etcd-tests`;
    writeFileSync(join(directory, "go.mod"), `module robustness\n\ngo 1.26\n\n${needs}\n`);
    go(["mod", "tidy"], directory);
    go(["test", "-c", "-o", program, "."], directory);
  });
}

/**
 * Runs etcd's robustness tests.
 * @param only a regular expression for test names
 */
export async function runRobustnessTests(only: string): Promise<readonly Result[]> {
  const program = build();
  const stores = new RobustnessStores();
  try {
    const env = { STORES: await stores.listen(), RESULTS: join(cache, "histories") };
    const results = await runTests(program, { env, cwd: cache, only });
    return results.filter(({ name }) => name.includes("/"));
  } finally {
    await stores.close();
  }
}
