/** Routes about one shard's members. With `?shard=`, any node responds for that shard. */
import Type, { type TProperties } from "typebox";
import type { LimitsConfig } from "../../config/index.ts";
import { ApiError, type Service } from "../../service/index.ts";
import {
  type Call,
  jsonHeaders,
  type Response,
  type Route,
  type RouteOptions,
  route,
} from "./route.ts";

/** An administrator's request that another node has validated and forwarded to this one. */
type Forwarded = Pick<Route, "method" | "url"> & Pick<Call<object>, "params" | "query" | "body">;

const shardParameter = Type.Integer({
  minimum: 0,
  maximum: 15,
  description: "The shard whose leader responds. By default, the node responds for its own shard",
});

/** Declares a route for administrators that responds with JSON, and adds the parameter `shard`. */
export function shardRoute<Query extends TProperties, Body>(
  options: RouteOptions<Query, Body> & { readonly access: "admin" },
): Route {
  const here = route(options);
  const querystring = { ...here.schema.querystring };
  querystring.properties = { ...querystring.properties, shard: shardParameter };
  return {
    ...here,
    schema: { ...here.schema, querystring },
    handler: async (call) => (await forward(here, call)) ?? (await here.handler(call)),
    handleHere: here.handler,
  };
}

async function forward(
  { method, url, mutates }: Route,
  { service, context, headers, params, query, body }: Call<{ readonly shard?: number }>,
): Promise<Response | null> {
  const { shard } = query;
  if (shard === undefined) {
    // Behind a proxy, admin changes must name a shard, or they could reach the wrong one.
    const isProxied = headers["x-forwarded-for"] !== undefined || headers.forwarded !== undefined;
    if (!(mutates && isProxied && service.gate.isSharded)) return null;
    throw new ApiError("INVALID_PARAMETER", "the store has several shards: name one with ?shard=");
  }
  const forwarded: Forwarded = { method, url, params, query, body };
  const request = { shard, mutates, body: Buffer.from(JSON.stringify(forwarded)) };
  const response = await service.forwarding.forward(context, request);
  return response && { ...response, type: "plain", headers: jsonHeaders };
}

/** Executes the requests that other nodes forward to this one. */
export function serveForwarded(
  service: Service,
  routes: readonly Route[],
  limits: LimitsConfig,
): void {
  service.forwarding.serve(async (context, request) => {
    const { method, url, params, query, body }: Forwarded = JSON.parse(
      new TextDecoder().decode(request),
    );
    const common = { context, service, limits };
    const response = await routes
      .find((one) => one.method === method && one.url === url)
      ?.handleHere?.({ ...common, headers: {}, key: null, params, query, body });
    if (response?.type !== "plain") {
      throw new ApiError("UPGRADE_PENDING", `it doesn't serve ${method} ${url} for other nodes`);
    }
    return { status: response.status, body: Buffer.from(response.body) };
  });
}
