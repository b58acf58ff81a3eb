/**
 * The releases that the upgrade suite moves between: `FROM` or the last one in releases.json, the
 * working tree, and a next release that is derived from it. Each has its own source tree, and is
 * built by its own scripts. The working tree is never changed.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { applyEdit } from "../../simulation/mutants/mutated-copy.test-kit.ts";
import {
  nextCommands,
  nextDeleteRange,
} from "../../simulation/next-release/next-releases.test-kit.ts";

const workingTree = join(import.meta.dirname, "../../..");
/** The commit of each released version, oldest first. A clone may have no tags. */
const commits: Readonly<Record<string, string>> = JSON.parse(
  readFileSync(join(import.meta.dirname, "releases.json"), "utf8"),
);

export interface Release {
  readonly name: "from" | "current" | "next";
  /** The root of its source tree, with the packages installed. */
  readonly root: string;
  /** The highest feature version that it supports. */
  readonly featureVersion: number;
}

export interface Upgrade {
  readonly title: string;
  /** Returns the older and the newer release, which are prepared on first use. */
  releases(): Promise<readonly [Release, Release]>;
}

function run(cwd: string, program: string, ...words: readonly string[]): string {
  const options = { cwd, encoding: "utf8", stdio: "pipe", maxBuffer: 2 ** 26 } as const;
  return execFileSync(program, words, options);
}

/** Returns the commit of a released version or a Git ref. */
function findCommit(name: string): string {
  const ref = commits[name] ?? name;
  try {
    return run(workingTree, "git", "rev-parse", "--verify", `${ref}^{commit}`).trim();
  } catch (cause) {
    const advice = "If it's shallow, run `git fetch --unshallow`";
    throw new Error(`Can't upgrade from ${name}: this clone lacks ${ref}. ${advice}`, { cause });
  }
}

function makeRoot(): string {
  const root = mkdtempSync(join(tmpdir(), "kvcluster-release-"));
  process.on("exit", () => rmSync(root, { recursive: true, force: true }));
  return root;
}

async function describe(name: Release["name"], root: string): Promise<Release> {
  const { FEATURE_VERSION } = await import(join(root, "node/src/kv/index.ts"));
  return { name, root, featureVersion: FEATURE_VERSION };
}

function checkOut(commit: string): Promise<Release> {
  const root = makeRoot();
  run(workingTree, "git", "archive", `--output=${join(root, "source.tar")}`, commit);
  run(root, "tar", "-xf", "source.tar");
  run(root, "make", "install");
  return describe("from", root);
}

/** Copies the working tree, raises its feature version, and changes the format of its commands. */
async function deriveNext(): Promise<Release> {
  const root = makeRoot();
  const listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  for (const path of run(workingTree, "git", ...listing).split("\0")) {
    const source = join(workingTree, path);
    if (path !== "" && existsSync(source)) cpSync(source, join(root, path));
  }
  for (const edit of [...nextCommands, nextDeleteRange])
    await applyEdit(join(root, "node/src"), edit);
  run(root, "make", "install");
  return await describe("next", root);
}

function upgrade(title: string, prepare: () => Promise<readonly [Release, Release]>): Upgrade {
  let prepared: ReturnType<typeof prepare> | null = null;
  return { title, releases: () => (prepared ??= prepare()) };
}

const from = process.env["FROM"] || (Object.keys(commits).at(-1) ?? assert.fail("no release"));
const current = await describe("current", workingTree);

export const upgrades: readonly Upgrade[] = [
  upgrade(`from ${from} to the working tree`, async () => [
    await checkOut(findCommit(from)),
    current,
  ]),
  upgrade("to the next feature version", async () => [current, await deriveNext()]),
];

/** The message of a node that is too old for the feature version of its data. */
export function tooOld(older: Release, newer: Release): RegExp {
  const [needed, supported] = [newer.featureVersion, older.featureVersion];
  return new RegExp(`needs feature version ${needed}, this version supports ${supported}: upgrade`);
}

const bundled = new Set<Release>();

/** Bundles another release's node on first use. */
export function bundledNode(release: Release): string {
  if (!bundled.has(release)) {
    run(release.root, process.execPath, "scripts/addon.ts");
    run(release.root, process.execPath, "scripts/bundle.ts", "node");
    bundled.add(release);
  }
  return join(release.root, "node/dist/main.js");
}
