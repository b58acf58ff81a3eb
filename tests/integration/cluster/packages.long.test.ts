/** Runs the documented examples against the client's npm package, also on older Node versions. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { accessSync, constants, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { before, test } from "node:test";
import { promisify } from "node:util";
import { packCli, packClient } from "../../../scripts/packages.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";

const NODE_MAJOR_MIN = 20;
const run = promisify(execFile);

const directory = makeDirectory();
const installed = join(directory, "node_modules/@kvcluster/client");

before(async () => {
  const archives = [await packClient(directory), await packCli(directory)];
  writeFileSync(join(directory, "package.json"), '{"type":"module"}');
  await run("npm", ["install", "--offline", ...archives], { cwd: directory });
});

/** The Node that runs this test, and each other one of this machine that the client supports. */
function findNodes(): string[] {
  const directories = (process.env["PATH"] ?? "").split(delimiter);
  const versions = new Map([[process.version, process.execPath]]);
  for (const path of directories.map((one) => join(one, "node"))) {
    try {
      accessSync(path, constants.X_OK);
    } catch {
      // This directory has no Node binary.
      continue;
    }
    const version = execFileSync(path, ["--version"]).toString().trim();
    const isSupported = Number(/^v(\d+)/.exec(version)?.[1]) >= NODE_MAJOR_MIN;
    if (isSupported && !versions.has(version)) versions.set(version, path);
  }
  return [...versions.values()];
}

function environmentOf(cluster: TestCluster): NodeJS.ProcessEnv {
  const file = join(directory, "token");
  const token = cluster.token("reader");
  writeFileSync(file, token, { mode: 0o600 });
  const endpoints = cluster.nodes.map((node) => node.clientAddress).join();
  return { PATH: process.env["PATH"], KV_ENDPOINTS: endpoints, KV_TOKEN_FILE: file };
}

test(
  "the packed client works in an empty directory",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const env = environmentOf(cluster);
      const readme = readFileSync(join(installed, "README.md"), "utf8");
      const examples = [...readme.matchAll(/^```js\n(.*?)^```/gms)].map(([, code = ""]) => code);
      assert.ok(examples.length >= 2);
      for (const node of findNodes()) {
        for (const [i, code] of examples.entries()) {
          const path = join(directory, `example-${i}.js`);
          writeFileSync(path, code);
          const { stdout } = await run(node, [path], { env });
          assert.match(
            stdout,
            i === 0 ? /^set\napp\/colour green\n/ : /^holding the lock number\n/,
          );
        }
        const kv = [join(directory, "node_modules/.bin/kv"), "get", "app/colour"];
        assert.equal((await run(node, kv, { env })).stdout, "green");
        if (!(await run(node, ["--version"])).stdout.startsWith("v20.")) continue;
        const traced = await run(node, ["--trace-wasm-compilation-times", ...kv], { env });
        assert.doesNotMatch(traced.stdout, /function .* using TurboFan/, "it doubles the time");
      }
    },
    { nodes: 1 },
  ),
);

test("the types of the packed client are complete", async () => {
  const code = `import { KVStoreClient, type Entry } from "@kvcluster/client";
    const store = new KVStoreClient({ endpoints: "http://a:1" });
    const entry: Entry | null = await store.get("a");
    const { members } = await store.cluster();
    const names: readonly string[] = members.map((member) => member.name);
    // @ts-expect-error
    const wrong: number = entry;
    console.log(names, wrong);`;
  writeFileSync(join(directory, "types.ts"), code);
  const modules = join(import.meta.dirname, "../../../node_modules");
  const flags =
    "--noEmit --strict --module nodenext --target es2024 --skipLibCheck false --types node";
  const args = [...flags.split(" "), "--typeRoots", join(modules, "@types"), "types.ts"];
  await run(join(modules, ".bin/tsc"), args, { cwd: directory });
});
