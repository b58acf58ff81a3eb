/**
 * `make release`: writes all files of a release into dist/release/. Two runs at the same commit
 * write the same bytes, so anybody can verify their origin.
 *
 *   NODE_DIST    directory with the Node project's builds, which are verified and embedded in the
 *                executables (docs/releasing.md). Only an unsigned dry run works without it
 *   REGISTRY     `host/project` of the images, which the charts and the manifest refer to
 *   RELEASE_URL  download address of the files, which the krew manifest refers to
 *   RELEASE_KEY  a file with an Ed25519 private key (PEM), which signs the checksums
 *   DRY_RUN      1: build no images and only this machine's executable
 */
import { execFileSync } from "node:child_process";
import { createHash, createPrivateKey, sign } from "node:crypto";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packDirectory } from "./archives.ts";
import { krewManifest, type PluginArchive, packPlugin } from "./krew.ts";
import { HOST_PLATFORM } from "./node-runtime.js";
import type { NodeDistribution } from "./official-node.ts";
import { makeExecutable, packCli, packClient } from "./packages.ts";
import { billOfMaterials } from "./sbom.ts";

const root = join(import.meta.dirname, "..");
const LOCAL_REGISTRY = "localhost/kvcluster";
const CHECKSUM_FILE = "SHA256SUMS";

export interface ReleaseOptions {
  /** The output directory, which is deleted and recreated. */
  readonly target: string;
  /** The registry of the images. Null if they stay on the machine that built them. */
  readonly registry: string | null;
  /** The URL that the release's files will be downloaded from. Null if they aren't published. */
  readonly url: string | null;
  readonly executables: readonly string[];
  /** The Node builds that the executables embed. Null uses an unverified one, for a dry run. */
  readonly node: NodeDistribution | null;
  /** The key that signs the checksums, in PEM. If it's null, nothing is signed. */
  readonly privateKey: string | null;
}

function run(program: string, ...given: readonly string[]): string {
  return execFileSync(program, given, {
    cwd: root,
    encoding: "utf8",
    stdio: ["ignore", "pipe", "inherit"],
  });
}

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

/** Replaces empty and local image repositories in a file's text with the release's registry. */
function withRegistry(text: string, registry: string | null): string {
  if (registry === null) return text;
  const images = `${registry}/kvcluster`;
  const unset = /^(image|nodeImage):\n(?: +#.*\n)* +repository: ""$/gm;
  return text.replaceAll(LOCAL_REGISTRY, images).replace(unset, (_, which) => {
    const name = which === "image" ? "operator" : "node";
    return `${which}:\n  repository: ${images}/${name}`;
  });
}

/** Packs a chart like `helm package`, but with the commit's time, so it's reproducible. */
function packChart(chart: string, version: string, { target, registry }: ReleaseOptions): void {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-chart-"));
  try {
    cpSync(join(root, "charts", chart), join(directory, chart), { recursive: true });
    const values = join(directory, chart, "values.yaml");
    writeFileSync(values, withRegistry(readFileSync(values, "utf8"), registry));
    packDirectory(directory, [chart], join(target, `${chart}-${version}.tgz`));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** The subjects of all commits since the last release. */
function notes(version: string): string {
  const tags = run("git", "tag", "--list", "v*", "--sort=-v:refname", "--merged").split("\n");
  const last = tags.find((tag) => tag !== "" && tag !== `v${version}`);
  const head = `# KVCluster ${version}\n\nHow to install it: docs/operations/install.md\n`;
  if (last === undefined) return `${head}\nThis is the first release.\n`;
  const changes = run("git", "log", "--no-merges", "--format=- %s", `${last}..HEAD`);
  return `${head}\n## Changes since ${last.slice(1)}\n\n${changes}`;
}

/** Returns a checksum line for each file, in the format of `sha256sum --check`. */
function checksums(directory: string): string {
  const names = readdirSync(directory).sort();
  const sumOf = (name: string): string =>
    createHash("sha256")
      .update(readFileSync(join(directory, name)))
      .digest("hex");
  return names.map((name) => `${sumOf(name)}  ${name}\n`).join("");
}

/** Builds all files of a release. `make images` builds the images separately. */
export async function makeRelease(options: ReleaseOptions): Promise<void> {
  const { target, registry, url, executables, node, privateKey } = options;
  const { version }: { readonly version: string } = JSON.parse(read("package.json"));
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target, { recursive: true });
  const write = (name: string, content: string | Uint8Array): void =>
    writeFileSync(join(target, name), content);
  await packClient(target);
  await packCli(target);
  const plugins: PluginArchive[] = [];
  for (const platform of executables) {
    plugins.push(packPlugin(await makeExecutable(platform, target, node), platform));
  }
  if (plugins.length > 0) write("kv.yaml", krewManifest(plugins, { version, url }));
  for (const chart of ["kvcluster", "kvcluster-operator"]) packChart(chart, version, options);
  write("install.yaml", withRegistry(read("manifests/install.yaml"), registry));
  for (const crd of readdirSync(join(root, "crds"))) write(crd, read(`crds/${crd}`));
  write("sbom.cdx.json", billOfMaterials());
  write("NOTES.md", notes(version));
  const sums = checksums(target);
  write(CHECKSUM_FILE, sums);
  if (privateKey === null) return;
  write(`${CHECKSUM_FILE}.sig`, sign(null, Buffer.from(sums), createPrivateKey(privateKey)));
}

if (import.meta.main) {
  const { env } = process;
  const isDry = env["DRY_RUN"] === "1";
  const target = join(root, "dist/release");
  const keyFile = env["RELEASE_KEY"] || null;
  const directory = env["NODE_DIST"] || null;
  if (directory === null && (!isDry || keyFile !== null)) {
    console.error("Set NODE_DIST to a directory with the Node project's builds: docs/releasing.md");
    console.error("Only DRY_RUN=1 without RELEASE_KEY may embed an unverified Node.");
    process.exit(1);
  }
  await makeRelease({
    target,
    registry: env["REGISTRY"] || null,
    url: env["RELEASE_URL"] || null,
    executables: isDry ? [HOST_PLATFORM] : ["linux-x64", "linux-arm64", "darwin-arm64"],
    node: directory === null ? null : { directory },
    privateKey: keyFile === null ? null : readFileSync(keyFile, "utf8"),
  });
  process.stdout.write(readFileSync(join(target, CHECKSUM_FILE), "utf8"));
}
