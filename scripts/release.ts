/**
 * `make release`: writes all files of a release into dist/release/. Two runs at the same commit
 * write the same bytes, so anybody can verify their origin.
 *
 *   NODE_DIST    directory with the Node project's builds, which are verified and embedded in the
 *                executables (docs/releasing.md). Only an unsigned dry run works without it
 *   REGISTRY     `host/project` of the images, which the charts and the manifest refer to
 *   RELEASE_URL  download address of the files, which the krew manifest refers to
 *   RELEASE_KEY  a file with an Ed25519 private key (PEM), which signs the checksums
 *   ARCH         processors of the images. Default: "x64 arm64", and none in a dry run
 *   DRY_RUN      1: build only this machine's executable, and no images unless ARCH is set
 */
import { execFileSync } from "node:child_process";
import { createHash, createPrivateKey, sign } from "node:crypto";
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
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
  /** The registry of the images. Null if they're only loaded from their archives. */
  readonly registry: string | null;
  /** The URL that the release's files will be downloaded from. Null if they aren't published. */
  readonly url: string | null;
  readonly executables: readonly string[];
  /** The processors for which images are built, such as `x64`. */
  readonly architectures: readonly string[];
  /** The Node builds that the executables embed. Null uses an unverified one, for a dry run. */
  readonly node: NodeDistribution | null;
  /** The key that signs the checksums, in PEM. If it's null, nothing is signed. */
  readonly privateKey: string | null;
}

function read(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

/** Replaces empty and local image repositories in a file's text with the release's registry. */
function withRegistry(text: string, registry: string | null): string {
  const images = registry === null ? LOCAL_REGISTRY : `${registry}/kvcluster`;
  const unset = /^(image|nodeImage):\n(?: +#.*\n)* +repository: ""$/gm;
  return text.replaceAll(LOCAL_REGISTRY, images).replace(unset, (_, which) => {
    const name = which === "image" ? "operator" : "node";
    return `${which}:\n  repository: ${images}/${name}`;
  });
}

/**
 * Packs a directory of the repository, with the release's registry in its YAML files. For a chart,
 * the result is that of `helm package`, but has the commit's time, so it's reproducible.
 */
function packWithRegistry(source: string, name: string, options: ReleaseOptions): void {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-release-"));
  try {
    cpSync(join(root, source), join(directory, basename(source)), { recursive: true });
    for (const file of globSync("**/*.yaml", { cwd: directory })) {
      const path = join(directory, file);
      writeFileSync(path, withRegistry(readFileSync(path, "utf8"), options.registry));
    }
    packDirectory(directory, [basename(source)], join(options.target, name));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** Builds the images, and writes their archives into the release. */
function packImages({ target, registry, architectures }: ReleaseOptions): void {
  const chosen = { ARCH: architectures.join(" "), REGISTRY: registry ?? "", ARCHIVES: target };
  const env = { ...process.env, ...chosen, TAG: "", IMAGES: "" };
  execFileSync(process.execPath, [join(root, "scripts/images.ts")], { env, stdio: "inherit" });
}

/** Returns the installation guide, followed by the version's section of the changelog. */
function notes(version: string): string {
  const sections = read("CHANGELOG.md").split(/^## /m);
  const changes = sections.find((section) => section.startsWith(`${version}\n`));
  if (changes === undefined) throw new Error(`CHANGELOG.md has no section "## ${version}"`);
  // Links into the repository lead nowhere from a release, so only their text is kept.
  const text = `${read("docs/releases.md")}\n## Changes in ${changes}`;
  return text.replaceAll(/\[([^\]]+)\]\((?!https:)[^)]+\)/g, "$1");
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

/** Builds all files of a release. */
export async function makeRelease(options: ReleaseOptions): Promise<void> {
  const { target, registry, url, executables, node, privateKey } = options;
  const { version }: { readonly version: string } = JSON.parse(read("package.json"));
  rmSync(target, { recursive: true, force: true });
  mkdirSync(target, { recursive: true });
  const write = (name: string, content: string | Uint8Array): void =>
    writeFileSync(join(target, name), content);
  write("NOTES.md", notes(version));
  if (options.architectures.length > 0) packImages(options);
  await packClient(target);
  await packCli(target);
  const plugins: PluginArchive[] = [];
  for (const platform of executables) {
    plugins.push(packPlugin(await makeExecutable(platform, target, node), platform));
  }
  if (plugins.length > 0) write("kv.yaml", krewManifest(plugins, { version, url }));
  for (const chart of ["kvcluster", "kvcluster-operator"]) {
    packWithRegistry(`charts/${chart}`, `${chart}-${version}.tgz`, options);
  }
  packWithRegistry("manifests", "manifests.tar.gz", options);
  write("install.yaml", withRegistry(read("manifests/install.yaml"), registry));
  for (const crd of readdirSync(join(root, "crds"))) write(crd, read(`crds/${crd}`));
  write("sbom.cdx.json", billOfMaterials());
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
    architectures: (env["ARCH"] || (isDry ? "" : "x64 arm64")).split(" ").filter(Boolean),
    node: directory === null ? null : { directory },
    privateKey: keyFile === null ? null : readFileSync(keyFile, "utf8"),
  });
  process.stdout.write(readFileSync(join(target, CHECKSUM_FILE), "utf8"));
}
