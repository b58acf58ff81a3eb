/**
 * The images under test. For the lab and for kind, they are built from this checkout and loaded
 * into the nodes, once for the same sources. An external cluster has to be able to pull them.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LAB_COMMAND } from "../../../scripts/lab.ts";
import { findEngine, loadIntoKind } from "./kind.test-kit.ts";
import { type Kube, mustRun } from "./kube.test-kit.ts";
import { chooseProvider } from "./provider.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const clientContext = join(import.meta.dirname, "client-image");
const sources = [
  ...["protocol", "node", "client", "cli", "console", "certificates", "operator"],
  ...["package.json", "package-lock.json", "scripts/images*", "scripts/bundle*", clientContext],
  "scripts/addon.ts",
];

const stamp = join(tmpdir(), "kvcluster-e2e-images");
const BUILD_MS = 15 * 60_000;

export interface Images {
  readonly node: string;
  readonly operator: string;
  /** The image for client pods, which is the node image plus curl. */
  readonly client: string;
}

export async function provideImages(kube: Kube): Promise<Images> {
  const provider = chooseProvider();
  if (provider === "external") return externalImages();
  // The default image names of `make images`, which the README and the manifests also use.
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const named = (name: string): string => `localhost/kvcluster/${name}:${version}`;
  // The local test cluster (the lab) needs no client image, because its node image has curl.
  const client = named(provider === "lab" ? "node" : "e2e-client");
  const images = { node: named("node"), operator: named("operator"), client };
  // The UID changes when the cluster is recreated, which discards its images.
  const { metadata } = await kube.get("/api/v1/namespaces/kube-system");
  const loaded = `${metadata.uid} ${process.env["ADDON"] ?? ""} ${await digestOfSources()}`;
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === loaded) return images;
  await (provider === "lab" ? buildImages("lab") : buildForKind(images));
  writeFileSync(stamp, loaded);
  return images;
}

/** Builds and loads the images of another source tree, with that tree's own scripts. */
export async function provideImagesOf(tree: string, tag: string): Promise<Omit<Images, "client">> {
  const provider = chooseProvider();
  if (provider === "external") throw new Error("other releases' images need the lab or kind");
  const TOOL = provider === "lab" ? "lab" : findEngine();
  // Release 0.1.0 has no lab of its own, and finds this one through LAB.
  const lab = provider === "lab" ? { LAB: LAB_COMMAND } : {};
  const defaults = { REGISTRY: "", ARCH: "", IMAGES: "", CONTEXTS: "" };
  const env = { ...process.env, ...defaults, ...lab, TOOL, TAG: tag };
  await mustRun(process.execPath, ["scripts/images.ts"], { cwd: tree, env, timeoutMs: BUILD_MS });
  const named = (name: string): string => `localhost/kvcluster/${name}:${tag}`;
  const images = { node: named("node"), operator: named("operator") };
  if (provider === "kind") for (const image of Object.values(images)) await loadIntoKind(image);
  return images;
}

function externalImages(): Images {
  const { E2E_NODE_IMAGE: node, E2E_OPERATOR_IMAGE: operator } = process.env;
  const { E2E_CLIENT_IMAGE: client } = process.env;
  if (node && operator && client) return { node, operator, client };
  throw new Error(
    "E2E_KUBECONFIG also needs E2E_NODE_IMAGE, E2E_OPERATOR_IMAGE and E2E_CLIENT_IMAGE: " +
      "see tests/kubernetes/e2e/README.md",
  );
}

/** Runs the script of `make images` with its defaults, whatever the caller's environment says. */
export async function buildImages(tool: string, contexts = ""): Promise<void> {
  const defaults = { TAG: "", REGISTRY: "", ARCH: "", IMAGES: "" };
  const env = { ...process.env, ...defaults, TOOL: tool, CONTEXTS: contexts };
  await mustRun(process.execPath, ["scripts/images.ts"], { cwd: root, env, timeoutMs: BUILD_MS });
}

async function buildForKind({ node, operator, client }: Images): Promise<void> {
  const engine = findEngine();
  await buildImages(engine);
  const file = join(clientContext, "Containerfile");
  const build = ["build", "--build-arg", `NODE_IMAGE=${node}`, "-t", client, "-f", file];
  await mustRun(engine, [...build, clientContext], { timeoutMs: BUILD_MS });
  for (const image of [node, operator, client]) await loadIntoKind(image);
}

/** Hashes the source files, including changed and untracked ones, but not ignored ones. */
async function digestOfSources(): Promise<string> {
  const listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", "--"];
  const listed = await mustRun("git", [...listing, ...sources], { cwd: root });
  const hash = createHash("sha256");
  const isShipped = (path: string): boolean => path !== "" && !/\.test\.ts$|\/testing\//.test(path);
  for (const path of listed.split("\0").filter(isShipped).sort()) {
    if (!existsSync(join(root, path))) continue;
    hash
      .update(path)
      .update("\0")
      .update(readFileSync(join(root, path)))
      .update("\0");
  }
  return hash.digest("hex").slice(0, 12);
}
