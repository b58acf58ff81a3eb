/** etcd's own tests of its Go client: sessions, mutexes, elections, STM, leasing and ordering. */
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result } from "./go-tests.ts";
import { runOnNewStores } from "./stores.ts";

const MODULE = "go.etcd.io/etcd/tests/v3";
const VERSION = "v3.7.4";
const tests = [
  "integration/clientv3/concurrency/*_test.go",
  "integration/clientv3/experimental/recipes/v3_lock_test.go",
  "integration/clientv3/lease/leasing_test.go",
  "integration/clientv3/ordering_{kv,util}_test.go",
  "integration/v3_{election,stm}_test.go",
];

export const recipesSuite: string = `${MODULE}/integration ${VERSION}`;

const main = `package recipes_test
import (
  "os"
  "github.com/google/go-cmp/cmp"
  pb "go.etcd.io/etcd/api/v3/etcdserverpb"
  "${MODULE}/framework/integration"
  "google.golang.org/protobuf/testing/protocmp"
)
func gaps() cmp.Option {
  if os.Getenv("HAS_GAPS") != "true" { return cmp.Options{} }
  return protocmp.IgnoreFields(&pb.ResponseHeader{}, "revision")
}
var shared = integration.Shared
func forUnitTestsRunInMockedContext(_, example func()) { example() }
`;

/** Puts all tests into one package, and gives their clients a token. */
function adapt(source: string): string {
  return (
    source
      .replace(/^package \w+$/m, "package recipes_test")
      .replaceAll("exampleEndpoints()", "shared().Endpoints, Token: shared().Token")
      // The one test that isolates a member needs the same real members as those with a bridge.
      .replace(/(func TestEndpointSwitchResolvesViolation\(.*?Size: 3)/s, "$1, UseBridge: true")
      // One test watches from revision 1, so it needs a new store, as those with a bridge get.
      .replace(/(func TestMutexWaitsOnCurrentHolder\(.*?Size: \d)/s, "$1, UseBridge: true")
      // Three tests restart members without a quorum. A node then accepts no connections.
      .replace(/^func Test\w+OrderViolation\(.*?^}/gms, (test) =>
        test.replaceAll(".Stop(t)", ".Hide(t)").replaceAll(".Restart(t)", ".Reveal(t)"),
      )
      // Two tests compare a cached header with a new one, but a move takes revisions too.
      .replaceAll("(cResp), protocmp.Transform()", "$&, gaps()")
      // One test takes it for granted that the first put gets revision 2. Ask the put instead.
      .replace(/^func TestLeasingTxnOwnerIf\(.*?^}/ms, (test) =>
        test
          .replace("_, err = clus.Client(0).Put(", "put, err := clus.Client(0).Put(")
          .replaceAll(/(Revision\("k"\), ".", )2/g, "$1put.Header.Revision"),
      )
  );
}

/** Extracts the functions that create users from etcd's tests of its Auth API. */
function userHelpers(authTests: string): string {
  const helpers = authTests.match(/^(type user |func authSetup(Users|Root)\().*?^}/gms) ?? [];
  return `package recipes_test
import (
  "strings"
  "testing"
  "github.com/stretchr/testify/require"
  "go.etcd.io/etcd/api/v3/authpb"
  pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)
${helpers.join("\n")}`;
}

function build(): string {
  const cluster = readFileSync(join(import.meta.dirname, "recipes_cluster.go"), "utf8");
  const sources = [cluster, main, tests, adapt, userHelpers].join();
  return buildOnce(`recipes-${VERSION}`, sources, (program) => {
    const directory = join(cache, "recipes");
    const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(join(directory, "framework/integration"), { recursive: true });
    const cwd = fetchModule(MODULE, VERSION);
    for (const path of globSync(tests, { cwd })) {
      write(basename(path), adapt(readFileSync(join(cwd, path), "utf8")));
    }
    write("main_test.go", main);
    const authTests = readFileSync(join(cwd, "integration/v3_auth_test.go"), "utf8");
    write("users_test.go", userHelpers(authTests));
    write("framework/integration/cluster.go", cluster);
    write("go.mod", `module ${MODULE}\ngo 1.26\nrequire go.etcd.io/etcd/client/v3 ${VERSION}\n`);
    go(["test", "-mod=mod", "-c", "-o", program, "."], directory);
  });
}

/**
 * Runs the tests of etcd's recipes.
 * @param only a regular expression for test names
 */
export function runRecipeTests(only: string, isSharded = false): Promise<readonly Result[]> {
  // These cuts separate `leasing`'s own keys from the data, and the accounts of the STM tests.
  const cuts = isSharded ? ["pfx/", "foo", "foo-1", "accts/1"] : null;
  return runOnNewStores(build(), { cwd: cache, only, cuts });
}
