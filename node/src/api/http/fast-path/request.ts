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
  /** By lower-case name, as node:http gives them. */
  readonly headers: Readonly<Record<string, string>>;
  /** Not copied: the bytes that were read hold nothing else but the headers. */
  readonly body: Uint8Array;
  readonly complete: true;
}

/** Longest request line with headers. */
export const PLAIN_HEAD_BYTES_MAX = 4_096;

const blankLine = Buffer.from("\r\n\r\n");

/** One space after the colon, none at the end, and only printable ASCII. */
const fieldPattern = String.raw`[A-Za-z\d-]+: [!-~](?:[ -~]*[!-~])?\r\n`;
const startPattern = String.raw`(?:GET|PUT) \/v1\/kv\/|POST \/v1\/(?:txn|batch)[ ?]`;
const targetPattern = String.raw`\/[\w.~!$&'()*+,;=:@/%?-]*`;
const linePattern = new RegExp(
  String.raw`^(?=${startPattern})(GET|PUT|POST) (${targetPattern}) HTTP\/1\.1\r\n`,
);
const fieldsPattern = new RegExp(String.raw`^(?:${fieldPattern})+\r\n$`);

/** They change how a request is read or responded to. `Connection` and `Content-Length` do too. */
const specialHeaders: ReadonlySet<string> = new Set([
  "transfer-encoding",
  "expect",
  "upgrade",
  "proxy-connection",
]);

const KEEP_ALIVE_PATTERN = /^keep-alive$/i;
/** fastify rejects others, whatever the route. */
const CONTENT_TYPE_PATTERN = /^[\w.+*-]+\/[\w.+*-]+(?:;|$)/;

type Headers = PlainRequest["headers"];

/** @param fields all lines after the first one. @returns null when they aren't plain */
function readHeaders(fields: string): Headers | null {
  if (!fieldsPattern.test(fields)) return null;
  const headers: Record<string, string> = {};
  for (let at = 0; at < fields.length - 2; ) {
    const colon = fields.indexOf(":", at);
    const end = fields.indexOf("\r", colon);
    const name = fields.slice(at, colon).toLowerCase();
    // Names that every object has, such as `constructor`, count as given.
    if (headers[name] !== undefined || specialHeaders.has(name)) return null;
    headers[name] = fields.slice(colon + 2, end);
    at = end + 2;
  }
  if (headers["host"] === undefined) return null;
  if (!KEEP_ALIVE_PATTERN.test(headers["connection"] ?? "keep-alive")) return null;
  return CONTENT_TYPE_PATTERN.test(headers["content-type"] ?? "*/*") ? headers : null;
}

export const KNOWN_HEADERS_MAX = 256;
/** They hold tokens, which must not stay in memory. */
export const KNOWN_HEADERS_MS = 1000;

/** The headers of the last moments, by their text: most clients send the same ones each time. */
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
 * The request that `bytes` are, from the first to the last one.
 * @returns null when they are anything else: part of a request, several ones, or not plain
 */
export function readPlainRequest(
  bytes: Buffer,
  headBytesMax: number,
  known: KnownHeaders,
): PlainRequest | null {
  const headBytes = bytes.indexOf(blankLine) + blankLine.length;
  if (headBytes < blankLine.length || headBytes > headBytesMax) return null;
  // Only the head: its strings keep alive what they were cut from.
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
