/**
 * Removes code from the bundles of the client and `kv` that would slow each start of `kv`: the
 * schema compiler, and all of undici except one class.
 */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as protocol from "@kvcluster/protocol";
import type { Plugin } from "esbuild";
import { Code } from "typebox/compile";

const root = join(import.meta.dirname, "..");
const typebox = join(root, "node_modules/typebox/");

/** Precompiles a schema into a module that exports a `Check` function, as `Compile` would. */
function compile(schema: unknown): string {
  // Drop `format` keywords, so that the client doesn't need the parsers of all string formats.
  const plain: object = JSON.parse(JSON.stringify(schema), (name, value) =>
    name === "format" && typeof value === "string" ? undefined : value,
  );
  const { Code: code, External: external } = Code(plain);
  const variables = external.variables.map((variable) =>
    variable instanceof RegExp ? String(variable) : JSON.stringify(variable),
  );
  return `${code}\nSetExternal({ variables: [${variables.join()}] });`;
}

function isPlain(value: unknown): boolean {
  return (
    typeof value !== "function" &&
    isDeepStrictEqual(JSON.parse(JSON.stringify(value) ?? "null"), value)
  );
}

/** Generates a protocol module with precompiled schemas and inlined constants. */
function protocolSource(): string {
  const exports = Object.entries(protocol).flatMap(([name, value]) => {
    if (name.endsWith("Schema")) return [`export * as ${name} from "schema:${name}";`];
    if (value instanceof RegExp) return [`export const ${name} = ${value};`];
    return isPlain(value) ? [`export const ${name} = ${JSON.stringify(value)};`] : [];
  });
  const index = JSON.stringify(join(root, "protocol/src/index.ts"));
  return [`export * from ${index};`, ...exports].join("\n");
}

export const compiledSchemas: Plugin = {
  name: "compiled-schemas",
  setup({ onResolve, onLoad }) {
    const namespace = "compiled-schemas";
    const filter = /^(@kvcluster\/protocol|typebox\/compile|schema:\w+)$/;
    onResolve({ filter }, ({ path }) => ({ path, namespace, sideEffects: false }));
    // Mark TypeBox as free of side effects, to drop its error messages in all languages.
    onResolve({ filter: /^typebox\// }, async ({ path, ...from }) => {
      if (from.namespace !== namespace) return undefined;
      return {
        path: join(root, "node_modules", path.replace("/", "/build/"), "index.mjs"),
        sideEffects: false,
      };
    });
    // Mark TypeBox's internal imports as free of side effects, so that esbuild drops unused files.
    onResolve({ filter: /^\.\.?\/.*\.mjs$/ }, ({ path, importer, resolveDir }) =>
      importer.startsWith(typebox)
        ? { path: join(resolveDir, path), sideEffects: false }
        : undefined,
    );
    onLoad({ filter: /.*/, namespace }, ({ path }) => {
      if (path === "typebox/compile")
        return { contents: "export const Compile = (schema) => schema;" };
      const [, name] = path.split("schema:");
      const schema = Object.entries(protocol).find(([one]) => one === name)?.[1];
      return {
        contents: name === undefined ? protocolSource() : compile(schema),
        resolveDir: root,
      };
    });
  },
};

/** A replacement for undici's index that adds only `request` to the one class that we use. */
const AGENT_SOURCE = `
import Dispatcher from "undici/lib/dispatcher/dispatcher.js";
import request from "undici/lib/api/api-request.js";
export { default as Agent } from "undici/lib/dispatcher/agent.js";
Dispatcher.prototype.request = request;
`;

/**
 * Bundles only the one class of undici that our clients use. undici's index also loads fetch,
 * WebSocket, caches and mocks, which takes longer than all of `kv`.
 */
export const agentOnly: Plugin = {
  name: "undici-agent-only",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^undici$/ }, ({ path }) => ({ path, namespace: "agent-only" }));
    onLoad({ filter: /.*/, namespace: "agent-only" }, () => ({
      contents: AGENT_SOURCE,
      resolveDir: root,
    }));
    onLoad({ filter: /undici\/lib\/(dispatcher\/client-h2|web\/.*)\.js$/ }, () => ({
      contents: 'module.exports = () => { throw new Error("left out of this bundle"); };',
    }));
  },
};

/** grpc-js loads a parser of .proto files only for channelz and ORCA, which we don't use. */
export const withoutProtoLoader: Plugin = {
  name: "without-proto-loader",
  setup({ onResolve, onLoad }) {
    const namespace = "without-proto-loader";
    onResolve({ filter: /^@grpc\/proto-loader$/ }, ({ path }) => ({ path, namespace }));
    onLoad({ filter: /.*/, namespace }, () => ({
      contents: 'throw new Error("@grpc/proto-loader is left out of this bundle");',
    }));
  },
};

/**
 * Loads Node's built-in modules on first use. A command needs few of those that `kv` imports, and
 * startup takes most of its time.
 */
export const lazyBuiltins: Plugin = {
  name: "lazy-builtins",
  setup({ onResolve, onLoad }) {
    const namespace = "lazy-builtins";
    onResolve({ filter: /^node:/ }, ({ kind, path }) =>
      kind === "import-statement" ? { path, namespace } : undefined,
    );
    onLoad({ filter: /.*/, namespace }, ({ path }) => {
      const builtin: unknown = process.getBuiltinModule(path);
      // A module that is a function, such as `assert`, must stay callable as the default import.
      if (typeof builtin === "function") return { contents: `module.exports = require("${path}")` };
      const names = Object.keys(Object(builtin));
      return {
        contents: `for (const name of ${JSON.stringify(names)})
          Object.defineProperty(exports, name, {
            enumerable: true,
            get: () => require("${path}")[name],
          });`,
      };
    });
  },
};
