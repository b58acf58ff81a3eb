/** Replaces ../http/connections.ts in browsers, which manage connections and TLS themselves. */
import { invalidArgument } from "../argument-checks.ts";
import { ResponseTooLargeError } from "../errors.ts";
import { readBody } from "../http/read-body.ts";
import type { Connect, TlsSettings } from "../http/secure.ts";
import type {
  ConnectionSettings,
  ExchangeOutcome,
  ExchangeRequest,
  StreamRequest,
  StreamResponse,
  Transport,
} from "../http/transport.ts";

/** A cached response wouldn't be linearizable, and a node never redirects. */
const fetchOptions = { cache: "no-store", redirect: "error" } as const;

/** Half of a browser's connections to an address. Watches and renewals need the others. */
const REQUESTS_MAX = 3;

/** Wraps each read of a body. */
type Guard = <T>(read: Promise<T>) => Promise<T>;

/** Iterates over a body, which Safari's streams can't do themselves. */
async function* chunksOf({ body }: Response, guard: Guard): AsyncGenerator<Uint8Array, void> {
  if (body === null) return;
  const reader = body.getReader();
  try {
    for (;;) {
      const chunk = await guard(reader.read());
      if (chunk.done) return;
      yield chunk.value;
    }
  } finally {
    // Canceling only repeats the error of a read.
    await reader.cancel().catch(() => undefined);
  }
}

async function exchange(request: ExchangeRequest): Promise<ExchangeOutcome> {
  const { origin, path, method, headers, body, signal, responseBytesMax, onProgress } = request;
  const startedMs = performance.now();
  // `fetch` doesn't say whether a failed request was sent, so assume that it was.
  const sent = !signal.aborted;
  try {
    const init = { ...fetchOptions, method, headers, body: body?.slice() ?? null, signal };
    const response = await fetch(origin + path, init);
    const latencyMs = performance.now() - startedMs;
    onProgress?.();
    const chunks = chunksOf(response, (read) => read.finally(onProgress));
    const bytes = await readBody(chunks, responseBytesMax);
    if (bytes === null) {
      throw new ResponseTooLargeError(`the response is longer than ${responseBytesMax} bytes`);
    }
    return { type: "response", response: { ...headOf(response), body: bytes, latencyMs } };
  } catch (error) {
    return { type: "failed", sent, error: explain(error) };
  }
}

async function open(request: StreamRequest): Promise<StreamResponse> {
  const { origin, path, headers, headersTimeoutMs, silenceMs = headersTimeoutMs } = request;
  const timeout = new AbortController();
  const signal = AbortSignal.any([timeout.signal, request.signal ?? timeout.signal]);
  const within = <T>(ms: number, step: Promise<T>): Promise<T> => {
    const timer = setTimeout(() => timeout.abort(new Error(`no data within ${ms} ms`)), ms);
    return step.finally(() => clearTimeout(timer));
  };
  const sent = fetch(origin + path, { ...fetchOptions, headers, signal });
  const response = await within(headersTimeoutMs, sent).catch((error: unknown) => {
    throw explain(error);
  });
  return { ...headOf(response), body: chunksOf(response, (read) => within(silenceMs, read)) };
}

function headOf({ status, headers }: Response): Pick<StreamResponse, "status" | "headers"> {
  return { status, headers: Object.fromEntries(headers) };
}

/** Adds the likely causes to a network error, about which a browser tells a page nothing. */
function explain(cause: unknown): Error {
  if (!(cause instanceof Error)) return new Error(`aborted: ${String(cause)}`);
  if (!(cause instanceof TypeError)) return cause;
  const hint = "check the address, its certificate, and that cors.origins has this page's origin";
  return new Error(`${cause.message}: ${hint}`, { cause });
}

/**
 * Returns the transport. The client's signals end its requests, so there is nothing to destroy.
 * @throws KVClientError INVALID_ARGUMENT for settings that a page can't apply
 */
export function createTransport(
  _settings: ConnectionSettings,
  tls: TlsSettings,
  connect?: Connect,
): Transport {
  if (Object.keys(tls).length > 0 || connect !== undefined) {
    throw invalidArgument("a browser manages its connections: remove `tls` and `connect`");
  }
  return { requestsMax: REQUESTS_MAX, exchange, open, destroy: () => Promise.resolve() };
}
