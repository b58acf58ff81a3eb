/** Tests the client's npm package as an application gets it, on the oldest Node that it supports. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { installNpm } from "../ecosystem/install.test-kit.ts";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import {
  directory,
  environmentOf,
  install,
  oldestNode,
  run,
  write,
} from "./application.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const tsc = join(root, "node_modules/.bin/tsc");
const installed = installNpm(
  ...["publint@0.3.25", "@arethetypeswrong/cli@0.18.5", "jest@30.5.2"],
  ...["typescript@5.9.3", "@types/node@20.19.43"],
);
const tools = join(installed, "node_modules");
const archive = await install("client");
const onShared = shareCluster({ nodes: 1 });

test(
  "the README's examples and an application run on the oldest and the current Node",
  DEADLINE,
  onShared(async (cluster) => {
    const env = environmentOf(cluster);
    const readme = readFileSync(
      join(directory, "node_modules/@kvcluster/client/README.md"),
      "utf8",
    );
    const [keys = "", lock = ""] = readme.match(/(?<=^```js\n).*?(?=^```)/gms) ?? [];
    const outputs = {
      [write("keys.js", keys)]: "set\napp/colour green\n",
      [write("lock.js", lock)]: "holding the lock number\n",
      "main.js": "all passed",
    };
    for (const node of [oldestNode, process.execPath]) {
      for (const [program, stdout] of Object.entries(outputs)) {
        assert.deepEqual(await run([node, program], env), { stdout, stderr: "" });
      }
    }
  }),
);

test(
  "Jest with its defaults loads the package, and a user logs in",
  DEADLINE,
  onShared(async (cluster) => {
    const env = environmentOf(cluster);
    const add = [join(root, "cli/src/kv.ts"), "users", "add", "anna", "--prefix", "shop/"];
    const password = (await run([process.execPath, ...add], env)).stdout.trim();
    write(
      "shop.test.cjs",
      `const { KVStoreClient } = require("@kvcluster/client");
      const options = { endpoints: process.env.KV_ENDPOINTS, auth: { user: "anna", password: "${password}" } };
      test("shop", () => require("./exercise.cjs")(new KVStoreClient(options)), 60000);`,
    );
    assert.match((await run([join(tools, ".bin/jest")], env)).stderr, /Tests: +1 passed/);
  }),
);

test("publint and Are the Types Wrong find no problem", async () => {
  await run([join(tools, ".bin/publint"), "--strict", archive]);
  await run([join(tools, ".bin/attw"), archive]);
});

test("the declarations compile with --strict, with and without Node's types", async () => {
  const code = `import { KVStoreClient } from "@kvcluster/client";
    export async function main() {
      await using store = new KVStoreClient({ endpoints: "http://a:1" });
      for await (const { changes: [one] } of await store.watch()) if (one.type === "put") one.entry.text();
      // @ts-expect-error
      const wrong: number[] = (await store.cluster()).members.map((member) => member.name);
    }`;
  const flags = ["--noEmit", "--strict", "--module", "node16", "--target", "es2022"];
  const files = [write("app.mts", code), write("app.cts", code)];
  const nodeTypes = ["--lib", "es2022", "--types", "node", "--typeRoots", join(tools, "@types")];
  await run([tsc, ...flags, ...files]);
  await run([join(tools, "typescript/bin/tsc"), ...flags, ...nodeTypes, ...files]);
});

/** Compiles files with the project's options, but with only the oldest Node's library. */
async function compileForOldestNode(files: readonly string[]): Promise<void> {
  const compilerOptions = {
    ...{ composite: false, isolatedDeclarations: false, emitDeclarationOnly: false, noEmit: true },
    lib: ["ES2023", "ES2024.String", "ESNext.Disposable"],
    types: ["node"],
    typeRoots: [join(tools, "@types")],
  };
  const project = { extends: join(root, "tsconfig.base.json"), compilerOptions, files };
  await run([tsc, "--project", write("oldest.json", JSON.stringify(project))]);
}

test("the client and kv use only what the oldest Node has", async () => {
  const newer = `// @ts-expect-error
    Promise.withResolvers();
    // @ts-expect-error
    new Set().values().toArray();
    // @ts-expect-error
    (await import("node:fs")).globSync("*");`;
  const sources = ["client/src/index.ts", "cli/src/kv.ts"].map((path) => join(root, path));
  await compileForOldestNode([...sources, write("newer.ts", newer)]);
});

test("the package declares each document of the API as its schema does", async () => {
  const index = join(root, "protocol/src/index.ts");
  const names = readFileSync(index, "utf8").match(/\b\w+Schema(?=[, ])(?<!JsonSchema)/g) ?? [];
  assert.ok(names.length > 50);
  const sameOf = (name: string): string => {
    const [a, b] = ["Packed", "Source"].map((side) => `${side}.DocumentOf<typeof ${side}.${name}>`);
    return `export const ${name} = (a: ${a}, b: ${b}): [typeof b, typeof a] => [a, b];`;
  };
  const code = `import type * as Packed from "./node_modules/@kvcluster/client/types/protocol/index.js";
    import type * as Source from "${index}";\n${names.map(sameOf).join("\n")}`;
  await compileForOldestNode([write("same.ts", code)]);
});
