/** Runs the tests of Cilium's `kvstore` package, which guards its writes with locks. */
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { buildOnce, cache, fetchModule, go, type Result } from "./go-tests.ts";
import { runOnNewStores } from "./stores.ts";

const MODULE = "github.com/cilium/cilium";
const VERSION = "v1.20.5";
const TESTED = "pkg/kvstore";

export const ciliumSuite: string = `${MODULE}/${TESTED} ${VERSION}`;

/** All tests share one store, as they share one etcd in Cilium's own runs. */
const main = `package kvstore
import ("context"; "encoding/json"; "net/http"; "os"; "google.golang.org/grpc")
type storeToken struct{}
func (storeToken) RequireTransportSecurity() bool { return false }
func (storeToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
  return map[string]string{"token": store.Token}, nil
}
var store struct { Endpoints []string; Token string }
var withToken = grpc.WithPerRPCCredentials(storeToken{})
func init() {
  resp, err := http.Get(os.Getenv("NEW_STORES"))
  if err != nil { panic(err) }
  if err := json.NewDecoder(resp.Body).Decode(&store); err != nil { panic(err) }
  etcdDummyAddress = "http://" + store.Endpoints[0]
  os.Setenv("INTEGRATION_TESTS", "true")
}
`;

const withToken = (config: string): string =>
  `\t${config}.DialOptions = append(${config}.DialOptions, withToken)\n$&`;

const PATCHES = [
  // Give the clients a token.
  ["etcd.go", "\tconfig.Context = ctx\n", withToken("config")],
  ["etcd_test.go", /\t\w+, err := etcdAPI\.New\(cfg\)/g, withToken("cfg")],
] as const;

function build(): string {
  return buildOnce(`cilium-${VERSION}`, [main, PATCHES].join(), (program) => {
    const sources = join(cache, "cilium");
    rmSync(sources, { recursive: true, force: true });
    cpSync(fetchModule(MODULE, VERSION), sources, { recursive: true });
    execFileSync("chmod", ["-R", "u+w", sources]);
    for (const [file, original, replacement] of PATCHES) {
      const path = join(sources, TESTED, file);
      const text = readFileSync(path, "utf8");
      const patched = text.replace(original, replacement);
      if (patched === text) throw new Error(`${file} no longer has ${original}`);
      writeFileSync(path, patched);
    }
    writeFileSync(join(sources, TESTED, "store_test.go"), main);
    go(["test", "-c", "-o", program, `./${TESTED}`], sources);
  });
}

/**
 * Runs Cilium's tests.
 * @param only a regular expression for test names
 */
export function runCiliumTests(only: string, isSharded = false): Promise<readonly Result[]> {
  // Separate the locks from the keys that they guard.
  const cuts = isSharded ? ["locks/", "unit-test/", "foo/"] : null;
  return runOnNewStores(build(), { cwd: join(cache, "cilium", TESTED), only, cuts });
}
