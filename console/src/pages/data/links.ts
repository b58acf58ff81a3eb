/** URLs of the data page, and the current view. */
import { navigate, route, urlOf } from "../../route.ts";
import { session } from "../../session.ts";
import { type ByteString, fromText } from "./byte-string.ts";
import { type BrowserView, queryOf, readView, rootsOf } from "./view.ts";

export function linkTo(view: BrowserView): string {
  return urlOf("data", queryOf(view));
}

/**
 * Opens a view.
 * @param options `replace` adds no entry to the browser's history
 */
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

/** Reports whether the user may change a key. */
export function mayWrite(key: ByteString): boolean {
  return writable().some((prefix) => key.startsWith(prefix));
}

/** Reports whether the user may change any key that begins with `prefix`. */
export function mayWriteBelow(prefix: ByteString): boolean {
  return mayWrite(prefix) || writable().some((granted) => granted.startsWith(prefix));
}

/** Returns the widest prefixes that the user may read. The empty prefix means all keys. */
export function roots(): readonly string[] {
  return session.value.type === "signedIn" ? rootsOf(session.value.access.grants) : [];
}

export function currentView(): BrowserView {
  return readView(route.value.query, roots()[0] ?? "");
}
