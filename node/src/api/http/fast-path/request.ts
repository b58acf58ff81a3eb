/**
 * Reads plain requests: complete gets and puts of one key, transactions and batches, as ordinary
 * clients send them. node:http reads everything else. This file doesn't decide what valid HTTP is.
 * It only recognizes requests that every server and proxy understands in the same way, and rejects
 * whatever it isn't sure of.
 */

export interface PlainRequest {
  readonly method: "GET" | "PUT" | "POST";
  readonly url: string;
  readonly httpVersion: "1.1";
  /** The headers by lower-case name, as node:http provides them. */
  readonly headers: Readonly<Record<string, string>>;
  /** The body, as a view of the received bytes, which hold nothing else but the headers. */
  readonly body: Uint8Array;
  readonly complete: true;
}

/** Maximum size of the request line and the headers on the fast path. */
export const PLAIN_HEAD_BYTES_MAX = 4_096;

const blankLine = Buffer.from("\r\n\r\n");

/** Matches a header line: one space after the colon, none at the end, only printable ASCII. */
const fieldPattern = String.raw`[A-Za-z\d-]+: [!-~](?:[ -~]*[!-~])?\r\n`;
const startPattern = String.raw`(?:GET|PUT) \/v1\/kv\/|POST \/v1\/(?:txn|batch)[ ?]`;
const targetPattern = String.raw`\/[\w.~!$&'()*+,;=:@/%?-]*`;
const linePattern = new RegExp(
  String.raw`^(?=${startPattern})(GET|PUT|POST) (${targetPattern}) HTTP\/1\.1\r\n`,
);
const fieldsPattern = new RegExp(String.raw`^(?:${fieldPattern})+\r\n$`);

/** Headers that affect parsing or responding, apart from `Connection` and `Content-Length`. */
const specialHeaders: ReadonlySet<string> = new Set([
  "transfer-encoding",
  "expect",
  "upgrade",
  "proxy-connection",
  "origin",
]);

const KEEP_ALIVE_PATTERN = /^keep-alive$/i;
/** Matches a well-formed Content-Type. fastify rejects any other, on every route. */
const CONTENT_TYPE_PATTERN = /^[\w.+*-]+\/[\w.+*-]+(?:;|$)/;

type Headers = PlainRequest["headers"];

/**
 * Parses the header lines in `fields`.
 * @returns null if the fast path can't handle them
 */
function readHeaders(fields: string): Headers | null {
  if (!fieldsPattern.test(fields)) return null;
  const headers: Record<string, string> = {};
  for (let at = 0; at < fields.length - 2; ) {
    const colon = fields.indexOf(":", at);
    const end = fields.indexOf("\r", colon);
    const name = fields.slice(at, colon).toLowerCase();
    // Let node:http parse a request that has a repeated header, or one with special handling.
    if (headers[name] !== undefined || specialHeaders.has(name)) return null;
    headers[name] = fields.slice(colon + 2, end);
    at = end + 2;
  }
  if (headers["host"] === undefined) return null;
  if (!KEEP_ALIVE_PATTERN.test(headers["connection"] ?? "keep-alive")) return null;
  return CONTENT_TYPE_PATTERN.test(headers["content-type"] ?? "*/*") ? headers : null;
}

export const KNOWN_HEADERS_MAX = 256;
/** How long parsed headers are cached. They contain tokens, which must not stay in memory. */
export const KNOWN_HEADERS_MS = 1000;

/** A cache of recently parsed headers by their text, since most clients repeat the same ones. */
export class KnownHeaders {
  readonly #byText = new Map<string, Headers>();

  read(fields: string): Headers | null {
    const known = this.#byText.get(fields);
    if (known !== undefined) return known;
    const headers = readHeaders(fields);
    if (headers === null || this.#byText.size >= KNOWN_HEADERS_MAX) return headers;
    if (this.#byText.size === 0) setTimeout(() => this.#byText.clear(), KNOWN_HEADERS_MS).unref();
    this.#byText.set(fields, headers);
    return headers;
  }
}

/**
 * Parses `bytes` as exactly one request for the fast path.
 * @returns null for anything else: a part of a request, several requests, or an unusual one
 */
export function readPlainRequest(
  bytes: Buffer,
  headBytesMax: number,
  known: KnownHeaders,
): PlainRequest | null {
  const headBytes = bytes.indexOf(blankLine) + blankLine.length;
  if (headBytes < blankLine.length || headBytes > headBytesMax) return null;
  // Decode only the head, because substrings keep their whole source string alive.
  const head = bytes.toString("latin1", 0, headBytes);
  const [line = "", word, url] = linePattern.exec(head) ?? [];
  if (url === undefined) return null;
  const headers = known.read(head.slice(line.length));
  if (headers === null) return null;
  const method = word === "GET" ? "GET" : word === "PUT" ? "PUT" : "POST";
  const body = bytes.subarray(headBytes);
  const length = headers["content-length"];
  const isWhole =
    method === "GET" ? length === undefined && body.length === 0 : length === String(body.length);
  return isWhole ? { method, url, httpVersion: "1.1", headers, body, complete: true } : null;
}
