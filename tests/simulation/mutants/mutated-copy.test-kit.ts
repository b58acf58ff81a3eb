/** A copy of the source in a temporary directory, with edits; the original stays as it is. */
import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { shippedSource } from "../system.test-kit.ts";
import type { Edit } from "./mutant.test-kit.ts";

const root = join(shippedSource, "../..");
/** The source directories that the simulation loads. */
const SIMULATED = [
  ...["archive", "codec", "raft", "kv", "mvcc", "replica", "shards", "storage", "transport"].map(
    (layer) => `node/src/${layer}`,
  ),
  "node/src/backup/restore",
  "node/testing/mvcc",
  "node/testing/storage",
];
/** The source directories that tests load when they run in a mutated copy. */
const TESTED = [
  "node/src",
  "node/testing",
  "node/package.json",
  "client/src",
  "tsconfig.base.json",
  "tests/simulation",
  "bench/scale",
  "tests/integration/auth-matrix",
  "tests/budget.test-kit.ts",
  "tests/seeded-random.test-kit.ts",
];

function isShipped(path: string): boolean {
  return !path.endsWith(".test.ts");
}

/** Calls `work` with the root of a copy that has `edits`; the copy is gone afterwards. */
export async function withMutatedCopy<T>(
  edits: readonly Edit[],
  copies: "simulated" | "tested",
  work: (root: string) => Promise<T>,
): Promise<T> {
  const directory = await mkdtemp(join(tmpdir(), "kvcluster-mutant-"));
  try {
    await copySource(directory, copies);
    for (const edit of edits) await applyEdit(join(directory, "node/src"), edit);
    return await work(directory);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

async function copySource(directory: string, copies: "simulated" | "tested"): Promise<void> {
  const isTested = copies === "tested";
  for (const path of isTested ? TESTED : SIMULATED) {
    await mkdir(dirname(join(directory, path)), { recursive: true });
    const filter = isTested ? (): boolean => true : isShipped;
    await cp(join(root, path), join(directory, path), { recursive: true, filter });
  }
  await writeFile(join(directory, "package.json"), '{ "type": "module" }\n');
  await symlink(join(root, "node_modules"), join(directory, "node_modules"));
}

export async function applyEdit(source: string, { file, find, replace }: Edit): Promise<void> {
  const path = join(source, file);
  const text = await readFile(path, "utf8");
  const pieces = text.split(find);
  assert.equal(pieces.length, 2, `${file} holds ${JSON.stringify(find)} exactly once`);
  await writeFile(path, pieces.join(replace));
}
