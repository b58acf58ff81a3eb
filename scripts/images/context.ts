/**
 * Prepares an image's build context: one bundle for each program, RocksDB's binary, the licenses,
 * the bill of materials, and the Containerfile with its version. The build downloads and runs
 * nothing, so every builder produces the same image.
 */
import {
  chmodSync,
  copyFileSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { buildAddon } from "../addon.ts";
import { bundle, type Workspace } from "../bundle.ts";
import { unpackRocks } from "../rocksdb/unpack.ts";
import { billOfMaterials } from "../sbom.ts";
import { type Lock, productionClosure } from "./production-closure.ts";

export type ImageName = "node" | "operator";

export interface ContextOptions {
  /** The root directory of the repository. */
  readonly root: string;
  readonly image: ImageName;
  /** The output directory, which is deleted and recreated. */
  readonly directory: string;
  /** The target architecture, as `process.arch` names it. */
  readonly arch: string;
  /** The commit that the code is from. Empty if it's unknown. */
  readonly revision: string;
}

export interface ContextSummary {
  readonly version: string;
  readonly files: number;
  readonly bytes: number;
}

/**
 * The workspaces in each image. The node's image also has the `kv` command, the console, and the
 * client library for scripts.
 */
const workspaces: Readonly<Record<ImageName, readonly Workspace[]>> = {
  node: ["node", "cli", "client", "protocol", "console"],
  operator: ["operator"],
};

const LICENSE = /^(licen[cs]e|notice|copying|copyright)/i;

/**
 * Copies files and makes them world-readable.
 * @param wanted filters by path within `from`
 */
function copyFiles(from: string, to: string, wanted: (path: string) => boolean): void {
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    const source = join(entry.parentPath, entry.name);
    const path = relative(from, source);
    if (!entry.isFile() || !wanted(path)) continue;
    const target = join(to, path);
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(source, target);
    chmodSync(target, (statSync(source).mode & 0o111) === 0 ? 0o644 : 0o755);
  }
}

function addonFor(arch: string): string {
  try {
    return buildAddon(arch);
  } catch (error) {
    throw new Error(`Can't compile the native add-on. ADDON=0 builds a slower image. ${error}`);
  }
}

/** Copies `rocksdb`, the only package that can't be bundled, and the loader of its binary. */
function copyRocks({ root, directory, arch }: ContextOptions): void {
  if (arch === "arm64") unpackRocks(root);
  const binary = `prebuilds/linux-${arch}/`;
  const own = new Set(["binding.js", "package.json"]);
  if (process.env["ADDON"] !== "0")
    own.add(relative(join(root, "node_modules/rocksdb"), addonFor(arch)));
  const modules = "node_modules";
  const [from, to] = [join(root, modules), join(directory, "app", modules)];
  copyFiles(join(from, "rocksdb"), join(to, "rocksdb"), (path) => {
    return own.has(path) || path.startsWith(binary);
  });
  copyFiles(join(from, "node-gyp-build"), join(to, "node-gyp-build"), () => true);
}

/** Copies the licenses of the bundled dependencies, which must ship with the image. */
function copyLicenses({ root, directory, image }: ContextOptions): void {
  const lock: Lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  const isLicense = (path: string): boolean => LICENSE.test(path) && !path.includes("/");
  for (const path of productionClosure(lock, workspaces[image]).packages) {
    const from = join(root, path);
    if (!existsSync(from)) throw new Error(`${path} is not installed: run make install`);
    const name = path.slice(path.lastIndexOf("node_modules/") + "node_modules/".length);
    copyFiles(from, join(directory, "app/licenses", name), isLicense);
  }
  copyFileSync(join(root, "LICENSE"), join(directory, "app/LICENSE"));
}

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly type: string;
}

function readManifest(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
}

/** Adds a workspace to the image as a package whose exports are its bundles. */
async function addWorkspace(
  { root, directory }: ContextOptions,
  workspace: Workspace,
): Promise<void> {
  const from = join(root, workspace);
  const app = join(directory, "app");
  await bundle(workspace, join(app, workspace, "dist"));
  if (existsSync(join(from, "bin"))) {
    copyFiles(join(from, "bin"), join(app, workspace, "bin"), () => true);
  }
  const { name, version, license: terms, type } = readManifest(from);
  const manifest = { name, version, license: terms, type, private: true };
  const text = JSON.stringify({ ...manifest, exports: "./dist/index.js" }, null, 2);
  writeFileSync(join(app, workspace, "package.json"), `${text}\n`);
  const link = join(app, "node_modules", name);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(relative(dirname(link), join(app, workspace)), link);
}

/** Writes the Containerfile with its arguments filled in, for builders that accept none. */
function writeContainerfile({ root, image, directory, revision }: ContextOptions): string {
  const { version } = readManifest(root);
  const given: Readonly<Record<string, string>> = { VERSION: version, REVISION: revision };
  const text = readFileSync(join(root, image, "Containerfile"), "utf8");
  const filled = text.replace(/^ARG (VERSION|REVISION)$/gm, (line, name: string) =>
    given[name] === undefined ? line : `ARG ${name}=${given[name]}`,
  );
  writeFileSync(join(directory, "Containerfile"), filled);
  return version;
}

/**
 * Creates an image's build context.
 * @throws Error if a package or its binary is missing
 */
export async function makeContext(options: ContextOptions): Promise<ContextSummary> {
  const { image, directory } = options;
  rmSync(directory, { recursive: true, force: true });
  const app = join(directory, "app");
  mkdirSync(app, { recursive: true });
  for (const workspace of workspaces[image]) await addWorkspace(options, workspace);
  if (image === "node") {
    copyRocks(options);
    mkdirSync(join(app, "bin"));
    symlinkSync("../cli/bin/kv.js", join(app, "bin/kv"));
  }
  copyLicenses(options);
  // Include a bill of materials, because scanners can't identify packages inside a bundle.
  writeFileSync(join(app, "sbom.cdx.json"), billOfMaterials());
  const version = writeContainerfile(options);
  const files = globSync("**/*", { cwd: app }).map((path) => statSync(join(app, path)));
  const sizes = files.filter((one) => one.isFile()).map(({ size }) => size);
  return { version, files: sizes.length, bytes: sizes.reduce((sum, size) => sum + size, 0) };
}
