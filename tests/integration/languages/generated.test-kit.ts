/** Generates a client with a generator's defaults, and runs the tutorial's steps through it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { extname, join } from "node:path";
import type { TestContext } from "node:test";
import { buildSync } from "esbuild";
import { installNpm } from "../ecosystem/install.test-kit.ts";
import { runScenario, type Scenario } from "../harness/cluster.test-kit.ts";

const DOCUMENT = join(import.meta.dirname, "../../../docs/reference/openapi.yaml");

/** What each file of programs/ prints. */
const TRANSCRIPT = `get 5
compare-and-set 4, then CONDITION_FAILED
page shop/apples
page shop/pears & crème+
txn true NA==
lock CONDITION_FAILED, released 1
watch shop/apples
deleted 2
head 404
`;

const TSCONFIG = {
  compilerOptions: {
    strict: true,
    noEmit: true,
    target: "esnext",
    module: "preserve",
    skipDefaultLibCheck: true,
    types: [],
  },
};
const GO_MOD = `module program
go 1.26.0
require github.com/oapi-codegen/oapi-codegen/v2 v2.9.0
require github.com/oapi-codegen/runtime v1.10.1
require github.com/ogen-go/ogen v1.27.0
tool github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen
tool github.com/ogen-go/ogen/cmd/ogen
`;

/** Runs a shell command that must succeed, and returns its output. */
export function run(command: string, cwd: string, variables: object = {}): string {
  const env = { ...process.env, GOFLAGS: "-mod=mod", ...variables };
  const result = spawnSync(command, { cwd, env, shell: true, encoding: "utf8", timeout: 600_000 });
  assert.equal(result.status, 0, `${command}\n${result.stdout}${result.stderr}`);
  return result.stdout;
}

/** Generates and compiles in a directory, and returns the command that starts the program. */
type Build = (directory: string) => string;

export function withNpm(packages: readonly string[], generate: string): Build {
  return (directory) => {
    const installed = installNpm("typescript@5.9.3", ...packages);
    symlinkSync(join(installed, "node_modules"), join(directory, "node_modules"));
    writeFileSync(join(directory, "tsconfig.json"), JSON.stringify(TSCONFIG));
    run(`node_modules/.bin/${generate} && node_modules/.bin/tsc`, directory);
    buildSync({
      absWorkingDir: directory,
      entryPoints: ["main.ts"],
      bundle: true,
      format: "esm",
      outfile: "main.mjs",
    });
    return "node main.mjs";
  };
}

export function withGo(generate: string): Build {
  return (directory) => {
    writeFileSync(join(directory, "go.mod"), GO_MOD);
    // `go list` fills go.sum, which `go tool` needs.
    run(`mkdir api && go list -deps tool && go tool ${generate} && go build`, directory);
    return "./program";
  };
}

export async function runTutorial(t: TestContext, program: string, build: Build): Promise<void> {
  using directory = mkdtempDisposableSync(join(tmpdir(), "kvcluster-generated-"));
  const { path } = directory;
  copyFileSync(DOCUMENT, join(path, "openapi.yaml"));
  copyFileSync(
    join(import.meta.dirname, "programs", program),
    join(path, `main${extname(program)}`),
  );
  const command = build(path);
  const scenario: Scenario = async (cluster) => {
    const variables = { KV: cluster.nodes[0]?.clientAddress, KV_TOKEN: await cluster.adminToken() };
    assert.equal(run(`timeout 30 ${command}`, path, variables), TRANSCRIPT);
  };
  await runScenario(t, scenario, { nodes: 1 });
}
