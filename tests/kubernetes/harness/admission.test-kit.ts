/** The admission checks that hardened clusters have, and that every test runs under. */
import { mustRun } from "./kube.test-kit.ts";

/** Requires extra rights to set an object's owners. OpenShift enables it. kind.yaml repeats it. */
export const ADMISSION_PLUGIN = "OwnerReferencesPermissionEnforcement";

/** Reports whether the API server runs the plugin. Its metrics name each plugin that has run. */
export async function hasAdmissionPlugin(): Promise<boolean> {
  const metrics = await mustRun("kubectl", ["get", "--raw", "/metrics"]);
  return metrics.includes(`name="${ADMISSION_PLUGIN}"`);
}

/** Returns a Namespace that enforces the `restricted` Pod Security level. */
export function restrictedNamespace(name: string): object {
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  return { apiVersion: "v1", kind: "Namespace", metadata: { name, labels } };
}

/** Creates a namespace that enforces the `restricted` level, or makes an existing one do so. */
export async function createNamespace(name: string): Promise<void> {
  const input = JSON.stringify(restrictedNamespace(name));
  await mustRun("kubectl", ["apply", "-f", "-"], { input });
}
