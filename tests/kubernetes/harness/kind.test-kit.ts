/** The tests' own kind cluster. It has its own kubeconfig file: ~/.kube/config is never touched. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ADMISSION_PLUGIN, hasAdmissionPlugin } from "./admission.test-kit.ts";
import { mustRun, run } from "./kube.test-kit.ts";
import { reportDirectory } from "./report.test-kit.ts";

const NAME = "kvcluster-e2e";
/** Time limit for kind commands, which includes pulling kind's node image. */
const KIND_MS = 10 * 60_000;

/** The container engine that runs kind's nodes and builds the images. */
export function findEngine(): "docker" | "podman" {
  const wanted = process.env["KIND_EXPERIMENTAL_PROVIDER"];
  if (wanted === "docker" || wanted === "podman") return wanted;
  const engine = (["docker", "podman"] as const).find(
    (name) => spawnSync(name, ["info"], { stdio: "ignore", timeout: 30_000 }).status === 0,
  );
  if (engine !== undefined) return engine;
  throw new Error(
    "Neither `docker info` nor `podman info` succeeds: see tests/kubernetes/e2e/README.md",
  );
}

function kind(args: readonly string[]): Promise<string> {
  const env = { ...process.env, KIND_EXPERIMENTAL_PROVIDER: findEngine() };
  return mustRun("kind", args, { env, timeoutMs: KIND_MS });
}

/** Creates the cluster unless it exists, and sets KUBECONFIG. */
export async function reachKind(): Promise<void> {
  const missing = ["kind", "kubectl", "helm"].filter((name) => spawnSync(name, ["--help"]).error);
  if (missing.length > 0) {
    throw new Error(`Not in PATH: ${missing.join(", ")}. See tests/kubernetes/e2e/README.md`);
  }
  const kubeconfig = join(reportDirectory, "kubeconfig");
  process.env["KUBECONFIG"] = kubeconfig;
  if (existsSync(kubeconfig) && (await areNodesReady(0)) && (await hasAdmissionPlugin())) return;
  mkdirSync(reportDirectory, { recursive: true });
  const cluster = ["--name", NAME, "--kubeconfig", kubeconfig];
  if ((await kind(["get", "clusters"])).split("\n").includes(NAME)) {
    await kind(["export", "kubeconfig", ...cluster]);
  } else {
    console.log(`Creating the kind cluster ${NAME}`);
    const config = join(import.meta.dirname, "kind.yaml");
    await kind(["create", "cluster", ...cluster, "--config", config]);
  }
  const advice = `Run \`kind delete cluster --name ${NAME}\` and retry`;
  if (!(await areNodesReady(300))) throw new Error(`The nodes aren't ready. ${advice}`);
  if (await hasAdmissionPlugin()) return;
  throw new Error(`The cluster lacks the admission plugin ${ADMISSION_PLUGIN}. ${advice}`);
}

async function areNodesReady(withinSeconds: number): Promise<boolean> {
  const wait = ["wait", "--for=condition=Ready", "nodes", "--all", `--timeout=${withinSeconds}s`];
  return (await run("kubectl", wait, { timeoutMs: KIND_MS })).code === 0;
}

/** Uses an archive, because `kind load docker-image` works only with Docker. */
export async function loadIntoKind(image: string): Promise<void> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), "kvcluster-kind-"));
  const archive = join(temporary.path, "image.tar");
  await mustRun(findEngine(), ["save", "-o", archive, image], { timeoutMs: KIND_MS });
  await kind(["load", "image-archive", archive, "--name", NAME]);
}
