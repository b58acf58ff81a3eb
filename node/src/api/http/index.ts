/** Exports of the HTTP API. */
export { apiRoutes, createHttpServer } from "./create.ts";
export type { ApiServer } from "./http-server.ts";
export type { Route } from "./route.ts";
