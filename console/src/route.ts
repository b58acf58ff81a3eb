/**
 * Which page is shown, as the address bar has it: a key, a revision or a lock has a link that can
 * be shared. Ordinary links lead there; nothing is loaded again.
 */
import { type Signal, signal } from "@preact/signals";

/** All pages are below it. */
export const HOME = "/console";

export interface Route {
  /** `data` in `/console/data/keys?prefix=app`; empty at the entrance. */
  readonly page: string;
  /** What follows the page: `keys`. */
  readonly rest: string;
  readonly query: URLSearchParams;
}

/** @param url a path with its query */
export function readRoute(url: string): Route {
  const { pathname, searchParams } = new URL(url, "http://console");
  const [page = "", ...rest] = pathname.slice(HOME.length + 1).split("/");
  return { page, rest: rest.join("/"), query: searchParams };
}

function here(): string {
  return `${location.pathname}${location.search}`;
}

/** Changes with the address bar. */
export const route: Signal<Route> = signal(readRoute(here()));

function follow(): void {
  route.value = readRoute(here());
}

export interface NavigateOptions {
  /** Instead of the entry in the browser's history that is shown now. */
  readonly replace?: boolean;
}

/** Shows another page, or this one in another state. @param url path with query, from `home` on */
export function navigate(url: string, { replace = false }: NavigateOptions = {}): void {
  if (url === here()) return;
  if (replace) history.replaceState(null, "", url);
  else history.pushState(null, "", url);
  const before = route.value.page;
  follow();
  if (route.value.page !== before) scrollTo(0, 0);
}

/** The address of a page. Parameters that are null are left out. */
export function urlOf(page: string, query: Readonly<Record<string, string | null>> = {}): string {
  const given = Object.entries(query).filter((one): one is [string, string] => one[1] !== null);
  const text = new URLSearchParams(given).toString();
  return `${HOME}/${page}${text === "" ? "" : `?${text}`}`;
}

/** The address of a page with one parameter changed, and the others as they are now. */
export function urlWith(page: string, name: string, value: string): string {
  return urlOf(page, { ...Object.fromEntries(route.value.query), [name]: value });
}

/** Links within the console change the page instead of loading it; others are the browser's. */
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
