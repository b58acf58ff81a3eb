/**
 * Bundles each program with its dependencies into one file. A bundled node starts with a third of
 * the CPU time that its 1,400 modules take, and with two thirds of the memory.
 *
 *   node scripts/bundle.ts node cli     into node/dist/ and cli/dist/
 */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { type BuildOptions, type BuildResult, build, type Metafile, type Plugin } from "esbuild";
import { bundleConsole } from "./console-bundle.ts";
import { agentOnly, compiledSchemas, lazyBuiltins, withoutProtoLoader } from "./slim-client.ts";

const root = join(import.meta.dirname, "..");

/** The entry points in `src/` of each workspace's bundle. Each name appears only once. */
const entries = {
  protocol: ["index.ts"],
  client: ["index.ts"],
  cli: ["kv.ts"],
  node: [
    "auth/users/bcrypt-thread.ts",
    "bin/backup-tool.ts",
    "bin/main.ts",
    "bin/pre-stop.ts",
    "storage/writer/writer-thread.ts",
  ],
  local: ["main.ts"],
  console: ["index.ts"],
  operator: ["main.ts"],
} as const;

export type Workspace = keyof typeof entries;

export function isWorkspace(name: string): name is Workspace {
  return Object.hasOwn(entries, name);
}

/** Defines `require`, with which CommonJS packages load Node's built-in modules. */
const PROVIDE_REQUIRE =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/**
 * Loads Node's HTTP module with `require`, which is lazy. `import` would also load a second HTTP
 * client, which costs 16 MB and as much CPU time as the rest of Node's startup.
 */
const requireHttp: Plugin = {
  name: "require-http",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:http$/ }, ({ kind, path }) =>
      kind === "import-statement" ? { path, namespace: "required" } : undefined,
    );
    onLoad({ filter: /.*/, namespace: "required" }, ({ path }) => ({
      contents: `module.exports = require("${path}");`,
    }));
  },
};

/** Omits fastify's default schema compilers and `inject`. A node validates with TypeBox. */
const withoutFastifyExtras: Plugin = {
  name: "without-fastify-extras",
  setup({ onResolve, onLoad }) {
    const filter = /^(@fastify\/(ajv|fast-json-stringify)-compiler|light-my-request)$/;
    onResolve({ filter }, ({ path }) => ({ path, namespace: "left-out" }));
    onLoad({ filter: /.*/, namespace: "left-out" }, ({ path }) => ({
      contents: `throw new Error("scripts/bundle.ts leaves out ${path}");`,
    }));
  },
};

/** Bundles grpc-js with OpenTelemetry's gRPC exporter, which hides its `require` from bundlers. */
const withExporterGrpc: Plugin = {
  name: "with-exporter-grpc",
  setup({ onLoad }) {
    onLoad({ filter: /otlp-grpc-exporter-base\/.*\.mjs$/ }, ({ path }) => ({
      contents: readFileSync(path, "utf8")
        .replace(/^import \{ __require \}.*$/m, "")
        .replaceAll(/(__require|await import)(?=\("@grpc\/grpc-js")/g, "require"),
    }));
  },
};

/**
 * Keeps bundles to one-byte characters, because otherwise V8 stores the whole source with two bytes
 * per character. esbuild escapes wider characters, except in comments.
 */
const oneByteText: Plugin = {
  name: "one-byte-text",
  setup({ onEnd }) {
    const escaped = (wide: string): string =>
      `\\u${wide.charCodeAt(0).toString(16).padStart(4, "0")}`;
    onEnd(({ metafile }) => {
      for (const path of Object.keys(metafile?.outputs ?? {}).map((one) => resolve(root, one))) {
        writeFileSync(path, readFileSync(path, "utf8").replaceAll(/[\u0080-\uffff]/g, escaped));
      }
    });
  },
};

export async function bundle(workspace: Workspace, directory: string): Promise<Metafile> {
  if (workspace === "console") return (await bundleConsole(join(directory, "files"))).metafile;
  const files = entries[workspace].map((entry) => join(root, workspace, "src", entry));
  const options: Partial<Record<Workspace, BuildOptions>> = {
    client: forClient,
    cli: forClient,
    node: forNode,
  };
  return (await bundleFiles(files, directory, options[workspace])).metafile;
}

export const forNode: BuildOptions = {
  plugins: [requireHttp, withoutFastifyExtras, withExporterGrpc, withoutProtoLoader, oneByteText],
};

/** Build options for the client and `kv`, which must also run on older versions of Node. */
export const forClient: BuildOptions = {
  target: "node20",
  plugins: [compiledSchemas, agentOnly, withoutProtoLoader, lazyBuiltins],
  // This define makes undici omit the second of its two HTTP/1.1 parsers from the bundle.
  define: { esbuildDetection: "true" },
};

/** Bundles files without minifying them, so that stack traces point to readable lines. */
export async function bundleFiles(
  files: readonly string[],
  directory: string,
  options: BuildOptions = {},
): Promise<BuildResult<{ metafile: true }>> {
  return await build({
    entryPoints: [...files],
    outdir: directory,
    entryNames: "[name]",
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node24",
    // `rocksdb` isn't bundled, because it loads its binary from its own directory.
    external: ["rocksdb"],
    plugins: [requireHttp],
    banner: { js: PROVIDE_REQUIRE },
    absWorkingDir: root,
    logLevel: "warning",
    ...options,
    metafile: true,
  });
}

/**
 * Rebuilds a workspace's bundle in `dist/`, which also holds type declarations. Chunks of earlier
 * bundles are removed last, because `kv` may be started from them meanwhile.
 */
export async function bundleAnew(workspace: Workspace): Promise<void> {
  const directory = join(root, workspace, "dist");
  const { outputs } = await bundle(workspace, directory);
  const current = new Set(Object.keys(outputs).map((path) => basename(path)));
  for (const file of globSync("*.js", { cwd: directory })) {
    if (!current.has(file)) rmSync(join(directory, file));
  }
}

if (import.meta.main) {
  for (const workspace of process.argv.slice(2)) {
    if (!isWorkspace(workspace)) throw new Error(`${workspace} is none of ${Object.keys(entries)}`);
    await bundleAnew(workspace);
  }
}
