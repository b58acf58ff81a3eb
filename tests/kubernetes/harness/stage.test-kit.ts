/**
 * The environment of one end-to-end test file: Kubernetes, the images, the operator and a
 * namespace. Cleanup always ends all faults, deletes the namespaces and removes the release.
 */
import { isIPv6 } from "node:net";
import { after, afterEach, before, type TestContext } from "node:test";
import { restrictedNamespace } from "./admission.test-kit.ts";
import { type Images, provideImages } from "./images.test-kit.ts";
import { Kube, type KubeItem } from "./kube.test-kit.ts";
import { undoAll } from "./lab.test-kit.ts";
import { Operator } from "./operator.test-kit.ts";
import { Shell, type ShellOptions } from "./pods.test-kit.ts";
import { reachKubernetes } from "./provider.test-kit.ts";
import { keepLogs, type Measure, measure, type Writer } from "./report.test-kit.ts";
import { API, METRICS_PORT, Store } from "./store.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

/** Time limit for setup. A file that runs alone must start Kubernetes and build the images. */
const OPEN_MS = 20 * 60_000;
const CLOSE_MS = 5 * 60_000;

export class Stage {
  readonly area: string;
  readonly kube: Kube;
  readonly images: Images;
  readonly operator: Operator;
  /** The namespace for this test file's KVClusters. It enforces restricted pod security. */
  readonly namespace: string;
  readonly #namespaces: string[] = [];

  private constructor(kube: Kube, operator: Operator, area: string) {
    this.area = area;
    this.kube = kube;
    this.images = operator.images;
    this.namespace = `e2e-${area}`;
    this.operator = operator;
  }

  static async open(area: string, operatorNamespace = `e2e-${area}-operator`): Promise<Stage> {
    await reachKubernetes();
    const kube = await Kube.connect();
    try {
      const operator = new Operator(kube, operatorNamespace, await provideImages(kube));
      const stage = new Stage(kube, operator, area);
      await stage.#clearOperator(removeNamespace);
      await stage.makeNamespace(stage.namespace);
      return stage;
    } catch (error) {
      // A running kubectl proxy would keep the test process from exiting.
      kube.close();
      throw error;
    }
  }

  async makeNamespace(name: string): Promise<void> {
    await removeNamespace(this.kube, name);
    this.#namespaces.push(name);
    await this.kube.apply(restrictedNamespace(name), await metricsPolicy(this.kube, name));
  }

  /** Starts to delete a namespace, and returns once nothing runs in it. */
  emptyNamespace(name: string): Promise<void> {
    return emptyNamespace(this.kube, name);
  }

  store(name: string): Store {
    return new Store(this.kube, this.namespace, name);
  }

  /** A pod of an application, with a token for the store. */
  async startShell(store: Store, name: string, more: Partial<ShellOptions> = {}): Promise<Shell> {
    const { namespace, audience, url } = store;
    const image = this.images.client;
    const options = { namespace, name, serviceAccount: "load", audience, image, url, ...more };
    return await Shell.start(this.kube, options);
  }

  measure(writer: Writer, stats: Measure["stats"]): void {
    measure(writer, this.area, stats);
  }

  async keepLogs(): Promise<string> {
    return await keepLogs(this.kube, this.area, [...this.#namespaces, this.operator.namespace]);
  }

  async close(): Promise<void> {
    try {
      await undoAll();
      // Empty the namespaces first, because deleting a KVCluster needs a running operator.
      await Promise.all(this.#namespaces.map((name) => emptyNamespace(this.kube, name)));
      await this.#clearOperator(emptyNamespace);
      await this.operator.forgetDefinition();
    } finally {
      // A running kubectl proxy would keep the test process from exiting.
      this.kube.close();
    }
  }

  /** Removes the operator, including one that an aborted run has left behind. */
  async #clearOperator(remove: typeof removeNamespace): Promise<void> {
    const { namespace } = this.operator;
    if ((await this.kube.find(`/api/v1/namespaces/${namespace}`)) === null) return;
    await this.operator.removeRelease();
    await remove(this.kube, namespace);
    await this.operator.forgetRights();
  }
}

/**
 * The tests read metrics through the API server's proxy. It isn't a pod, so the operator's
 * NetworkPolicy blocks it where policies are enforced, as in kind.
 */
async function metricsPolicy(kube: Kube, namespace: string): Promise<object> {
  const { endpoints } = await kube.get<{ endpoints: readonly { addresses: readonly string[] }[] }>(
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes",
  );
  const from = endpoints
    .flatMap(({ addresses }) => addresses)
    .map((address) => ({ ipBlock: { cidr: `${address}/${isIPv6(address) ? 128 : 32}` } }));
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "metrics-for-api-server", namespace },
    spec: {
      podSelector: { matchLabels: { "app.kubernetes.io/name": "kvcluster" } },
      ingress: [{ from, ports: [{ port: METRICS_PORT }] }],
    },
  };
}

async function removeNamespace(kube: Kube, name: string): Promise<void> {
  if ((await kube.find(`/api/v1/namespaces/${name}`)) === null) return;
  await kube.kubectl(["delete", "namespace", name, "--timeout=180s", "--ignore-not-found"], {
    timeoutMs: 200_000,
  });
}

/**
 * Deletes a namespace, and waits only until its pods and KVClusters are gone. Waiting for the
 * namespace itself would take at least half of the pods' grace period.
 */
async function emptyNamespace(kube: Kube, name: string): Promise<void> {
  await kube.kubectl(["delete", "namespace", name, "--wait=false", "--ignore-not-found"]);
  const lists = [`/api/v1/namespaces/${name}/pods`, `${API}/namespaces/${name}/kvclusters`];
  // A 404 is fine, because the CRD may be gone. Other failures show up as leftover objects.
  const remove = (path: string): Promise<unknown> =>
    kube.send(`${path}?gracePeriodSeconds=1`, { method: "DELETE" });
  await Promise.all(lists.map(remove));
  const probe = async (): Promise<true | NotYet> => {
    const found = await Promise.all(lists.map((path) => kube.find<{ items: KubeItem[] }>(path)));
    const left = found.flatMap((list) => list?.items ?? []).map(({ metadata }) => metadata.name);
    return left.length === 0 || new NotYet(left.join(", "));
  };
  await becomes(`nothing runs in ${name}`, probe, { withinMs: 180_000 });
}

export interface StageOptions {
  /** Whether the setup installs the operator. If false, the test file does that itself. */
  readonly withOperator?: boolean;
  /** The operator's namespace. By default, each test file has its own. */
  readonly operatorNamespace?: string;
  /** Additional setup that runs once, before the file's tests. */
  readonly prepare?: (stage: Stage) => Promise<void>;
}

/**
 * Sets up the environment for a file's tests, cleans up afterwards, and keeps logs of failures.
 * @returns a getter for the environment
 */
export function setStage(area: string, options: StageOptions = {}): () => Stage {
  let opened: Stage | null = null;
  let stage: Stage | null = null;
  // Do all setup in one `before` hook, because node:test would run several concurrently.
  before(
    async () => {
      opened = await Stage.open(area, options.operatorNamespace);
      await prepareOrReport(opened, options);
      stage = opened;
    },
    { timeout: OPEN_MS },
  );
  afterEach(async (context) => {
    if (stage === null || !hasFailed(context)) return;
    console.log(`logs of the failure: ${await stage.keepLogs()}`);
    await undoAll();
  });
  after(() => opened?.close(), { timeout: CLOSE_MS });
  return () => {
    if (stage === null) throw new Error(`the stage of ${area} could not be set`);
    return stage;
  };
}

async function prepareOrReport(stage: Stage, options: StageOptions): Promise<void> {
  const { withOperator = true, prepare = (): Promise<void> => Promise.resolve() } = options;
  // Limits the operator to this namespace, so that it ignores other users' KVClusters.
  const only = ["--set", `watchNamespaces={${stage.namespace}}`];
  try {
    if (withOperator) await stage.operator.install(only);
    await prepare(stage);
  } catch (error) {
    console.log(`logs of the failure: ${await stage.keepLogs()}`);
    throw error;
  }
}

function hasFailed(context: unknown): boolean {
  return (context as TestContext & { readonly passed?: boolean }).passed === false;
}
