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
  route: Route,
  call: Call<{ readonly shard?: number }>,
): Promise<Response | null> {
  const { service, headers } = call;
  const { shard } = call.query;
  if (shard === undefined) {
    // Behind a proxy, admin changes must name a shard, or they could reach the wrong one.
    const isProxied = headers["x-forwarded-for"] !== undefined || headers.forwarded !== undefined;
    if (!(route.mutates && isProxied && service.gate.isSharded)) return null;
    throw new ApiError("INVALID_PARAMETER", "the store has several shards: name one with ?shard=");
  }
  const response = await askShard(route, shard, call);
  return response && { ...response, type: "plain", headers: jsonHeaders };
}

/** Has a shard's leader run a route's `handleHere`. Returns null if this node should run it. */
export function askShard(
  { method, url, mutates }: Route,
  shard: number,
  call: Pick<Call<object>, "service" | "context" | "params" | "query" | "body">,
): ReturnType<Service["forwarding"]["forward"]> {
  const { service, context, params, query, body } = call;
  const forwarded: Forwarded = { method, url, params, query, body };
  const request = { shard, mutates, body: Buffer.from(JSON.stringify(forwarded)) };
  return service.forwarding.forward(context, request);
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
