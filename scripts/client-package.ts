/** Builds the files of the client's npm package: for `import`, for `require` and for browsers. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { dirname, join, relative } from "node:path";
import type { BuildOptions, Plugin } from "esbuild";
import { bundleFiles, forClient } from "./bundle.ts";
import { agentOnly, compiledSchemas } from "./slim-client.ts";

const root = join(import.meta.dirname, "..");

/**
 * Loads Node's modules in a way that survives an application's bundler, whatever format it writes.
 * `require` is missing in one format, and `import.meta.url` in the other.
 */
const builtinsFromProcess: Plugin = {
  name: "builtins-from-process",
  setup({ onResolve, onLoad }) {
    const namespace = "builtin";
    onResolve({ filter: /^\w/ }, ({ path }) => (isBuiltin(path) ? { path, namespace } : undefined));
    onLoad({ filter: /.*/, namespace }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule("${path}");`,
    }));
  },
};

/** Safari lacks the symbol. Compilers fall back to this one for `await using`. */
const ASYNC_DISPOSE = 'Symbol.asyncDispose ??= Symbol.for("Symbol.asyncDispose");';

const builds: readonly BuildOptions[] = [
  { plugins: [compiledSchemas, agentOnly, builtinsFromProcess] },
  { plugins: [compiledSchemas, agentOnly], format: "cjs", outExtension: { ".js": ".cjs" } },
  {
    plugins: [compiledSchemas],
    platform: "browser",
    target: "es2022",
    entryNames: "browser",
    banner: { js: ASYNC_DISPOSE },
  },
];

/**
 * Returns a stand-in for TypeBox's 700 declaration files. A document's type is spelled out in its
 * schema's `TUnsafe`, so the other schema types only need to exist.
 */
function typeboxFor(declarations: string): string {
  const names = new Set(declarations.match(/(?<=\bType\.)T\w+/g));
  return `export interface TSchema {}
export interface TUnsafe<T> { readonly type?: T }
export interface TProperties {}
export interface TObject<P> { readonly properties?: P }
export interface TObjectOptions {}
export type Static<S> = S extends TUnsafe<infer T> ? T : never;
declare namespace Type {
${Array.from(names, (name) => `  interface ${name}<S = never> { readonly of?: S }`).join("\n")}
}
export default Type;
`;
}

/** Returns the declarations that the package's exports reach, by their path without an extension. */
function readDeclarations(): Map<string, string> {
  execFileSync(join(root, "node_modules/.bin/tsc"), ["-b", "client"], { cwd: root });
  const files = new Map([["client/index", ""]]);
  for (const path of files.keys()) {
    const pathTo = (other: string): string => `./${relative(dirname(path), other)}.js`;
    const include = (name: string): string => {
      const other = name.startsWith(".") ? join(path, "..", name.slice(0, -3)) : "protocol/index";
      if (!files.has(other)) files.set(other, "");
      return pathTo(other);
    };
    const text = readFileSync(join(root, `${path.replace("/", "/dist/")}.d.ts`), "utf8")
      .replaceAll(/(?<=(?:from |import\()")(\.[^"]+\.ts|@kvcluster\/protocol)(?=")/g, include)
      .replaceAll('from "typebox"', `from "${pathTo("typebox")}"`)
      .replaceAll(
        /^import .* from "node:/gm,
        "// @ts-ignore: a web application has no @types/node\n$&",
      )
      .replaceAll(/\n\/\/# sourceMappingURL=.*/g, "");
    files.set(path, text);
  }
  return files.set("typebox", typeboxFor([...files.values()].join()));
}

/** Writes one set of declarations, as CommonJS, which ES modules can import too. */
function addTypes(directory: string): void {
  for (const [path, text] of readDeclarations()) {
    mkdirSync(join(directory, dirname(path)), { recursive: true });
    writeFileSync(join(directory, `${path}.d.ts`), text);
  }
  writeFileSync(join(directory, "package.json"), '{ "type": "commonjs" }\n');
  const libraries = ["es2022", "esnext.disposable"].map(
    (lib) => `/// <reference lib="${lib}" />\n`,
  );
  const index = `${libraries.join("")}export * from "./client/index.js";\n`;
  for (const name of ["index.d.ts", "index.d.mts"]) writeFileSync(join(directory, name), index);
}

/** Adds the client's code and types to a package, and returns its package.json fields. */
export async function addClient(directory: string): Promise<object> {
  const common = { ...forClient, splitting: false, entryNames: "index", banner: {} };
  for (const build of builds) {
    const entry = join(root, "client/src/index.ts");
    await bundleFiles([entry], join(directory, "dist"), { ...common, ...build });
  }
  addTypes(join(directory, "types"));
  const [main, types] = ["./dist/index.cjs", "./types/index.d.ts"];
  return {
    ...{ main, types, sideEffects: false },
    exports: {
      ".": {
        import: {
          types: "./types/index.d.mts",
          browser: "./dist/browser.js",
          default: "./dist/index.js",
        },
        require: { types, default: main },
      },
      "./package.json": "./package.json",
    },
  };
}
