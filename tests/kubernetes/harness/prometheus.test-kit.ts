/** A real Prometheus under prometheus-operator: the lab's addon, or the published images. */
import { join } from "node:path";
import type { Kube } from "./kube.test-kit.ts";
import { addPrometheusToLab } from "./lab.test-kit.ts";
import { chooseProvider } from "./provider.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

export class Prometheus {
  readonly #kube: Kube;
  readonly #pod: { readonly namespace: string; readonly name: string; readonly port: number };

  private constructor(kube: Kube, namespace: string, name: string) {
    this.#kube = kube;
    this.#pod = { namespace, name, port: 9_090 };
  }

  /** Installs Prometheus and waits until it's ready. */
  static async install(kube: Kube): Promise<Prometheus> {
    if (chooseProvider() === "lab") {
      await addPrometheusToLab();
      return new Prometheus(kube, "monitoring", "prometheus-lab-0");
    }
    await kube.kubectl(["apply", "-f", join(import.meta.dirname, "prometheus.yaml")]);
    const prometheus = new Prometheus(kube, "e2e-prometheus", "prometheus-e2e-0");
    await becomes(
      "Prometheus is ready",
      async () => {
        const text = await kube.fromPod(prometheus.#pod, "/-/ready");
        return text.includes("Ready") || new NotYet(text);
      },
      { withinMs: 300_000 },
    );
    return prometheus;
  }

  /** Queries the Prometheus HTTP API, and returns the response's `data`. */
  async get<T>(path: string): Promise<T> {
    return JSON.parse(await this.#kube.fromPod(this.#pod, `/api/v1${path}`)).data;
  }

  /** Removes Prometheus, but keeps its CRDs, which every test has. */
  async remove(): Promise<void> {
    await this.#kube.kubectl(["delete", "namespace", this.#pod.namespace, "--wait=false"]);
  }
}
