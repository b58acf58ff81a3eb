/**
 * Chooses the Kubernetes cluster that the tests run on, and starts it if necessary.
 *
 * The tests delete namespaces and CRDs, so they never use the caller's KUBECONFIG or current
 * context. A cluster that they didn't create has to be named in E2E_KUBECONFIG.
 */
import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import { ADMISSION_PLUGIN, hasAdmissionPlugin } from "./admission.test-kit.ts";
import { reachKind } from "./kind.test-kit.ts";
import { mustRun } from "./kube.test-kit.ts";
import { fetchPrometheusDefinitions, reachLab } from "./lab.test-kit.ts";

const RELEASES = "https://github.com/prometheus-operator/prometheus-operator/releases";
const PUBLISHED_DEFINITIONS = `${RELEASES}/download/v0.85.0/stripped-down-crds.yaml`;
/** The CRDs of prometheus-operator that the operator and its chart create objects of. */
export const MONITORING_DEFINITIONS: readonly string[] = [
  "crd/servicemonitors.monitoring.coreos.com",
  "crd/prometheusrules.monitoring.coreos.com",
];

export type Provider = "lab" | "kind" | "external";

export function chooseProvider(): Provider {
  const { E2E_KUBECONFIG, E2E_PROVIDER } = process.env;
  if (E2E_KUBECONFIG) return "external";
  if (E2E_PROVIDER === "lab" || E2E_PROVIDER === "kind") return E2E_PROVIDER;
  if (E2E_PROVIDER) throw new Error(`E2E_PROVIDER must be lab or kind, not ${E2E_PROVIDER}`);
  const canRunLab = process.platform === "linux" && process.getuid?.() === 0;
  return canRunLab && spawnSync("kind", ["version"]).error ? "lab" : "kind";
}

/** Points kubectl and helm at the cluster, for this process and its children. */
export async function reachKubernetes(): Promise<void> {
  // HELM_KUBEAPISERVER, HELM_KUBECONTEXT and the like take precedence over KUBECONFIG.
  for (const name of Object.keys(process.env)) {
    if (name.startsWith("HELM_KUBE")) delete process.env[name];
  }
  await reachProvider();
  await provideMonitoringDefinitions();
}

async function reachProvider(): Promise<void> {
  switch (chooseProvider()) {
    case "lab":
      return await reachLab();
    case "kind":
      return await reachKind();
    case "external":
      process.env["KUBECONFIG"] = resolve(process.env["E2E_KUBECONFIG"] ?? "");
      if (await hasAdmissionPlugin()) return;
      throw new Error(`Start the API server with --enable-admission-plugins=${ADMISSION_PLUGIN}`);
  }
}

/** Installs prometheus-operator's CRDs, unless they exist. */
export async function provideMonitoringDefinitions(): Promise<void> {
  const get = ["get", ...MONITORING_DEFINITIONS, "--ignore-not-found", "-o", "name"];
  const found = (await mustRun("kubectl", get)).trim().split("\n");
  if (found.length === MONITORING_DEFINITIONS.length) return;
  const isLab = chooseProvider() === "lab";
  const source = isLab ? await fetchPrometheusDefinitions() : PUBLISHED_DEFINITIONS;
  await mustRun("kubectl", ["apply", "--server-side", "-f", source]);
  await mustRun("kubectl", ["wait", "--for=condition=Established", "--timeout=60s", "-f", source]);
}
