/**
 * The API server's address and the operator's credentials, in-cluster or from KUBECONFIG. The
 * client library creates a connection pool, and so a TLS handshake, for each request. This module
 * keeps a pool for a minute, so that rotated tokens and certificates are still picked up.
 */
import { HttpMethod, KubeConfig, RequestContext } from "@kubernetes/client-node";
import type { KubeClock } from "../clock.ts";
import { KubeError } from "./kube-error.ts";

/** Undici's dispatcher type, derived this way because only the client library depends on undici. */
export type Dispatcher = NonNullable<ReturnType<RequestContext["getDispatcher"]>>;

interface Access {
  readonly headers: Readonly<Record<string, string>>;
  readonly dispatcher: Dispatcher | undefined;
}

/** As in client-go, a token file is reread after a minute. */
const ACCESS_AGE_MAX_MS = 60_000;

/**
 * Loads the configuration from `KUBECONFIG` if that is set, or else from the operator's pod. A
 * `~/.kube/config` is never picked up by accident.
 * @throws KubeError invalid: neither exists, or the file can't be read
 */
export function loadKubeConfig(env: Readonly<Record<string, string | undefined>>): KubeConfig {
  const config = new KubeConfig();
  const file = env["KUBECONFIG"] ?? "";
  try {
    if (file !== "") config.loadFromFile(file);
    else if ((env["KUBERNETES_SERVICE_HOST"] ?? "") !== "") config.loadFromCluster();
  } catch (cause) {
    throw new KubeError("invalid", `cannot read KUBECONFIG ${file}`, { cause });
  }
  if (config.getCurrentCluster() === null) {
    const what = file === "" ? "found neither KUBECONFIG nor a service account" : `in ${file}`;
    throw new KubeError("invalid", `no Kubernetes cluster is configured: ${what}`);
  }
  return config;
}

export class Credentials {
  /** The API server's URL, `https://HOST:PORT`, without a trailing slash. */
  readonly server: string;
  readonly #config: KubeConfig;
  readonly #clock: KubeClock;
  #access: Promise<Access> | null = null;
  #takenAt = 0;

  constructor(config: KubeConfig, clock: KubeClock) {
    this.#config = config;
    this.#clock = clock;
    this.server = (config.getCurrentCluster()?.server ?? "").replace(/\/+$/, "");
  }

  /** Puts the credentials and the connection pool into a request. */
  async applyTo(context: RequestContext): Promise<void> {
    const { headers, dispatcher } = await this.#current();
    for (const [name, value] of Object.entries(headers)) context.setHeaderParam(name, value);
    if (dispatcher !== undefined) context.setDispatcher(dispatcher);
  }

  /**
   * Makes the next request reload the credentials and open new connections. Called after a 401, and
   * after a timeout, so that a dead connection isn't used again.
   */
  forget(): void {
    this.#access = null;
  }

  #current(): Promise<Access> {
    const now = this.#clock.monotonic();
    const isOld = now - this.#takenAt > ACCESS_AGE_MAX_MS;
    if (this.#access !== null && !isOld) return this.#access;
    const access = this.#take();
    this.#access = access;
    this.#takenAt = now;
    access.catch(() => {
      if (this.#access === access) this.#access = null;
    });
    return access;
  }

  async #take(): Promise<Access> {
    try {
      const probe = new RequestContext(`${this.server}/`, HttpMethod.GET);
      await this.#config.applySecurityAuthentication(probe);
      return { headers: probe.getHeaders(), dispatcher: http1(probe.getDispatcher()) };
    } catch (cause) {
      const what = `cannot authenticate to ${this.server}: certificate or token is unreadable`;
      throw new KubeError("unauthorized", what, { cause });
    }
  }
}

/**
 * Forces HTTP/1.1, so that each request has its own TCP connection. With HTTP/2, all watches would
 * share one, and if it broke silently, they and every new request would hang.
 */
function http1(dispatcher: Dispatcher | undefined): Dispatcher | undefined {
  return dispatcher?.compose((dispatch) => (options, handler) => {
    const http1Only = { ...options, allowH2: false };
    return dispatch(http1Only, handler);
  });
}
