/** `/livez`, `/readyz`, `/startupz`, `/metrics` on one port. Unauthenticated, with no secrets. */
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

export interface HealthCheckResult {
  readonly name: string;
  /** Why the health check failed, or null if it passed. */
  readonly error: string | null;
}

export interface HealthSources {
  /** Checks that fail only if a restart is needed. */
  readonly live: () => readonly HealthCheckResult[];
  /** Checks that this process's caches are current. A standby replica passes them too. */
  readonly ready: () => readonly HealthCheckResult[];
  readonly started: () => readonly HealthCheckResult[];
  readonly metrics: () => Promise<string>;
  readonly metricsType: string;
}

/** A scraper whose request takes longer than this is assumed to be dead. */
const REQUEST_TIMEOUT_MS = 10_000;
const CONNECTIONS_MAX = 64;

export class HealthServer {
  readonly #server: Server;
  readonly #sources: HealthSources;

  constructor(sources: HealthSources) {
    this.#sources = sources;
    this.#server = createServer(
      { requestTimeout: REQUEST_TIMEOUT_MS, headersTimeout: REQUEST_TIMEOUT_MS },
      (request, response) => {
        this.#respond(request.method ?? "", request.url ?? "", response).catch((error: unknown) => {
          // Collecting a metric failed. The scrape fails, which marks the target as down.
          response.destroy(error instanceof Error ? error : new Error(String(error)));
        });
      },
    );
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /**
   * Starts listening.
   * @returns the actual port, never 0
   * @throws if the port is in use
   */
  async listen(port: number): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(port, resolve);
    });
    const address: AddressInfo | string | null = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : port;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#server.closeAllConnections();
    await closed;
  }

  async #respond(method: string, url: string, response: ServerResponse): Promise<void> {
    const page = await this.#page(method, url.split("?")[0] ?? "");
    response.writeHead(page.status, { "content-type": page.type, "cache-control": "no-store" });
    response.end(page.body);
  }

  async #page(method: string, path: string): Promise<Page> {
    if (method !== "GET" && method !== "HEAD") return plain(405, "only GET");
    const { live, ready, started, metrics, metricsType } = this.#sources;
    switch (path) {
      case "/livez":
        return toPage(live());
      case "/readyz":
        return toPage(ready());
      case "/startupz":
        return toPage(started());
      case "/metrics":
        return { status: 200, body: await metrics(), type: metricsType };
      default:
        return plain(404, "not found; try /livez, /readyz, /startupz or /metrics");
    }
  }
}

interface Page {
  readonly status: number;
  readonly body: string;
  readonly type: string;
}

function plain(status: number, text: string): Page {
  return {
    status,
    body: `${text}\n`,
    type: "text/plain",
  };
}

function toPage(checks: readonly HealthCheckResult[]): Page {
  const isFine = checks.every(({ error }) => error === null);
  const lines = checks.map(({ name, error }) =>
    error === null ? `ok ${name}` : `failed ${name}: ${error}`,
  );
  return plain(isFine ? 200 : 503, lines.join("\n"));
}
