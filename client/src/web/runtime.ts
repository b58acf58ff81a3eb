/** Replaces what the client uses of Node in browsers. `browser` in package.json lists the modules. */
import { KVClientError } from "../errors.ts";

/** A page has no process. */
export const pid = 0;

export function hostname(): string {
  return "a browser";
}

/** Returns 128 random bits as text. `crypto.randomUUID` is missing on pages without TLS. */
export function randomUUID(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}

export function isUint8Array(value: unknown): boolean {
  return Object.prototype.toString.call(value) === "[object Uint8Array]";
}

function unavailable(what: string): () => never {
  return () => {
    throw new KVClientError("INVALID_ARGUMENT", { message: `a browser can't ${what}` });
  };
}

export const readFile: () => never = unavailable("read files: pass a token or a password");
export const stat: () => never = readFile;
export const mintToken: () => never = unavailable("keep a secret: get tokens from your server");
export const openSnapshot: () => never = unavailable("take a backup: use kv snapshot save");
