/**
 * `make images`: bundles the programs, prepares a build context for each image, and builds it with
 * docker, podman, buildah, or the test lab, which also loads it into its nodes.
 *
 *   TOOL      docker, podman, buildah, lab or none (contexts only). Default: the first that works
 *   CONTEXTS  directory that keeps the contexts. By default, they're deleted after the build
 *   TAG       image tag. Default: the version in package.json
 *   REGISTRY  `host/project` to push to. Default: `localhost`, which has no third party's images
 *   IMAGES    images to build. Default: "node operator"
 *   ARCH      "x64 arm64" builds both, tagged with a suffix, and a multi-platform image under the
 *             plain tag. Default: this machine's architecture
 *   ARCHIVES  directory that also gets each image as an archive, under the plain tag
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type ImageName, makeContext } from "./images/context.ts";
import { LAB_COMMAND } from "./lab.ts";

const root = join(import.meta.dirname, "..");
const { env } = process;

const platforms: Readonly<Record<string, string>> = { x64: "linux/amd64", arm64: "linux/arm64" };
const engines = ["docker", "podman", "buildah"] as const;

function fail(why: string): never {
  console.error(`make images: ${why}`);
  process.exit(1);
}

/** Reports whether a build tool works. It may be installed but have no running daemon. */
function works(tool: string): boolean {
  return spawnSync(tool, ["info"], { stdio: "ignore", timeout: 30_000 }).status === 0;
}

function findTool(): string {
  if (env["TOOL"] !== undefined && env["TOOL"] !== "") return env["TOOL"];
  const found = engines.find(works);
  return found ?? fail("needs docker, podman or buildah; none of them works here. Or TOOL=lab");
}

function run(program: string, given: readonly string[]): void {
  const { status, error } = spawnSync(program, given, { cwd: root, stdio: "inherit" });
  if (status !== 0) fail(error?.message ?? `${program} ${given.join(" ")} failed`);
}

function build(tool: string, image: { tag: string; context: string; platform: string }): void {
  const { tag, context, platform } = image;
  const file = join(context, "Containerfile");
  // A fixed timestamp makes builds of one commit identical. Docker has no such flag.
  const time = tool === "docker" ? [] : [`--timestamp=${lastCommit("%ct") || 0}`];
  const engineArguments = [
    "build",
    ...time,
    "--platform",
    platform,
    "-t",
    tag,
    "-f",
    file,
    context,
  ];
  const [program, given] =
    tool === "lab" ? [LAB_COMMAND, ["image", tag, context, file]] : [tool, engineArguments];
  run(program, given);
}

/** Writes an image to a file in the format of `docker save`, in which its name is `tag`. */
function save(tool: string, image: { built: string; tag: string; path: string }): void {
  const { built, tag, path } = image;
  if (tool === "lab" || tool === "none") fail("archives need docker, podman or buildah");
  if (tool === "docker") {
    run(tool, ["tag", built, tag]);
    run(tool, ["save", "--output", path, tag]);
  } else {
    run(tool, ["push", "--quiet", built, `docker-archive:${path}:${tag}`]);
  }
}

/** Returns the directory for build contexts. Concurrent builds must not share one. */
function contextDirectory(): string {
  const kept = env["CONTEXTS"];
  if (kept !== undefined && kept !== "") return resolve(kept);
  const made = mkdtempSync(join(tmpdir(), "kvcluster-images-"));
  process.on("exit", () => rmSync(made, { recursive: true, force: true }));
  return made;
}

/** Returns the last commit's hash or time. Empty outside a Git clone. */
function lastCommit(format: "%H" | "%ct"): string {
  const { status, stdout } = spawnSync("git", ["log", "-1", `--format=${format}`], { cwd: root });
  return status === 0 ? String(stdout).trim() : "";
}

function isImage(name: string): name is ImageName {
  return name === "node" || name === "operator";
}

function wordsOf(text: string): readonly string[] {
  return text.split(" ").filter((word) => word !== "");
}

/** Creates one multi-platform image from several. Docker can only do that in the registry. */
function joinPlatforms(tool: string, tag: string, images: readonly string[]): void {
  if (tool !== "podman" && tool !== "buildah") return;
  spawnSync(tool, ["manifest", "rm", tag], { stdio: "ignore" });
  run(tool, ["manifest", "create", tag, ...images]);
}

/** Returns the commands that publish an image, for a user who is signed in to the registry. */
function publishCommands(tool: string, tag: string, images: readonly string[]): readonly string[] {
  if (images.length === 1) return [`${tool} push ${tag}`];
  if (tool !== "docker") return [`${tool} manifest push --all ${tag} docker://${tag}`];
  const pushes = images.map((image) => `docker push ${image}`);
  return [...pushes, `docker buildx imagetools create -t ${tag} ${images.join(" ")}`];
}

interface Plan {
  readonly tool: string;
  readonly contexts: string;
  readonly architectures: readonly string[];
}

/**
 * Builds one image.
 * @returns the commands that publish it
 */
async function makeImage(image: ImageName, plan: Plan): Promise<readonly string[]> {
  const { tool, contexts, architectures } = plan;
  const name = `${env["REGISTRY"] || "localhost"}/kvcluster/${image}`;
  const built: string[] = [];
  const revision = lastCommit("%H");
  let tag = name;
  for (const arch of architectures) {
    const platform = platforms[arch] ?? fail(`ARCH: ${arch} is not one of x64, arm64`);
    const suffix = architectures.length > 1 ? `-${arch}` : "";
    const context = join(contexts, `${image}${suffix}`);
    const made = await makeContext({ root, image, directory: context, arch, revision });
    tag = `${name}:${env["TAG"] || made.version}`;
    const mebibytes = (made.bytes / 2 ** 20).toFixed(1);
    console.log(`${tag}${suffix}: ${made.files} files, ${mebibytes} MiB beside the base image`);
    if (tool !== "none") build(tool, { tag: `${tag}${suffix}`, context, platform });
    if (env["ARCHIVES"]) {
      const path = resolve(env["ARCHIVES"], `image-${image}-linux-${arch}.tar`);
      save(tool, { built: `${tag}${suffix}`, tag, path });
    }
    built.push(`${tag}${suffix}`);
  }
  if (built.length > 1) joinPlatforms(tool, tag, built);
  return publishCommands(tool, tag, built);
}

async function main(): Promise<void> {
  const tool = findTool();
  const architectures = wordsOf(env["ARCH"] || process.arch);
  const plan = { tool, architectures, contexts: contextDirectory() };
  const commands: string[] = [];
  for (const image of wordsOf(env["IMAGES"] || "node operator")) {
    if (!isImage(image)) fail(`IMAGES: there is no image ${image}`);
    commands.push(...(await makeImage(image, plan)));
  }
  const isPublic = Boolean(env["REGISTRY"]) && engines.some((engine) => engine === tool);
  if (isPublic) console.log(["\nTo publish the images:", ...commands].join("\n  "));
}

await main();
