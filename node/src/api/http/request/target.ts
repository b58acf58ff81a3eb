/**
 * Splits a request target. A key is bytes, not text, so the router must not decode or normalize it.
 * Everything after `/v1/kv/` is therefore removed before routing.
 */

/** The path of the web console. Paths below it are routed by the page in the browser. */
export const CONSOLE_PATH = "/console";
const KEY_PREFIX = "/v1/kv/";
/** The path under which the single-key routes are registered, as the OpenAPI document names it. */
export const KEY_ROUTE_PATH = "/v1/kv/{key}";

/** The parts of a request target, none of them decoded. */
export interface Target {
  /**
   * The path to match against routes: without the query, `/v1/kv/{key}` for any single key, and
   * `/console` for everything below it.
   */
  readonly route: string;
  /** The percent-encoded key or path below `/console`, or null on other paths. */
  readonly key: string | null;
  /** The query string, percent-encoded and without the question mark. */
  readonly query: string;
}

/** Strips scheme and host, since a server must accept absolute targets (RFC 9112 §3.2.2). */
function originForm(url: string): string {
  return url.startsWith("/") ? url : url.replace(/^https?:\/\/[^/?]*/i, "");
}

/** Splits a request target into its route, key and query. */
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
  // Add a leading slash, or the router would treat `*` as `/`.
  return { route: path.startsWith("/") ? path : `/${path}`, key: null, query };
}
