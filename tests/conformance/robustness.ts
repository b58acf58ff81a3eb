/** etcd's own robustness tests: clients, what they do, and the judges of what they have seen. */
import { execFileSync } from "node:child_process";
import { copyFileSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result, runTests } from "./go-tests.ts";
import { RobustnessStores } from "./robustness-stores.ts";

const MODULE = "go.etcd.io/etcd/tests/v3";
const VERSION = "v3.7.4";

export const robustnessSuite: string = `${MODULE}/robustness ${VERSION}`;

/** Its clients show no token: in this copy, they get one. */
function copyWithToken(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  cpSync(fetchModule(MODULE, VERSION), directory, { recursive: true });
  execFileSync("chmod", ["-R", "u+w", directory]);
  const path = join(directory, "robustness/client/client.go");
  const patched = readFileSync(path, "utf8")
    .replace('\t"fmt"\n', '\t"fmt"\n\t"os"\n')
    .replace("clientv3.Config{\n", 'clientv3.Config{\n\t\tToken: os.Getenv("STORE_TOKEN"),\n');
  writeFileSync(path, patched);
}

function build(): string {
  const test = join(import.meta.dirname, "robustness_test.go");
  return buildOnce(`robustness-${VERSION}`, readFileSync(test, "utf8"), (program) => {
    const directory = join(cache, "robustness");
    mkdirSync(directory, { recursive: true });
    copyFileSync(test, join(directory, "robustness_test.go"));
    copyWithToken(join(directory, "etcd-tests"));
    const needs = `require ${MODULE} ${VERSION}\n\nreplace ${MODULE} => ./etcd-tests`;
    writeFileSync(join(directory, "go.mod"), `module robustness\n\ngo 1.26\n\n${needs}\n`);
    go(["mod", "tidy"], directory);
    go(["test", "-c", "-o", program, "."], directory);
  });
}

/** @param only an expression for the names of tests */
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
