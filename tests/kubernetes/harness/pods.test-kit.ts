/** Pods of applications: a projected service-account token, and the restricted pod standard. */
import { describePod, type Kube, type Ran, run } from "./kube.test-kit.ts";
import { becomes, NotYet } from "./waiting.test-kit.ts";

const TOKEN_DIRECTORY = "/var/run/secrets/kvcluster";
export const tokenPath: string = `${TOKEN_DIRECTORY}/token`;

const caCerts = `${TOKEN_DIRECTORY}/ca.crt`;
const trust = { NODE_EXTRA_CA_CERTS: caCerts, CURL_CA_BUNDLE: caCerts };

export interface ClientContainer {
  readonly image: string;
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly mounts?: readonly object[];
}

export function clientContainer({
  image,
  command,
  env = {},
  mounts = [],
}: ClientContainer): object {
  return {
    name: "client",
    image,
    imagePullPolicy: "IfNotPresent",
    command,
    env: Object.entries({ ...trust, ...env }).map(([name, value]) => ({ name, value })),
    // Without a CPU request, a busy machine can leave the client waiting for seconds.
    resources: { requests: { cpu: "200m" } },
    securityContext: {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
      runAsNonRoot: true,
      runAsUser: 10_002,
      seccompProfile: { type: "RuntimeDefault" },
    },
    volumeMounts: [{ name: "token", mountPath: TOKEN_DIRECTORY, readOnly: true }, ...mounts],
  };
}

/**
 * Returns a volume with the pod's token, whose audience names the KVCluster, and that KVCluster's
 * CAs if it uses TLS.
 */
export function tokenVolume(audience: string): object {
  return {
    name: "token",
    projected: {
      sources: [
        { serviceAccountToken: { audience, expirationSeconds: 600, path: "token" } },
        { configMap: { name: `${audience.split("/").at(-1)}-ca`, optional: true } },
      ],
    },
  };
}

export interface ShellOptions {
  readonly namespace: string;
  readonly name: string;
  readonly serviceAccount: string;
  readonly audience: string;
  readonly image: string;
  /** Base URL of the store, for `curl`. */
  readonly url: string;
  /** The Kubernetes node to run on. By default, the scheduler chooses. */
  readonly nodeName?: string;
}

export interface Curled {
  readonly status: number;
  readonly body: string;
}

/** An idle pod in which tests run shell commands. */
export class Shell {
  readonly #options: ShellOptions;

  private constructor(options: ShellOptions) {
    this.#options = options;
  }

  static async start(kube: Kube, options: ShellOptions): Promise<Shell> {
    const { namespace, name, serviceAccount, audience, image, nodeName } = options;
    await kube.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, labels: { app: name } },
      spec: {
        ...(nodeName === undefined ? {} : { nodeName }),
        serviceAccountName: serviceAccount,
        automountServiceAccountToken: false,
        terminationGracePeriodSeconds: 1,
        containers: [clientContainer({ image, command: ["sleep", "infinity"] })],
        volumes: [tokenVolume(audience)],
      },
    });
    await becomes(
      `pod ${name} runs`,
      async () => {
        const [pod] = await kube.pods(namespace, `app=${name}`);
        if (pod?.status.phase === "Running") return true;
        return new NotYet(pod === undefined ? "no pod" : describePod(pod));
      },
      { withinMs: 90_000 },
    );
    return new Shell(options);
  }

  async type(line: string): Promise<Ran> {
    const { namespace, name } = this.#options;
    return await run("kubectl", ["-n", namespace, "exec", name, "--", "sh", "-c", line]);
  }

  /** Runs curl in the pod with its token. The status is 0 if there was no response. */
  async curl(options: string, path: string): Promise<Curled> {
    const header = `-H "Authorization: Bearer $(cat ${tokenPath})"`;
    const url = `${this.#options.url}${path}`;
    // A pod without the store's CAs skips verification, so that its request reaches the store.
    const unverified = `$(test -e ${caCerts} || echo --insecure)`;
    const flags = `-sS --max-time 15 -w '\\n%{http_code}' ${unverified}`;
    const line = `curl ${flags} ${header} ${options} '${url}'`;
    const { stdout, stderr } = await this.type(line);
    const at = stdout.lastIndexOf("\n");
    const status = Number(stdout.slice(at + 1));
    return { status, body: status === 0 ? stderr : stdout.slice(0, Math.max(at, 0)) };
  }

  /** Repeats a curl read until it gets a response, because a Service lags behind pod readiness. */
  async curlUntilResponse(path: string): Promise<Curled> {
    return await becomes(
      `${path} is served`,
      async () => {
        const response = await this.curl("", path);
        return response.status === 0 ? new NotYet(response.body) : response;
      },
      { withinMs: 30_000 },
    );
  }
}
