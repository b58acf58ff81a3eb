/**
 * Chooses the Kubernetes cluster that the tests run on, and starts it if necessary.
 *
 * The tests delete namespaces and CRDs, so they never use the caller's KUBECONFIG or current
 * context. A cluster that they didn't create has to be named in E2E_KUBECONFIG.
 */
import { resolve } from "node:path";
import { findLab } from "../../../scripts/lab.ts";
import { reachKind } from "./kind.test-kit.ts";
import { mustRun } from "./kube.test-kit.ts";
import { reachLab } from "./lab.test-kit.ts";

export type Provider = "lab" | "kind" | "external";

export function chooseProvider(): Provider {
  const { E2E_KUBECONFIG, E2E_PROVIDER } = process.env;
  if (E2E_KUBECONFIG) return "external";
  if (E2E_PROVIDER === "lab" || E2E_PROVIDER === "kind") return E2E_PROVIDER;
  if (E2E_PROVIDER) throw new Error(`E2E_PROVIDER must be lab or kind, not ${E2E_PROVIDER}`);
  return findLab() === null ? "kind" : "lab";
}

/** Points kubectl and helm at the cluster, for this process and its children. */
export async function reachKubernetes(): Promise<void> {
  // HELM_KUBEAPISERVER, HELM_KUBECONTEXT and the like take precedence over KUBECONFIG.
  for (const name of Object.keys(process.env)) {
    if (name.startsWith("HELM_KUBE")) delete process.env[name];
  }
  switch (chooseProvider()) {
    case "lab":
      return await reachLab();
    case "kind":
      return await reachKind();
    case "external":
      process.env["KUBECONFIG"] = resolve(process.env["E2E_KUBECONFIG"] ?? "");
      await mustRun("kubectl", ["get", "--raw", "/readyz"]);
  }
}
