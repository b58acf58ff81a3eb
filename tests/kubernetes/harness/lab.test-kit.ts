/** Runs the tests on "the lab", a local Kubernetes cluster whose machines can be made to fail. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { LAB_COMMAND } from "../../../scripts/lab.ts";
import { ADMISSION_PLUGIN, hasAdmissionPlugin } from "./admission.test-kit.ts";
import { mustRun, run } from "./kube.test-kit.ts";

/** A cold `lab install` builds Kubernetes from source on two cores. */
const INSTALL_MS = 120 * 60_000;
const UP_MS = 10 * 60_000;
const FAULT_MS = 3 * 60_000;
const KUBELET_POLL_MS = 500;
const NODES = 3;
const PROMETHEUS_OPERATOR = "github.com/prometheus-operator/prometheus-operator";
/** How long to wait for Ready Kubernetes nodes, since one may have just been powered on. */
const NODES_READY_S = 60;

/** Returns the local test cluster's directory. Not cached, because LAB_HOME may change. */
export function labHome(): string {
  return process.env["LAB_HOME"] ?? "/var/lib/kvlab";
}

function kubeconfig(): string {
  return join(labHome(), "run/admin.kubeconfig");
}

/** Installs and starts the lab unless it runs as the tests need it. Sets KUBECONFIG and PATH. */
export async function reachLab(): Promise<void> {
  process.env["KUBECONFIG"] = kubeconfig();
  process.env["PATH"] = `${join(labHome(), "bin")}:${process.env["PATH"]}`;
  if ((await isLabWhole()) && (await hasAdmissionPlugin())) return;
  if (!existsSync(join(labHome(), "bin/kubectl")))
    console.log("Installing the lab. Without LAB_CACHE, that takes about half an hour");
  // Does nothing if the lab is installed, and waits if another process is installing it.
  await mustRun(LAB_COMMAND, ["install"], { timeoutMs: INSTALL_MS });
  await bringUpLab();
}

/** Reports whether all lab processes run. A reboot or an aborted run may leave only the files. */
async function isLabWhole(): Promise<boolean> {
  if (!existsSync(join(labHome(), "run/nodes"))) return false;
  if ((await run("kubectl", ["get", "--raw", "/readyz"])).code !== 0) return false;
  const nodes = Array.from({ length: NODES }, (_, index) => `node/node-${index}`);
  const wait = ["wait", "--for=condition=Ready", `--timeout=${NODES_READY_S}s`];
  return (await run("kubectl", [...wait, ...nodes])).code === 0;
}

export async function bringUpLab(): Promise<void> {
  await mustRun(LAB_COMMAND, ["down"], { timeoutMs: FAULT_MS });
  // Unsets KUBECONFIG, or the CSI provisioner would connect to the cluster that it names.
  const variables = ["-u", "KUBECONFIG", `LAB_ADMISSION=${ADMISSION_PLUGIN}`];
  const up = [...variables, LAB_COMMAND, "up", "--nodes", `${NODES}`];
  let isStarting = true;
  const started = mustRun("env", up, { timeoutMs: UP_MS }).finally(() => {
    isStarting = false;
  });
  await Promise.all([started, restartFailedKubelets(() => isStarting)]);
}

/**
 * Restarts each machine whose kubelet has exited, once, as its init system would. The machines
 * share a file system, so kubelets that start together can race for the device plugins' socket.
 */
async function restartFailedKubelets(isStarting: () => boolean): Promise<void> {
  const candidates = new Set(Array.from({ length: NODES }, (_, index) => `${index}`));
  while (isStarting()) {
    await setTimeout(KUBELET_POLL_MS);
    for (const index of [...candidates].filter(hasKubeletExited)) {
      candidates.delete(index);
      console.log(`Restarting node-${index}, whose kubelet exited`);
      await mustRun(LAB_COMMAND, ["kill-node", index], { timeoutMs: FAULT_MS });
      await mustRun(LAB_COMMAND, ["start-node", index], { timeoutMs: FAULT_MS });
    }
  }
}

function hasKubeletExited(index: string): boolean {
  const pids = join(labHome(), `run/pid/node-${index}`);
  // kube-proxy is the last process that a machine starts.
  if (!existsSync(join(pids, "kube-proxy"))) return false;
  const pid = readFileSync(join(pids, "kubelet"), "utf8").trim();
  // A zombie has no executable.
  return !existsSync(`/proc/${pid}/exe`);
}

/**
 * Fetches the Go module of the lab's prometheus-operator.
 * @returns the directory of its CRDs
 */
export async function fetchPrometheusDefinitions(): Promise<string> {
  const cwd = join(dirname(LAB_COMMAND), "tools/prometheus-operator");
  const download = ["mod", "download", "-json", PROMETHEUS_OPERATOR];
  const env = { ...process.env, PATH: `${process.env["PATH"]}:/usr/local/go/bin` };
  const { Dir } = JSON.parse(await mustRun("go", download, { cwd, env, timeoutMs: UP_MS }));
  return join(Dir, "example/prometheus-operator-crd");
}

export async function addPrometheusToLab(): Promise<void> {
  await labMust(["addon", "prometheus"], UP_MS);
}

export type Fault = "kill" | "cut";

const done: Record<Fault, readonly [string, string]> = {
  kill: ["kill-node", "start-node"],
  cut: ["cut-node", "heal-node"],
};

/** The machines of the local test cluster that currently have an injected fault. */
const faulted = new Map<string, Fault>();

function indexOf(node: string): string {
  const [, index] = /^node-(\d+)$/.exec(node) ?? [];
  if (index === undefined) throw new Error(`not a node of the lab: ${node}`);
  return index;
}

export async function inflict(fault: Fault, node: string): Promise<void> {
  faulted.set(node, fault);
  await labMust([done[fault][0], indexOf(node)], FAULT_MS);
}

/** Ends the fault that was injected into a node, if there is one. */
export async function undo(node: string): Promise<void> {
  const fault = faulted.get(node);
  if (fault === undefined) return;
  await labMust([done[fault][1], indexOf(node)], FAULT_MS);
  faulted.delete(node);
}

export async function undoAll(): Promise<void> {
  for (const node of [...faulted.keys()]) await undo(node);
}

async function labMust(args: readonly string[], timeoutMs: number): Promise<void> {
  assert.equal(process.env["KUBECONFIG"], kubeconfig(), `\`lab ${args[0]}\` needs the lab`);
  await mustRun(LAB_COMMAND, args, { timeoutMs });
}
