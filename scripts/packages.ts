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
import { addClient } from "./client-package.ts";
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

/** The oldest Node that runs the packages. tests/integration/packages compiles and runs them there. */
export const NODE_VERSION_MIN = "20.19";

/**
 * Packs an npm package.
 * @param addFiles adds its files and returns its package.json fields
 */
async function pack(
  workspace: "client" | "cli",
  target: string,
  addFiles: (directory: string) => Promise<object>,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "kv-package-"));
  try {
    copyFileSync(join(root, workspace, "README.md"), join(directory, "README.md"));
    copyFileSync(join(root, "LICENSE"), join(directory, "LICENSE"));
    const { name, version, description, license } = readManifest(workspace);
    const manifest = {
      ...{ name, version, description, license, type: "module" },
      engines: { node: `>=${NODE_VERSION_MIN}` },
      ...(await addFiles(directory)),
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
  return pack("client", target, addClient);
}

/** Packs `kv` and returns the archive's path. */
export function packCli(target: string): Promise<string> {
  return pack("cli", target, async (directory) => {
    await bundle("cli", join(directory, "dist"));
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
