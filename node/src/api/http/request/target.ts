/**
 * Splits a request target. A key is bytes, not text, so the router must not decode or normalize it.
 * Everything after `/v1/kv/` is therefore removed before routing.
 */

/** Below it, the browser's own routes: whatever the console calls its pages and their state. */
export const CONSOLE_PATH = "/console";
const KEY_PREFIX = "/v1/kv/";
/** The path under which the single-key routes are registered, as the OpenAPI document names it. */
export const KEY_ROUTE_PATH = "/v1/kv/{key}";

/** A request target in parts, all as they came. */
export interface Target {
  /**
   * What the router looks up: the path without the query, `/v1/kv/{key}` for any single key, and
   * `/console` for everything below it.
   */
  readonly route: string;
  /** The key, or what is below `/console`: percent-encoded; null on other paths. */
  readonly key: string | null;
  /** Percent-encoded, without the question mark. */
  readonly query: string;
}

/** RFC 9112 §3.2.2: a server must take the absolute form of a target too. */
function originForm(url: string): string {
  return url.startsWith("/") ? url : url.replace(/^https?:\/\/[^/?]*/i, "");
}

/** The parts of a request target. */
export function splitTarget(url: string): Target {
  const target = originForm(url);
  const at = target.indexOf("?");
  const path = at === -1 ? target : target.slice(0, at);
  const query = at === -1 ? "" : target.slice(at + 1);
  if (path.startsWith(KEY_PREFIX)) {
    return { route: KEY_ROUTE_PATH, key: path.slice(KEY_PREFIX.length), query };
  }
  if (path === CONSOLE_PATH || path.startsWith(`${CONSOLE_PATH}/`)) {
    return { route: CONSOLE_PATH, key: path.slice(CONSOLE_PATH.length + 1), query: "" };
  }
  // The router would take `*` for `/`.
  return { route: path.startsWith("/") ? path : `/${path}`, key: null, query };
}
