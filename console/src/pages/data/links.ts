/** Addresses of the data page, and the view that is shown now. */
import { navigate, route, urlOf } from "../../route.ts";
import { session } from "../../session.ts";
import { type ByteString, fromText } from "./byte-string.ts";
import { type BrowserView, queryOf, readView, rootsOf } from "./view.ts";

export function linkTo(view: BrowserView): string {
  return urlOf("data", queryOf(view));
}

/** @param options `replace`: doesn't add an entry to the browser's history */
export function goTo(view: BrowserView, options: { readonly replace?: boolean } = {}): void {
  navigate(linkTo(view), options);
}

function writable(): readonly ByteString[] {
  return session.value.type === "signedIn"
    ? session.value.access.grants
        .filter(({ verbs }) => verbs.includes("write"))
        .map(({ prefix }) => fromText(prefix))
    : [];
}

/** Whether the person may change a key. */
export function mayWrite(key: ByteString): boolean {
  return writable().some((prefix) => key.startsWith(prefix));
}

/** Whether the person may change some key that begins with `prefix`. */
export function mayWriteBelow(prefix: ByteString): boolean {
  return mayWrite(prefix) || writable().some((granted) => granted.startsWith(prefix));
}

/** Where the person can begin; most people may read everything, which is one empty prefix. */
export function roots(): readonly string[] {
  return session.value.type === "signedIn" ? rootsOf(session.value.access.grants) : [];
}

export function currentView(): BrowserView {
  return readView(route.value.query, roots()[0] ?? "");
}
