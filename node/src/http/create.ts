/** Puts the HTTP server of a node together from its routes and ports. */
import type { Config } from "../config/index.ts";
import type { ApiLog, Service } from "../service/index.ts";
import type { CertificateSource } from "../tls/index.ts";
import { accessRoutes } from "./access-routes.ts";
import { clusterRoutes } from "./cluster-routes.ts";
import { commandRoutes } from "./command-routes.ts";
import { consoleRoutes } from "./console-routes.ts";
import { healthRoutes } from "./health-routes.ts";
import { historyRoutes } from "./history-routes.ts";
import { ApiServer } from "./http-server.ts";
import { kvRoutes } from "./kv-routes.ts";
import { leaseRoutes } from "./lease-routes.ts";
import { operationRoutes } from "./operation-routes.ts";
import type { RequestMetrics } from "./ports.ts";
import { rangeRoutes } from "./range-routes.ts";
import type { Route } from "./route.ts";
import { transactionRoutes } from "./transaction-routes.ts";
import { watchRoutes } from "./watch-routes.ts";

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
export const createHttpServer = ({ config, certificate, ...ports }: HttpServerOptions): ApiServer =>
  new ApiServer({
    ...ports,
    routes: apiRoutes,
    certificate: certificate ?? null,
    tlsMode: config.tls.mode,
    limits: config.limits,
    timeouts: config.timeouts,
  });
