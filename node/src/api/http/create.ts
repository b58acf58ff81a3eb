/** Creates a node's HTTP server from its routes. */

import type { Config } from "../../config/index.ts";
import type { RequestMetrics, Service } from "../../service/index.ts";
import type { CertificateSource } from "../../tls/index.ts";
import type { ApiLog } from "../listener/index.ts";
import { ApiServer } from "./http-server.ts";
import type { Route } from "./route.ts";
import { accessRoutes } from "./routes/access.ts";
import { backupRoutes } from "./routes/backup.ts";
import { clusterRoutes } from "./routes/cluster.ts";
import { consoleRoutes } from "./routes/console.ts";
import { diagnosticRoutes } from "./routes/diagnostics.ts";
import { errorRoutes } from "./routes/errors.ts";
import { healthRoutes } from "./routes/health.ts";
import { kvRoutes } from "./routes/kv.ts";
import { leaseRoutes } from "./routes/leases.ts";
import { maintenanceRoutes } from "./routes/maintenance.ts";
import { rangeRoutes } from "./routes/ranges.ts";
import { shardRoutes } from "./routes/shards.ts";
import { transactionRoutes } from "./routes/transactions.ts";
import { userRoutes } from "./routes/users.ts";
import { watchRoutes } from "./routes/watch.ts";
import { serveForwarded } from "./shard-route.ts";

/** Dependencies of the HTTP server. */
export interface HttpServerOptions {
  readonly service: Service;
  readonly config: Config;
  readonly metrics: RequestMetrics;
  readonly logger: ApiLog;
  /** The source of the server's certificate. Without one, the server uses plain HTTP. */
  readonly certificate?: CertificateSource | null;
}

/** Every route of the HTTP listener. */
export const apiRoutes: readonly Route[] = [
  ...kvRoutes,
  ...rangeRoutes,
  ...transactionRoutes,
  ...leaseRoutes,
  ...watchRoutes,
  ...clusterRoutes,
  ...accessRoutes,
  ...userRoutes,
  ...shardRoutes,
  ...backupRoutes,
  ...maintenanceRoutes,
  ...diagnosticRoutes,
  ...healthRoutes,
  ...consoleRoutes,
  ...errorRoutes,
];

/** Creates the server for `listen.http`. It accepts connections after `listen()`. */
export function createHttpServer({ config, certificate, ...ports }: HttpServerOptions): ApiServer {
  serveForwarded(ports.service, apiRoutes, config.limits);
  return new ApiServer({
    ...ports,
    routes: apiRoutes,
    certificate: certificate ?? null,
    tlsMode: config.tls.mode,
    origins: config.cors.origins,
    limits: config.limits,
    timeouts: config.timeouts,
  });
}
