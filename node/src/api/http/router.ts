/** The table of routes: says which methods a path has. */

import type { FastifyServerOptions } from "fastify";
import { KEY_ROUTE_PATH } from "./request/target.ts";
import type { Method, Route } from "./route.ts";

const PARAMETER_PATTERN = /\{([a-zA-Z]+)\}/g;

/** The path as fastify writes it. The key's path is literal: the router never sees a key. */
export function frameworkPath(path: string): string {
  return path === KEY_ROUTE_PATH ? path : path.replace(PARAMETER_PATTERN, ":$1");
}

function toMatcher(path: string): RegExp {
  return new RegExp(`^${path.replace(PARAMETER_PATTERN, "[^/]+").replaceAll("/", "\\/")}$`);
}

/** @throws Error for a route that is declared twice */
function checkRoutes(routes: readonly Route[]): void {
  const seen = new Set<string>();
  for (const { method, path } of routes) {
    const name = `${method} ${path}`;
    if (seen.has(name)) throw new Error(`route ${name} is declared twice`);
    seen.add(name);
  }
}

/** Routes, and by path for 405. */
export class RouteTable {
  readonly routes: readonly Route[];
  readonly #paths: readonly { readonly matcher: RegExp; readonly path: string }[];

  constructor(routes: readonly Route[]) {
    checkRoutes(routes);
    this.routes = routes;
    const paths = [...new Set(routes.map((route) => route.path))];
    this.#paths = paths.map((path) => ({
      path,
      matcher: path === KEY_ROUTE_PATH ? /^\/v1\/kv\/\{key\}$/ : toMatcher(path),
    }));
  }

  /** The route that is declared with this path; null when there is none. */
  find(method: Method, path: string): Route | null {
    return this.routes.find((route) => route.path === path && route.method === method) ?? null;
  }

  /** The methods of a path as requested; empty when no route has it. */
  methodsOf(routed: string): readonly Method[] {
    const found = this.#paths.find(({ matcher }) => matcher.test(routed));
    if (found === undefined) return [];
    return this.routes.filter(({ path }) => path === found.path).map(({ method }) => method);
  }
}

function noCompiler(): never {
  throw new Error("routes check their own input: fastify must not be given a schema");
}

/** Otherwise fastify loads compilers of schemas, which cost each node memory and time to start. */
export const withoutSchemas: NonNullable<FastifyServerOptions["schemaController"]> = {
  compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler },
};
