/**
 * Routing: the URL decides which page is shown, so a key, a revision or a lock has a link that can
 * be shared. Ordinary links navigate without reloading the page.
 */
import { type Signal, signal } from "@preact/signals";

/** The path below which all pages of the console are. */
export const HOME = "/console";

export interface Route {
  /** The page's name: `data` in `/console/data/keys?prefix=app`. Empty on the home page. */
  readonly page: string;
  /** The path after the page's name: `keys` in `/console/data/keys`. */
  readonly rest: string;
  readonly query: URLSearchParams;
}

/** Splits a console URL into its page name, remaining path and query parameters. */
export function readRoute(url: string): Route {
  const { pathname, searchParams } = new URL(url, "http://console");
  const [page = "", ...rest] = pathname.slice(HOME.length + 1).split("/");
  return { page, rest: rest.join("/"), query: searchParams };
}

function here(): string {
  return `${location.pathname}${location.search}`;
}

/** The current route, which follows the browser's address bar. */
export const route: Signal<Route> = signal(readRoute(here()));

function follow(): void {
  route.value = readRoute(here());
}

export interface NavigateOptions {
  /** Whether to replace the current entry in the browser's history instead of adding one. */
  readonly replace?: boolean;
}

/**
 * Navigates within the console.
 * @param url an absolute path, with its query
 */
export function navigate(url: string, { replace = false }: NavigateOptions = {}): void {
  if (url === here()) return;
  if (replace) history.replaceState(null, "", url);
  else history.pushState(null, "", url);
  const before = route.value.page;
  follow();
  if (route.value.page !== before) scrollTo(0, 0);
}

/** Returns the URL of a page. Parameters that are null are left out. */
export function urlOf(page: string, query: Readonly<Record<string, string | null>> = {}): string {
  const given = Object.entries(query).filter((one): one is [string, string] => one[1] !== null);
  const text = new URLSearchParams(given).toString();
  return `${HOME}/${page}${text === "" ? "" : `?${text}`}`;
}

/** Returns the URL of a page with one parameter changed, and the others as they are now. */
export function urlWith(page: string, name: string, value: string): string {
  return urlOf(page, { ...Object.fromEntries(route.value.query), [name]: value });
}

/** Intercepts clicks on links within the console, so that they don't reload the page. */
export function followLinks(): void {
  addEventListener("popstate", follow);
  addEventListener("click", (event) => {
    const isPlain = event.button === 0 && !(event.ctrlKey || event.metaKey || event.shiftKey);
    if (!isPlain || event.altKey || event.defaultPrevented) return;
    const link = event.target instanceof Element ? event.target.closest("a") : null;
    if (link === null || link.target !== "" || link.hasAttribute("download")) return;
    const { origin, pathname, search } = new URL(link.href, location.href);
    if (origin !== location.origin || !`${pathname}/`.startsWith(`${HOME}/`)) return;
    event.preventDefault();
    navigate(`${pathname}${search}`);
  });
}
