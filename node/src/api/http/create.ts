/** Puts the HTTP server of a node together from its routes and ports. */
import type { Config } from "../../config/index.ts";
import type { ApiLog, Service } from "../../service/index.ts";
import type { CertificateSource } from "../../tls/index.ts";
import { ApiServer } from "./http-server.ts";
import type { RequestMetrics } from "./ports.ts";
import type { Route } from "./route.ts";
import { accessRoutes } from "./routes/access.ts";
import { clusterRoutes } from "./routes/cluster.ts";
import { commandRoutes } from "./routes/commands.ts";
import { consoleRoutes } from "./routes/console.ts";
import { healthRoutes } from "./routes/health.ts";
import { historyRoutes } from "./routes/history.ts";
import { kvRoutes } from "./routes/kv.ts";
import { leaseRoutes } from "./routes/leases.ts";
import { operationRoutes } from "./routes/maintenance.ts";
import { rangeRoutes } from "./routes/ranges.ts";
import { transactionRoutes } from "./routes/transactions.ts";
import { watchRoutes } from "./routes/watch.ts";

/** What a node gives to its HTTP face. */
export interface HttpServerOptions {
  readonly service: Service;
  readonly config: Config;
  readonly metrics: RequestMetrics;
  readonly logger: ApiLog;
  /** null or left out: plain HTTP. */
  readonly certificate?: CertificateSource | null;
}

/** Every route of the HTTP listener. */
export const apiRoutes: readonly Route[] = [
  ...kvRoutes,
  ...rangeRoutes,
  ...commandRoutes,
  ...transactionRoutes,
  ...leaseRoutes,
  ...watchRoutes,
  ...clusterRoutes,
  ...historyRoutes,
  ...accessRoutes,
  ...operationRoutes,
  ...healthRoutes,
  ...consoleRoutes,
];

/** The API, for `listen.http`. */
export function createHttpServer({ config, certificate, ...ports }: HttpServerOptions): ApiServer {
  return new ApiServer({
    ...ports,
    routes: apiRoutes,
    certificate: certificate ?? null,
    tlsMode: config.tls.mode,
    limits: config.limits,
    timeouts: config.timeouts,
  });
}
