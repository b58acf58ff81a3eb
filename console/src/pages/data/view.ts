/**
 * The data page's view, as the URL encodes it: a directory, optionally one of its keys, and
 * optionally an earlier revision. Pure.
 */
import type { Grant } from "@kvcluster/protocol";
import { type ByteString, fromText, toText } from "./byte-string.ts";

/** The character that separates directories in keys. */
export const DELIMITER = "/";

export interface BrowserView {
  /** The prefix of the keys that are listed. */
  readonly prefix: ByteString;
  /** The key that is open, or null if none is. */
  readonly key: ByteString | null;
  /** The revision that is shown, or null for the current one. */
  readonly at: number | null;
  /** Whether a phone, which shows one pane at a time, shows the directory tree. */
  readonly showsTree?: boolean;
}

/** Returns the directory that lists a key. A key that ends with "/" is its own directory. */
export function directoryOf(key: ByteString): ByteString {
  return key.slice(0, key.lastIndexOf(DELIMITER) + 1);
}

/** Returns the parent of a directory. */
export function parentOf(directory: ByteString): ByteString {
  return directoryOf(directory.slice(0, -1));
}

function read(query: URLSearchParams, name: string): ByteString | null {
  const text = query.get(name);
  if (text !== null) return fromText(text);
  const base64 = query.get(`${name}Base64`);
  if (base64 === null) return null;
  try {
    return atob(base64);
  } catch {
    // Ignore a URL parameter that isn't valid base64, as when the link was truncated.
    return null;
  }
}

function write(name: string, bytes: ByteString | null): Record<string, string> {
  if (bytes === null) return {};
  const text = toText(bytes);
  return text === null ? { [`${name}Base64`]: btoa(bytes) } : { [name]: text };
}

/**
 * Parses a view from a URL.
 * @param entrance the directory to show if the URL names none
 */
export function readView(query: URLSearchParams, entrance: ByteString): BrowserView {
  const key = read(query, "key");
  const at = Number(query.get("at") ?? Number.NaN);
  return {
    prefix: read(query, "prefix") ?? (key === null ? entrance : directoryOf(key)),
    key: key === "" ? null : key,
    at: Number.isSafeInteger(at) && at >= 0 ? at : null,
    showsTree: query.has("tree"),
  };
}

/** Returns the query parameters of a view's URL. */
export function queryOf(view: BrowserView): Readonly<Record<string, string>> {
  const { prefix, key, at, showsTree = false } = view;
  const isImplied = key !== null && directoryOf(key) === prefix;
  return {
    ...write("prefix", isImplied ? null : prefix),
    ...write("key", key),
    ...(at === null ? {} : { at: String(at) }),
    ...(showsTree ? { tree: "" } : {}),
  };
}

/** Returns the widest prefixes that the user may read, in order. */
export function rootsOf(grants: readonly Grant[]): readonly ByteString[] {
  const readable = grants.filter(({ verbs }) => verbs.includes("read"));
  const prefixes = [...new Set(readable.map(({ prefix }) => fromText(prefix)))].sort();
  return prefixes.filter(
    (prefix) => !prefixes.some((wider) => wider !== prefix && prefix.startsWith(wider)),
  );
}
