/** Installs the operator as a platform engineer would, and lets tests kill, scale or upgrade it. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { createNamespace } from "./admission.test-kit.ts";
import type { Images } from "./images.test-kit.ts";
import {
  describePod,
  isReady,
  type Kube,
  type KubeItem,
  mustRun,
  type Pod,
} from "./kube.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const chart = join(root, "charts/kvcluster-operator");
const READY_MS = 120_000;
export const RELEASE = "kvcluster-operator";
const SELECTOR = `app.kubernetes.io/instance=${RELEASE}`;
const DEFINITION =
  "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/kvclusters.kvcluster.io";

/** Splits an image name such as `localhost/kvcluster/node:1` into repository and tag. */
function splitImage(image: string): readonly [string, string] {
  const at = image.lastIndexOf(":");
  return [image.slice(0, at), image.slice(at + 1)];
}

export class Operator {
  readonly #kube: Kube;
  readonly namespace: string;
  readonly images: Images;
  /** Whether the CRD existed before the test, in which case it must not be removed. */
  #hadDefinition = true;

  constructor(kube: Kube, namespace: string, images: Images) {
    this.#kube = kube;
    this.namespace = namespace;
    this.images = images;
  }

  /** Runs `helm install` with the flags in `values`, and waits for both replicas to be ready. */
  async install(values: readonly string[] = []): Promise<void> {
    const definition = (await this.noteDefinition()) ? ["--set", "crds.create=false"] : [];
    await createNamespace(this.namespace);
    await this.#helm("install", [...values, ...definition]);
    await this.isReady();
  }

  /** Records whether the CRD already exists. Call it before an installation. */
  async noteDefinition(): Promise<boolean> {
    this.#hadDefinition = (await this.#kube.find(DEFINITION)) !== null;
    return this.#hadDefinition;
  }

  async upgrade(values: readonly string[] = []): Promise<void> {
    await this.#helm("upgrade", ["--reuse-values", ...values]);
    await this.isReady();
  }

  /** Helm's flags that select the images under test. */
  get imageFlags(): readonly string[] {
    const [repository, tag] = splitImage(this.images.operator);
    const [nodeRepository, nodeTag] = splitImage(this.images.node);
    return [
      `image.repository=${repository}`,
      `image.tag=${tag}`,
      `nodeImage.repository=${nodeRepository}`,
      `nodeImage.tag=${nodeTag}`,
    ].flatMap((value) => ["--set", value]);
  }

  async #helm(verb: "install" | "upgrade", more: readonly string[]): Promise<void> {
    const flags = ["-n", this.namespace, ...this.imageFlags, ...more];
    await mustRun("helm", [verb, RELEASE, chart, ...flags]);
  }

  async uninstall(): Promise<void> {
    await this.removeRelease();
    await this.isReady(0);
  }

  /** Uninstalls the Helm release. Does nothing if there is none, as after a manifest install. */
  async removeRelease(): Promise<void> {
    const flags = ["-n", this.namespace, "--wait", "--ignore-not-found"];
    await mustRun("helm", ["uninstall", RELEASE, ...flags]);
  }

  /** Deletes the installation's cluster-scoped objects, except for the CRD. */
  async forgetRights(): Promise<void> {
    const policies = "validatingadmissionpolicies,validatingadmissionpolicybindings";
    const kinds = `clusterroles,clusterrolebindings,${policies}`;
    const listed = await this.#kube.kubectl(["get", kinds, "-l", SELECTOR, "-o", "name"]);
    // Delete only this release's objects, by name: other namespaces' have the same labels.
    const own = listed.split("\n").filter((name) => name.includes(`/${this.namespace}-${RELEASE}`));
    if (own.length > 0) await this.#kube.kubectl(["delete", ...own]);
  }

  /** Deletes the CRD and with it every KVCluster, unless the CRD existed before the test. */
  async forgetDefinition(): Promise<void> {
    if (this.#hadDefinition) return;
    const found = await this.#kube.find(DEFINITION);
    if (found === null) return;
    const crds = ["-f", join(root, "crds"), "--ignore-not-found"];
    await this.#kube.kubectl(["delete", ...crds, "--timeout=60s"]);
  }

  async pods(): Promise<readonly Pod[]> {
    return await this.#kube.pods(this.namespace, SELECTOR);
  }

  async isReady(replicas = 2): Promise<void> {
    await becomes(
      `${replicas} operator pods are ready`,
      async () => {
        const pods = await this.pods();
        const isUp = pods.length === replicas && pods.every(isReady);
        return isUp || new NotYet(pods.map(describePod).join(", ") || "no pods");
      },
      { withinMs: READY_MS },
    );
  }

  /** Force-deletes both operator pods, without a handover. The Deployment recreates them. */
  async kill(): Promise<void> {
    const names = (await this.pods()).map(({ metadata }) => metadata.name);
    assert.ok(names.length > 0, "there is no operator to kill");
    const force = ["--grace-period=0", "--force", "--wait=false"];
    await this.#kube.kubectl(["-n", this.namespace, "delete", "pod", ...names, ...force]);
  }

  /** Scales the operator's Deployment. With 0 replicas, no operator runs. */
  async scale(replicas: number): Promise<void> {
    const deployment = (await this.#deployments())[0] ?? assert.fail("no Deployment");
    const { name } = deployment.metadata;
    const flags = [`deployment/${name}`, `--replicas=${replicas}`];
    await this.#kube.kubectl(["-n", this.namespace, "scale", ...flags]);
    await this.isReady(replicas);
  }

  #deployments(): Promise<readonly KubeItem[]> {
    const query = `?labelSelector=${encodeURIComponent(SELECTOR)}`;
    return this.#kube.list(`/apis/apps/v1/namespaces/${this.namespace}/deployments${query}`);
  }

  /** Returns the metrics of each operator pod. */
  async metrics(): Promise<readonly string[]> {
    const pods = (await this.pods()).filter(isReady);
    const ask = (pod: Pod): Promise<string> =>
      this.#kube.fromPod(
        { namespace: this.namespace, name: pod.metadata.name, port: METRICS_PORT },
        "/metrics",
      );
    return await Promise.all(pods.map(ask));
  }
}

const METRICS_PORT = 8_080;
