/**
 * Builds the distributable packages into dist/packages/: the client and `kv` as npm packages
 * without dependencies, and `kv` as one executable. NODE_DIST works as it does for `make release`.
 *
 *   node scripts/packages.ts [linux-x64] [linux-arm64] [darwin-arm64]
 */
import { execFileSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Plugin } from "esbuild";
import { bundle, bundleFiles, forClient } from "./bundle.ts";
import { HOST_PLATFORM, installFromNpm } from "./node-runtime.js";
import { type NodeDistribution, unpackOfficialNode } from "./official-node.ts";

const root = join(import.meta.dirname, "..");

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly license: string;
}

function readManifest(path: string): Manifest {
  return JSON.parse(readFileSync(join(root, path, "package.json"), "utf8"));
}

/**
 * Stub types for the schema and connection packages that our declarations mention, so that
 * applications don't have to install them.
 */
const stubs: Readonly<Record<string, string>> = {
  typebox: `export interface TSchema {}
export interface TUnsafe<T> extends TSchema { readonly type?: T }
export interface TProperties {}
export interface TObject<P> extends TSchema { readonly properties?: P }
export interface TObjectOptions {}
export type Static<S> = S extends TUnsafe<infer T> ? T : unknown;
declare namespace Type {
  interface TString extends TSchema {}
  interface TOptional<S> extends TSchema { readonly optional?: S }
}

export default Type;
`,
  undici: `export interface Dispatcher { dispatch(options: object, handler: object): boolean }
export declare namespace Dispatcher {
  type HttpMethod = string;
}

export interface Agent extends Dispatcher { close(): Promise<void>; destroy(): Promise<void> }
`,
};

/** Copies the compiler's type declarations, and points their imports at files of this package. */
function addTypes(directory: string): void {
  execFileSync(join(root, "node_modules/.bin/tsc"), ["-b", "client"], { cwd: root });
  for (const workspace of ["client", "protocol"]) {
    const from = join(root, workspace, "dist");
    for (const path of globSync("**/*.d.ts", { cwd: from })) {
      const hasSource = existsSync(join(root, workspace, "src", path.replace(/\.d\.ts$/, ".ts")));
      if (!hasSource) continue;
      const up = "../".repeat(path.split("/").length);
      const text = readFileSync(join(from, path), "utf8")
        .replaceAll(/(from |import\()"(\.[^"]+)\.ts"/g, '$1"$2.js"')
        .replaceAll('"@kvcluster/protocol"', `"${up}protocol/index.js"`)
        .replaceAll(/from "(typebox|undici)"/g, `from "${up}$1.js"`)
        .replaceAll(/\n\/\/# sourceMappingURL=.*/g, "");
      const to = join(directory, workspace, path);
      mkdirSync(join(to, ".."), { recursive: true });
      writeFileSync(to, text);
    }
  }
  for (const [name, text] of Object.entries(stubs))
    writeFileSync(join(directory, `${name}.d.ts`), text);
}

/**
 * Packs an npm package.
 * @param addFiles adds its files and returns its package.json fields
 */
async function pack(
  workspace: "client" | "cli",
  target: string,
  addFiles: (directory: string) => object,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "kv-package-"));
  try {
    await bundle(workspace, join(directory, "dist"));
    copyFileSync(join(root, workspace, "README.md"), join(directory, "README.md"));
    copyFileSync(join(root, "LICENSE"), join(directory, "LICENSE"));
    const { name, version, description, license } = readManifest(workspace);
    const manifest = {
      ...{ name, version, description, license, type: "module", engines: { node: ">=20" } },
      ...addFiles(directory),
    };
    writeFileSync(join(directory, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
    mkdirSync(target, { recursive: true });
    const args = ["pack", directory, "--pack-destination", target, "--json", "--loglevel=error"];
    const [packed] = JSON.parse(execFileSync("npm", args).toString());
    return join(target, packed.filename);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Packs the client library and returns the archive's path. */
export function packClient(target: string): Promise<string> {
  return pack("client", target, (directory) => {
    addTypes(join(directory, "types"));
    return { exports: { ".": { types: "./types/client/index.d.ts", default: "./dist/index.js" } } };
  });
}

/** Packs `kv` and returns the archive's path. */
export function packCli(target: string): Promise<string> {
  return pack("cli", target, (directory) => {
    cpSync(join(root, "cli/bin"), join(directory, "bin"), { recursive: true });
    // The name `kubectl-kv` makes the same program a kubectl plugin.
    return { bin: { kv: "bin/kv.js", "kubectl-kv": "bin/kv.js" } };
  });
}

/** Builds the version into the single executable, which has no installed files to read. */
function alone(version: string): Plugin {
  return {
    name: "alone",
    setup: ({ onLoad }) => {
      onLoad({ filter: /cli\/src\/installed\.ts$/ }, () => ({
        contents: `export const version = () => ${JSON.stringify(version)};
        export const toolCommand = () => {
          throw new Error("this needs the node's binaries: use the kv in the node's image");
        };`,
      }));
    },
  };
}

/** Whether the running Node.js can go into a single executable. Node 24 and shared builds can't. */
function canEmbedRunningNode(): boolean {
  const build: Readonly<Record<string, unknown>> = process.config.variables;
  return build["node_use_lief"] === true && build["node_shared"] === false;
}

interface Nodes {
  /** The local Node that builds the executable. It must have the embedded Node's version. */
  readonly builder: string;
  readonly embedded: string;
}

async function findNodes(
  platform: string,
  distribution: NodeDistribution | null,
  directory: string,
): Promise<Nodes> {
  const isHost = platform === HOST_PLATFORM;
  if (distribution === null && isHost && canEmbedRunningNode()) {
    return { builder: process.execPath, embedded: process.execPath };
  }
  const obtain = async (wanted: string): Promise<string> =>
    distribution === null
      ? await installFromNpm(wanted)
      : unpackOfficialNode(distribution, wanted, directory);
  const embedded = await obtain(platform);
  return { builder: isHost ? embedded : await obtain(HOST_PLATFORM), embedded };
}

/**
 * Builds `kv` as one executable and returns its path.
 *
 * @param distribution The Node project's builds. With null, the executable embeds the running Node
 *   or a third party's build, and must not be published.
 */
export async function makeExecutable(
  platform: string,
  target: string,
  distribution: NodeDistribution | null,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "kv-executable-"));
  try {
    const { builder, embedded } = await findNodes(platform, distribution, directory);
    const plugins = [...(forClient.plugins ?? []), alone(readManifest("cli").version)];
    const options = { ...forClient, plugins, splitting: false };
    await bundleFiles([join(root, "cli/src/kv.ts")], directory, options);
    const output = join(target, `kv-${platform}`);
    const settings = {
      ...{
        // Use a relative script path, so that the executable doesn't embed a temporary directory.
        main: "kv.js",
        output,
        mainFormat: "module",
        // Don't optimize WebAssembly (the HTTP parser): it takes an eighth of a short command.
        execArgv: ["--liftoff-only"],
        disableExperimentalSEAWarning: true,
      },
      executable: embedded,
    };
    writeFileSync(join(directory, "sea.json"), JSON.stringify(settings));
    mkdirSync(target, { recursive: true });
    execFileSync(builder, ["--build-sea", "sea.json"], { cwd: directory });
    return output;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

if (import.meta.main) {
  const target = join(root, "dist/packages");
  console.log(await packClient(target));
  console.log(await packCli(target));
  const directory = process.env["NODE_DIST"];
  for (const platform of process.argv.slice(2)) {
    console.log(await makeExecutable(platform, target, directory ? { directory } : null));
  }
}
