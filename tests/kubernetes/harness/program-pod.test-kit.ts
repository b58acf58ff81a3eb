/** A program of these tests that runs beside the store, as a pod, and responds to requests. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describePod, isReady } from "./kube.test-kit.ts";
import { clientContainer, tokenVolume } from "./pods.test-kit.ts";
import type { Store } from "./store.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

const PORT = 7_000;
/** The programs' directory. It must be under /app to resolve @kvcluster/client in the image. */
const DIRECTORY = "/app/load";
const root = join(import.meta.dirname, "../../..");

export interface ProgramOptions {
  readonly name: string;
  /** The image to run. It's the store's node image, which has Node.js and the client library. */
  readonly image: string;
  /** The file to run, which is one of `files`. It listens on PROGRAM_PORT. */
  readonly program: string;
  /** Source files, relative to the repository's root. They keep their relative paths in the pod. */
  readonly files: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Kubernetes nodes that are about to fail, so the pod must avoid them. */
  readonly awayFrom: readonly string[];
}

export class ProgramPod {
  readonly #store: Store;
  readonly #name: string;

  private constructor(store: Store, name: string) {
    this.#store = store;
    this.#name = name;
  }

  /** Starts the pod and waits until it's ready. The program may not be listening yet. */
  static async start(store: Store, options: ProgramOptions): Promise<ProgramPod> {
    const { kube, namespace } = store;
    const { name } = options;
    await kube.apply(configMap(namespace, options), manifest(store, options));
    await becomes(
      `${name} runs`,
      async () => {
        const found = (await kube.pods(namespace, `app=${name}`))[0];
        if (found !== undefined && isReady(found)) return true;
        return new NotYet(found === undefined ? "no pod" : describePod(found));
      },
      { withinMs: 90_000 },
    );
    return new ProgramPod(store, name);
  }

  async ask(path: string, signal?: AbortSignal): Promise<string> {
    const { kube, namespace } = this.#store;
    return await kube.fromPod({ namespace, name: this.#name, port: PORT }, path, signal);
  }

  async remove(): Promise<void> {
    const { kube, namespace } = this.#store;
    const objects = [`pod/${this.#name}`, `configmap/${this.#name}`];
    await kube.kubectl(["-n", namespace, "delete", ...objects, "--grace-period=1"]);
  }
}

/** Turns a path into a ConfigMap key, which can't have slashes. The volume restores the path. */
function keyOf(path: string): string {
  return path.replaceAll("/", "__");
}

function configMap(namespace: string, { name, files }: ProgramOptions): object {
  return {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name, namespace },
    data: Object.fromEntries(
      files.map((path) => [keyOf(path), readFileSync(join(root, path), "utf8")]),
    ),
  };
}

function manifest(store: Store, options: ProgramOptions): object {
  const { name, image, program, files, env, awayFrom } = options;
  const items = files.map((path) => ({ key: keyOf(path), path }));
  const elsewhere = { key: "kubernetes.io/hostname", operator: "NotIn", values: awayFrom };
  const terms = { nodeSelectorTerms: [{ matchExpressions: [elsewhere] }] };
  const required = { requiredDuringSchedulingIgnoredDuringExecution: terms };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: store.namespace, labels: { app: name } },
    spec: {
      serviceAccountName: "load",
      automountServiceAccountToken: false,
      restartPolicy: "Never",
      terminationGracePeriodSeconds: 1,
      ...(awayFrom.length === 0 ? {} : { affinity: { nodeAffinity: required } }),
      containers: [
        clientContainer({
          image,
          command: ["node", "--conditions=kvcluster-dist", `${DIRECTORY}/${program}`],
          env: { PROGRAM_PORT: String(PORT), ...env },
          mounts: [{ name: "program", mountPath: DIRECTORY }],
        }),
      ],
      volumes: [tokenVolume(store.audience), { name: "program", configMap: { name, items } }],
    },
  };
}
