/**
 * Tests that imports only point to lower layers (the design's §3; style.md habits 8, 9), go through
 * entry points, and match the compiler's project references.
 */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { dirname, join, posix, relative } from "node:path";
import { test } from "node:test";
import {
  assertNone,
  isTestCode,
  parse,
  parseRepository,
  type Rule,
  readText,
  root,
  type SourceFile,
  violation,
  walk,
} from "./source-files.test-kit.ts";

const below = {
  l0: ["protocol", "node/codec"],
  l1: ["protocol", "node/codec", "node/raft", "node/kv"],
  l2: ["protocol", "node/codec", "node/raft", "node/kv", "node/replica"],
};

/** Every layer and the layers that it may import. Layers at level 2 can't import each other. */
const layers: Readonly<Record<string, readonly string[]>> = {
  protocol: [],
  "node/codec": ["protocol"],
  "node/tls": [],
  "node/native": [],
  "node/buffers": [],
  "node/raft": ["node/codec"],
  "node/kv": below.l0,
  "node/replica": below.l1,
  "node/shards": below.l2,
  "node/archive": below.l2,
  "node/mvcc": below.l2,
  "node/storage": [...below.l2, "node/mvcc", "node/native"],
  "node/transport": [...below.l2, "node/tls", "node/shards"],
  "node/crypto": [...below.l2, "node/native"],
  "node/config": below.l2,
  "node/runtime": ["node/replica"],
  "node/service": [
    ...below.l2,
    "node/buffers",
    "node/runtime",
    "node/config",
    "node/shards",
    "node/archive",
  ],
  "node/auth": ["protocol", "node/runtime", "node/tls", "node/config", "node/service"],
  // APIs can't import the replica or encryption, so they can't bypass the service.
  "node/api/http1": [],
  "node/api/listener": ["node/service"],
  "node/api/http": [
    ...below.l0,
    ...[
      "node/tls",
      "node/kv",
      "node/config",
      "node/service",
      "node/api/http1",
      "node/api/listener",
    ],
  ],
  "node/api/rpc": ["protocol", "node/buffers", "node/config", "node/service"],
  "node/api/etcd": ["protocol", "node/kv", "node/config", "node/service", "node/api/rpc"],
  "node/api/grpc": [
    ...["protocol", "node/tls", "node/config", "node/service"],
    ...["node/api/rpc", "node/api/http1", "node/api/listener"],
  ],
  "node/metrics": [
    ...below.l2,
    ...["node/transport", "node/crypto", "node/service", "node/auth", "node/api/http"],
  ],
  node: [
    ...below.l2,
    "node/runtime",
    "node/buffers",
    ...["node/mvcc", "node/storage", "node/transport", "node/crypto", "node/config"],
    ...["node/service", "node/auth", "node/api/http", "node/api/etcd", "node/api/grpc"],
    ...["node/api/rpc", "node/metrics", "node/native", "node/shards", "node/archive"],
  ],
  client: ["protocol"],
  cli: ["certificates", "client", "protocol"],
  certificates: [],
  local: ["certificates", "client", "protocol"],
  console: ["client", "protocol"],
  "operator/model": ["protocol"],
  "operator/reconcile": ["protocol", "operator/model"],
  "operator/kube": ["protocol", "client", "certificates", "operator/model", "operator/reconcile"],
  "operator/members": ["protocol", "client", "operator/model", "operator/reconcile"],
  "operator/controller": [
    ...["protocol", "operator/model", "operator/reconcile"],
    ...["operator/kube", "operator/members"],
  ],
  operator: [
    ...["protocol", "operator/model", "operator/reconcile"],
    ...["operator/kube", "operator/members", "operator/controller"],
  ],
};

const PURE: ReadonlySet<string> = new Set([
  ...["node/codec", "node/raft", "node/kv", "node/replica", "node/shards", "node/archive"],
  ...["operator/model", "operator/reconcile"],
]);
/** Packages that pure layers may import. typebox defines the CRD's schema and does no I/O. */
const PURE_PACKAGES: ReadonlySet<string> = new Set(["typebox", "typebox/value"]);

/** Packages that shape the architecture, and the only directories that may import them. */
const homes: Readonly<Record<string, RegExp>> = {
  rocksdb: /^node\/src\/storage\//,
  fastify: /^(node\/src\/api\/http\/|scripts\/generators\/openapi\.ts$)/,
  jsonwebtoken: /^(node\/src\/auth|client\/src)\//,
  bcryptjs: /^node\/src\/auth\/users\//,
  "prom-client": /^(node\/src\/metrics|operator\/src\/controller)\//,
  "@aws-sdk/client-s3": /^node\/src\/backup\/stores\/s3-/,
  "age-encryption": /^(node|cli)\/src\/backup\//,
  "@opentelemetry/api": /^node\/src\/server\/tracing\//,
  croner: /^node\/src\/backup\//,
  "@kubernetes/client-node": /^operator\/src\/kube\//,
};

/** Returns a path's layer: its directory under src/, or else its workspace. */
function layerOf(path: string): string | undefined {
  const [, workspace = "", directory] = /^(\w+)\/src\/(?:((?:api\/)?[^/]+)\/)?/.exec(path) ?? [];
  const inDirectory = directory === undefined ? workspace : `${workspace}/${directory}`;
  if (inDirectory in layers) return inDirectory;
  return workspace in layers && workspace !== "node" ? workspace : layerOfNodeRoot(path);
}

/** The directories of the layer `node`, from the top down. None may import one above it. */
const NODE_ROOT = ["bin", "server", "backup"];

/** Returns a path's position in `NODE_ROOT`, or -1 if it's elsewhere. */
function depthInNodeRoot(path: string): number {
  return NODE_ROOT.findIndex((name) => path.startsWith(`node/src/${name}/`));
}

function layerOfNodeRoot(path: string): string | undefined {
  return depthInNodeRoot(path) < 0 ? undefined : "node";
}

interface Import {
  readonly specifier: string;
  readonly start: number;
}

function importsOf(file: SourceFile): Import[] {
  const imports: Import[] = [];
  for (const node of walk(file.program)) {
    const hasSource =
      node.type === "ImportDeclaration" ||
      node.type === "ExportNamedDeclaration" ||
      node.type === "ExportAllDeclaration" ||
      node.type === "ImportExpression";
    if (!hasSource || node.source === null || node.source.type !== "Literal") continue;
    imports.push({ specifier: String(node.source.value), start: node.start });
  }
  return imports;
}

function judgeImport(from: string, path: string, specifier: string): string | undefined {
  const [, workspace] = /^@kvcluster\/([^/]+)/.exec(specifier) ?? [];
  if (workspace !== undefined) return judgeArrow(from, workspace, specifier);
  if (!specifier.startsWith(".")) {
    return PURE.has(from) && !PURE_PACKAGES.has(specifier)
      ? `${from} is pure and imports the package ${specifier}`
      : undefined;
  }
  const target = posix.join(dirname(path), specifier);
  const to = layerOf(target);
  if (to === undefined) return `${from} imports ${target}, which is in no layer`;
  if (to === "node" && depthInNodeRoot(target) < depthInNodeRoot(path)) {
    return `the import ${specifier} points up in the order ${NODE_ROOT.join(", ")}`;
  }
  if (to === from) return undefined;
  if (to.split("/")[0] !== from.split("/")[0]) {
    return `${from} reaches into another workspace: ${specifier}`;
  }
  const isIndex = target.endsWith("/index.ts");
  return (
    judgeArrow(from, to, specifier) ?? (isIndex ? undefined : `not an entry point: ${specifier}`)
  );
}

function judgeArrow(from: string, to: string, specifier: string): string | undefined {
  const allowed = layers[from] ?? [];
  return allowed.includes(to) ? undefined : `${from} may not import ${to} (${specifier})`;
}

const arrowsPointDown: Rule = (file) => {
  if (isTestCode(file.path) || !/^\w+\/src\//.test(file.path)) return [];
  const from = layerOf(file.path);
  if (from === undefined) return [`${file.path}:1 is in no layer: add it to tests/tidy/layers`];
  return importsOf(file).flatMap(({ specifier, start }) => {
    const what = judgeImport(from, file.path, specifier);
    return what === undefined ? [] : [violation(file, start, what)];
  });
};

/** Test kits may serve tests of other layers, but product code must never import test code. */
const productNeedsNoTests: Rule = (file) =>
  isTestCode(file.path) || file.path.startsWith("bench/")
    ? []
    : importsOf(file).flatMap(({ specifier, start }) =>
        /\.test(-kit)?\.ts$/.test(specifier) || /(^|\/)(tests|testing)\//.test(specifier)
          ? [violation(file, start, `product code imports test code: ${specifier}`)]
          : [],
      );

const packagesHaveHomes: Rule = (file) =>
  isTestCode(file.path) || file.path.startsWith("bench/")
    ? []
    : importsOf(file).flatMap(({ specifier, start }) =>
        homes[specifier]?.test(file.path) === false
          ? [violation(file, start, `only ${homes[specifier].source} may import ${specifier}`)]
          : [],
      );

function directoryOf(layer: string): string {
  return layer.replace("/", "/src/");
}

/** The layers that the compiler project of a layer refers to. */
function referencesOf(layer: string): string[] {
  const path = join(directoryOf(layer), "tsconfig.json");
  const project: { references?: { path: string }[] } = JSON.parse(readText(path));
  return (project.references ?? []).map((reference) => {
    const directory = relative(root, join(root, directoryOf(layer), reference.path));
    return directory.replace("/src/", "/");
  });
}

const repository = parseRepository();

test("imports only go to lower layers, through their entry points", () => {
  assertNone(repository.flatMap(arrowsPointDown));
  assertNone(repository.flatMap(productNeedsNoTests));
  assertNone(repository.flatMap(packagesHaveHomes));
});

test("the TypeScript project references match the allowed layer imports", () => {
  for (const [layer, allowed] of Object.entries(layers)) {
    assert.deepEqual(referencesOf(layer).sort(), [...allowed].sort(), layer);
  }
});

test("each layer has one entry point", () => {
  // Skip the layer "cli" (the kv command): nothing imports it, so it needs no index.ts.
  for (const layer of Object.keys(layers).filter((name) => name !== "cli")) {
    const top = layer === "node" ? "node/src/server" : `${layer}/src`;
    const directory = layer.includes("/") ? directoryOf(layer) : top;
    assert.ok(existsSync(join(root, directory, "index.ts")), `${directory}/index.ts`);
  }
});

test("the layer check detects an import that violates the layering", () => {
  const count = (path: string, text: string): number => arrowsPointDown(parse(path, text)).length;
  const bad: readonly (readonly [string, string])[] = [
    ["node/src/raft/a.ts", 'import { b } from "../kv/index.ts";'],
    ["node/src/raft/a.ts", 'import type { b } from "../replica/index.ts";'],
    ["node/src/raft/a.ts", 'import { readFileSync } from "node:fs";'],
    ["node/src/kv/a.ts", 'export { b } from "../codec/byte-reader.ts";'],
    ["node/src/storage/a.ts", 'import { b } from "../transport/index.ts";'],
    ["node/src/storage/a.ts", 'const b = await import("../api/http/index.ts");'],
    ["node/src/storage/a.ts", 'import { b } from "../archive/index.ts";'],
    ["node/src/archive/a.ts", 'import { b } from "../shards/index.ts";'],
    ["node/src/backup/a.ts", 'import { b } from "../server/kv-node.ts";'],
    ["node/src/replica/a.ts", 'import { b } from "../bin/main.ts";'],
    ["node/src/api/http/a.ts", 'import { b } from "@kvcluster/client";'],
    ["node/src/api/http/a.ts", 'import type { b } from "../../replica/index.ts";'],
    ["node/src/api/grpc/a.ts", 'import { b } from "../etcd/index.ts";'],
    ["client/src/a.ts", 'import { b } from "../../node/src/raft/index.ts";'],
    ["client/src/a.ts", 'import { b } from "@kvcluster/local";'],
    ["protocol/src/a.ts", 'import { b } from "@kvcluster/node";'],
    ["node/src/surprise/a.ts", ""],
  ];
  for (const [path, text] of bad) assert.equal(count(path, text), 1, `${path}: ${text}`);
});

test("the layer check accepts an import that respects the layering", () => {
  const good: readonly (readonly [string, string])[] = [
    ["node/src/raft/a.ts", 'import { b } from "../codec/index.ts"; import "./c.ts";'],
    ["node/src/raft/tracker/a.ts", 'import { b } from "../types.ts";'],
    ["node/src/api/http/a.ts", 'import { b } from "../../service/index.ts"; import "fastify";'],
    ["node/src/bin/main.ts", 'import { b } from "../api/http/index.ts"; import "node:fs";'],
    ["client/src/http/a.ts", 'import { b } from "../index.ts";'],
    ["local/src/a.ts", 'import { b } from "@kvcluster/client";'],
    ["node/src/raft/a.test.ts", 'import { b } from "../kv/types.ts";'],
  ];
  for (const [path, text] of good) {
    assertNone(arrowsPointDown(parse(path, text)));
  }
});

test("the layer check detects product code that imports test code", () => {
  for (const path of ["./clock.test.ts", "../testing/clock.ts", "../../tests/clock.ts"]) {
    assert.equal(productNeedsNoTests(parse("node/src/a.ts", `import "${path}";`)).length, 1, path);
  }
});

test("test kits are in a workspace's testing/ directory, not in src/", () => {
  const kits = repository.map(({ path }) => path).filter((path) => /\/src\/.*-kit\./.test(path));
  assertNone(kits);
});

test("the layer check detects a package that is imported outside of its allowed directories", () => {
  const count = (path: string, name: string): number =>
    packagesHaveHomes(parse(path, `import * as it from "${name}";`)).length;
  for (const name of Object.keys(homes)) assert.equal(count("node/src/a.ts", name), 1, name);
  assert.equal(count("node/src/api/http/a.ts", "fastify"), 0);
  assert.equal(count("node/src/raft/a.test.ts", "fastify"), 0);
});
