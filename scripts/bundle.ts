/**
 * Makes one file of each program and all that it needs: a node starts with a third of the processor
 * time that its 1,400 modules take, and with two thirds of the memory.
 *
 *   node scripts/bundle.ts node cli     into node/dist/ and cli/dist/
 */
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { type BuildOptions, type BuildResult, build, type Metafile, type Plugin } from "esbuild";
import { bundleConsole } from "./console-bundle.ts";
import { agentOnly, compiledSchemas, lazyBuiltins, withoutProtoLoader } from "./slim-client.ts";

const root = join(import.meta.dirname, "..");

/** What a workspace's `dist/` begins with, in `src/`. Each name stands once. */
const entries = {
  protocol: ["index.ts"],
  client: ["index.ts"],
  cli: ["kv.ts"],
  node: [
    "bin/backup-tool.ts",
    "bin/main.ts",
    "bin/pre-stop.ts",
    "bin/snapshot-tool.ts",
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

/** Packages written for `require` ask for Node's own modules with it. */
const PROVIDE_REQUIRE =
  'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';

/**
 * To `import` Node's HTTP module loads all that it exports, with a second HTTP client: 16 MB and as
 * much processor time as the rest of Node's start. `require` loads what is used.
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

/** fastify's default schema compilers and `inject`. A node validates with TypeBox instead. */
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

/**
 * V8 keeps a program's text, with two bytes for each character if a single one needs that. esbuild
 * escapes such characters, except in comments.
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

export const forNode: BuildOptions = { plugins: [requireHttp, withoutFastifyExtras, oneByteText] };

/** Unlike the rest, the client and `kv` also run on the Node that machines come with. */
export const forClient: BuildOptions = {
  target: "node20",
  plugins: [compiledSchemas, agentOnly, withoutProtoLoader, lazyBuiltins],
  // Leaves out undici's second parser of HTTP/1.1.
  define: { esbuildDetection: "true" },
};

/** Code isn't minified: a stack trace must lead to a line that can be read. */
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
    // It finds its binary beside itself.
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
 * Into its `dist/`, where declarations of types lie, too, and parts of earlier bundles. Those are
 * removed last: `kv` may be started from them meanwhile.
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
