/** Exports of the HTTP API. */
export { apiRoutes, createHttpServer } from "./create.ts";
export type { ApiServer } from "./http-server.ts";
export { renderOpenApi } from "./openapi.ts";
export type { RequestMetrics } from "./ports.ts";
export type { Method, Route } from "./route.ts";
