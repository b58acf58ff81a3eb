/** How `kv` starts: from its bundle or its sources, and without loading what it doesn't need. */
import assert from "node:assert/strict";
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { startBackend } from "../../client/testing/http/backend.ts";
import { stored } from "../../protocol/testing/kubernetes-objects.ts";
import { bundle } from "../../scripts/bundle.ts";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";

/** Maximum size of the code that `kv get` may load. */
const GET_BYTES_MAX = 990_000;

const directory = makeDirectory();
writeFileSync(join(directory, "package.json"), '{"type":"module","version":"1.2.3"}');
const { outputs } = await bundle("cli", join(directory, "dist"));
const sizes = new Map(
  Object.entries(outputs).map(([path, output]) => [basename(path), output] as const),
);

/** A script that records which files and built-in modules Node loads. */
const RECORDER = `
import { appendFileSync } from "node:fs";
import { registerHooks } from "node:module";
const note = (name) => appendFileSync(process.env.LOADED, name + "\\n");
registerHooks({
  load(url, context, next) {
    note(url);
    return next(url, context);
  },
});
process.on("exit", () => process.moduleLoadList.forEach(note));
`;

interface Loaded {
  readonly packages: readonly string[];
  readonly bytes: number;
  readonly ofNode: ReadonlySet<string>;
}

async function loadedBy(args: readonly string[], env: NodeJS.ProcessEnv): Promise<Loaded> {
  const [list, hooks] = [join(directory, `loaded-${args[0]}`), join(directory, "recorder.mjs")];
  writeFileSync(hooks, RECORDER);
  const command = ["--import", hooks, join(directory, "dist/kv.js"), ...args];
  await promisify(execFile)(process.execPath, command, { env: { ...env, LOADED: list } });
  const names = readFileSync(list, "utf8").split("\n");
  const files = [...new Set(names)].flatMap((name) => sizes.get(basename(name)) ?? []);
  const inputs = files.flatMap((file) => Object.keys(file.inputs));
  const packages = inputs.flatMap((path) => /node_modules\/([^/]+)/.exec(path)?.[1] ?? []);
  return {
    packages: [...new Set(packages)].sort(),
    bytes: files.reduce((sum, file) => sum + file.bytes, 0),
    ofNode: new Set(names.map((name) => name.replace(/^(NativeModule |node:)/, ""))),
  };
}

test("kv starts without loading the client, the schemas or HTTP", async () => {
  const { packages, ofNode } = await loadedBy(["--version"], {});
  assert.deepEqual(packages, ["commander"]);
  assert.ok(!ofNode.has("http"));
});

test("kv get loads what a request needs, and nothing else", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    const headers = { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" };
    response.writeHead(200, headers).end("x");
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const { packages, bytes, ofNode } = await loadedBy(["get", "a"], env);
  assert.deepEqual(node.received, ["GET /v1/kv/a"]);
  // `kv get` may load typebox, because the compiled schemas call a small part of it.
  assert.deepEqual(packages, ["commander", "eventsource-parser", "typebox", "undici"]);
  const unused = ["child_process", "crypto", "http2", "https", "tls", "zlib"];
  assert.deepEqual(
    unused.filter((name) => ofNode.has(name)),
    [],
  );
  assert.ok(bytes < GET_BYTES_MAX, `${bytes} bytes`);
});

test("the bundle loads the decoder when it prints one of Kubernetes' objects", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    const headers = { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" };
    response.writeHead(200, headers).end(stored("ConfigMap"));
  };
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  assert.ok((await loadedBy(["history", "a"], env)).packages.includes("@bufbuild"));
});

test("the bundle loads the YAML library when it prints YAML", async () => {
  const { packages } = await loadedBy(["context", "list", "-o", "yaml"], { HOME: directory });
  assert.ok(packages.includes("yaml"));
});

test("kv fails if its last write to an output file is only partial", () => {
  writeFileSync(join(directory, "full"), "x".repeat(1022));
  const script = 'ulimit -f 1; exec "$0" dist/kv.js --version >> full';
  const ran = spawnSync("bash", ["-c", script, process.execPath], { cwd: directory, env: {} });
  assert.match(ran.stderr.toString(), /the output can't be written: EFBIG/);
  assert.notEqual(ran.status, 0);
});

test("in a Git checkout, kv runs its prebuilt bundle unless a source file is newer than the bundle", () => {
  const directory = makeDirectory();
  const [bin, source, built] = ["cli/bin/kv.js", "cli/src/kv.ts", "cli/dist/kv.js"];
  const sources = ["cli/src", "client/src", "certificates/src", "protocol/src"];
  for (const path of ["cli/bin", "cli/dist", ...sources]) {
    mkdirSync(join(directory, path), { recursive: true });
  }
  copyFileSync(join(import.meta.dirname, "../bin/kv.js"), join(directory, bin));
  writeFileSync(join(directory, "package.json"), '{"type":"module"}');
  writeFileSync(join(directory, source), 'console.log("source")');
  const run = (): string => execFileSync(process.execPath, [join(directory, bin)]).toString();
  assert.equal(run(), "source\n");
  writeFileSync(join(directory, built), 'console.log("built")');
  const at = (seconds: number, path: string): void => {
    const time = Date.now() / 1_000 + seconds;
    utimesSync(join(directory, path), time, time);
  };
  at(10, built);
  assert.equal(run(), "built\n");
  at(20, "protocol/src");
  assert.equal(run(), "source\n");
});
