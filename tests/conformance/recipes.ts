/** etcd's own tests of `client/v3/concurrency`: sessions, mutexes, elections and STM. */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result } from "./go-tests.ts";
import { runOnNewStores } from "./stores.ts";

const MODULE = "go.etcd.io/etcd/tests/v3";
const VERSION = "v3.7.4";
const tests = [
  "integration/clientv3/concurrency/*_test.go",
  "integration/clientv3/experimental/recipes/v3_lock_test.go",
  "integration/v3_{election,stm}_test.go",
];

export const recipesSuite: string = `${MODULE}/integration ${VERSION}`;

const main = `package recipes_test
import "${MODULE}/framework/integration"
var shared = integration.Shared
func forUnitTestsRunInMockedContext(_, example func()) { example() }
`;

/** Puts all tests into one package, and gives their clients a token. */
function adapt(source: string): string {
  return (
    source
      .replace(/^package \w+$/m, "package recipes_test")
      .replaceAll("exampleEndpoints()", "shared().Endpoints, Token: shared().Token")
      // Replace the test of etcd's users and roles with a stub that keeps "sync" imported.
      .replace(/^func TestElectionWithAuthEnabled\(.*?^}/ms, "var _ sync.Mutex")
  );
}

function build(): string {
  const cluster = readFileSync(join(import.meta.dirname, "recipes_cluster.go"), "utf8");
  return buildOnce(`recipes-${VERSION}`, [cluster, main, tests, adapt].join(), (program) => {
    const directory = join(cache, "recipes");
    const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(join(directory, "framework/integration"), { recursive: true });
    const cwd = fetchModule(MODULE, VERSION);
    for (const path of globSync(tests, { cwd })) {
      write(basename(path), adapt(readFileSync(join(cwd, path), "utf8")));
    }
    write("main_test.go", main);
    write("framework/integration/cluster.go", cluster);
    write("go.mod", `module ${MODULE}\ngo 1.26\nrequire go.etcd.io/etcd/client/v3 ${VERSION}\n`);
    go(["test", "-mod=mod", "-c", "-o", program, "."], directory);
  });
}

/** Runs etcd's concurrency tests. @param only a regular expression for test names */
export function runRecipeTests(only: string): Promise<readonly Result[]> {
  return runOnNewStores(build(), { cwd: cache, only });
}
