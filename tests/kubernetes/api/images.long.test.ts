/** Tests that the images contain the programs and their runtime dependencies, and nothing else. */
import assert from "node:assert/strict";
import { globSync, lstatSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { buildImages, type Images, provideImages } from "../harness/images.test-kit.ts";
import { findEngine } from "../harness/kind.test-kit.ts";
import { Kube, mustRun } from "../harness/kube.test-kit.ts";
import { labHome } from "../harness/lab.test-kit.ts";
import { chooseProvider, reachKubernetes } from "../harness/provider.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
/** The most that each image may add to its base. RocksDB takes 13 MiB of the node's image. */
const mebibytesMax = { node: 30, operator: 40 } as const;
const images = ["node", "operator"] as const;
/** The packages that are installed in each image. All other dependencies are bundled. */
const packages = {
  node: [
    ...["cli", "client", "console", "node", "protocol"].map((one) => `@kvcluster/${one}`),
    "node-gyp-build",
    "rocksdb",
  ],
  operator: ["@kvcluster/operator"],
} as const;

const contexts = mkdtempSync(join(tmpdir(), "kvcluster-images-test-"));

function contextOf(image: string): string {
  return join(contexts, image);
}

function readJson(path: string): Record<string, Record<string, string> | string> {
  return JSON.parse(readFileSync(join(root, path), "utf8"));
}

let built: Images;

before(async () => {
  await reachKubernetes();
  const kube = await Kube.connect();
  built = await provideImages(kube).finally(() => kube.close());
  await buildImages("none", contexts);
});

interface ImageConfig {
  readonly User: string;
  readonly Entrypoint: readonly string[];
  readonly Labels: Readonly<Record<string, string>>;
}

async function inspect(name: string): Promise<ImageConfig> {
  if (chooseProvider() === "kind") {
    return JSON.parse(await mustRun(findEngine(), ["image", "inspect", name]))[0].Config;
  }
  const store = ["--root", `${labHome()}/buildah`, "--runroot", `${labHome()}/buildah-run`];
  const given = [...store, "--storage-driver", "overlay", "inspect", "--type", "image", name];
  return JSON.parse(await mustRun("buildah", given)).OCIv1.config;
}

after(() => rmSync(contexts, { recursive: true, force: true }));

for (const image of images) {
  const app = join(contextOf(image), "app");
  const files = (): string[] =>
    globSync("**/*", { cwd: app }).filter((path) => lstatSync(join(app, path)).isFile());

  test(`the ${image} image has its programs, their licenses and an SBOM, and is small`, () => {
    const installed = globSync("**/node_modules/{[!@]*,@*/*}", { cwd: app }).sort();
    assert.deepEqual(
      installed,
      packages[image].map((name) => `node_modules/${name}`),
    );
    const odd = files().filter((path) => /\.(ts|map|cc|h|tsbuildinfo)$|\.test\.js$/.test(path));
    assert.deepEqual(odd, []);
    assert.ok(files().some((path) => path.startsWith("licenses/pino/")));
    const { components } = JSON.parse(readFileSync(join(app, "sbom.cdx.json"), "utf8"));
    const names = components.map(({ name }: { readonly name: string }) => name);
    assert.ok(names.includes("pino") && names.includes("typebox"), names.join(" "));
    const bytes = files().reduce((sum, path) => sum + statSync(join(app, path)).size, 0);
    assert.ok(bytes < mebibytesMax[image] * 2 ** 20, `${bytes} bytes`);
  });

  test(`any user can read the files in the ${image} image, and none can change them`, () => {
    for (const path of globSync("**/*", { cwd: app })) {
      const stats = lstatSync(join(app, path));
      if (stats.isSymbolicLink()) continue;
      const readable = stats.isDirectory() ? 0o555 : 0o444;
      assert.equal(stats.mode & readable, readable, path);
      assert.equal(stats.mode & 0o022, 0, path);
    }
  });

  test(`the ${image} image has descriptive labels and runs as a non-root user`, async (t) => {
    if (chooseProvider() === "external") return t.skip("the images weren't built here");
    const config = await inspect(built[image]);
    assert.equal(config.User, "10001:10001");
    assert.deepEqual(config.Entrypoint, ["node", `/app/${image}/dist/main.js`]);
    const labels = Object.entries(config.Labels).map(([label, value]) => [
      label.replace("org.opencontainers.image.", ""),
      value,
    ]);
    const { title, version, revision, licenses } = Object.fromEntries(labels);
    assert.equal(title, `KVCluster ${image}`);
    assert.equal(version, readJson("package.json")["version"]);
    assert.match(revision, /^[0-9a-f]{40}$/);
    assert.equal(licenses, "Apache-2.0");
    return undefined;
  });
}

test("in the node image, packages resolve to their compiled code, and kv is in PATH", async () => {
  const app = join(contextOf("node"), "app");
  const env = { PATH: `${app}/bin:${process.env["PATH"]}` };
  assert.match(await mustRun("kv", ["--help"], { env }), /Usage: kv/);
  const script = 'import("@kvcluster/client").then((m) => console.log(typeof m.KVStoreClient))';
  const said = await mustRun(process.execPath, ["-e", script], { env, cwd: join(app, "client") });
  assert.equal(said.trim(), "function");
});
