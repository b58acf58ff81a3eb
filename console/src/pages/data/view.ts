/**
 * What the data page shows, as its address has it: a directory, maybe one of its keys, maybe as
 * they were at an earlier revision. Pure.
 */
import type { Grant } from "@kvcluster/protocol";
import { type ByteString, fromText, toText } from "./byte-string.ts";

/** Prefixes end with it, as directories do. */
export const DELIMITER = "/";

export interface BrowserView {
  /** Of the keys that are listed. */
  readonly prefix: ByteString;
  /** null: none is open. */
  readonly key: ByteString | null;
  /** As of this revision; null: now. */
  readonly at: number | null;
  /** Phones show one pane at a time; this is for them. */
  readonly showsTree?: boolean;
}

/** The directory that a key is listed in; it can end with the delimiter itself. */
export function directoryOf(key: ByteString): ByteString {
  return key.slice(0, key.lastIndexOf(DELIMITER) + 1);
}

/** The directory around a directory. */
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
    // A truncated URL names nothing.
    return null;
  }
}

function write(name: string, bytes: ByteString | null): Record<string, string> {
  if (bytes === null) return {};
  const text = toText(bytes);
  return text === null ? { [`${name}Base64`]: btoa(bytes) } : { [name]: text };
}

/** @param entrance the directory of an address that names none */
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

/** The parameters of a view's address. */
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

/** Where the user can begin: the widest prefixes that they may read, in order. */
export function rootsOf(grants: readonly Grant[]): readonly ByteString[] {
  const readable = grants.filter(({ verbs }) => verbs.includes("read"));
  const prefixes = [...new Set(readable.map(({ prefix }) => fromText(prefix)))].sort();
  return prefixes.filter(
    (prefix) => !prefixes.some((wider) => wider !== prefix && prefix.startsWith(wider)),
  );
}
