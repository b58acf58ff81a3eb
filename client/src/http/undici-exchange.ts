/**
 * Sends one HTTP request and reads its whole response. It uses undici's dispatch API, the only one
 * that shows whether any byte was sent. Never retries and never throws.
 */
import type { IncomingHttpHeaders } from "node:http";
import { QUEUED_MS_MAX } from "@kvcluster/protocol";
import type { Dispatcher } from "undici";
import { ResponseTooLargeError } from "../errors.ts";
import {
  type ExchangeOutcome,
  type ExchangeRequest,
  type HttpResponse,
  QueuedTooLongError,
} from "./transport.ts";

class ExchangeHandler implements Dispatcher.DispatchHandler {
  readonly #request: ExchangeRequest;
  readonly #resolve: (outcome: ExchangeOutcome) => void;
  readonly #startedMs = performance.now();
  readonly #onAbort: () => void;
  #controller: Dispatcher.DispatchController | null = null;
  #isSent = false;
  #isSettled = false;
  #status = 0;
  #headers: IncomingHttpHeaders = {};
  #latencyMs = 0;
  #chunks: Buffer[] = [];
  #bytes = 0;

  constructor(request: ExchangeRequest, resolve: (outcome: ExchangeOutcome) => void) {
    this.#request = request;
    this.#resolve = resolve;
    this.#onAbort = () => this.#abort(abortReason(request.signal));
    request.signal.addEventListener("abort", this.#onAbort, { once: true });
  }

  /**
   * undici calls this before it writes a request's first byte, also for its own retries. An expired
   * request is dropped by throwing, because `controller.abort` would close the connection, and
   * reconnecting for each one can make a backlog grow faster than it drains.
   */
  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#isSettled || this.#isSent) {
      throw new Error("the connection closed before the response");
    }
    const queuedMs = performance.now() - this.#startedMs;
    if (queuedMs > QUEUED_MS_MAX && this.#request.method !== "GET") {
      throw new QueuedTooLongError(`waited ${Math.round(queuedMs)} ms for a connection`);
    }
    this.#controller = controller;
    this.#isSent = true;
  }

  onResponseStart(
    _controller: Dispatcher.DispatchController,
    status: number,
    headers: IncomingHttpHeaders,
  ): void {
    if (status < 200) return;
    this.#request.onProgress?.();
    this.#status = status;
    this.#headers = headers;
    this.#latencyMs = performance.now() - this.#startedMs;
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    this.#request.onProgress?.();
    this.#bytes += chunk.byteLength;
    if (this.#bytes > this.#request.responseBytesMax) {
      const bytesMax = this.#request.responseBytesMax;
      controller.abort(new ResponseTooLargeError(`the response is longer than ${bytesMax} bytes`));
      return;
    }
    this.#chunks.push(chunk);
  }

  onResponseEnd(): void {
    const response: HttpResponse = {
      status: this.#status,
      headers: this.#headers,
      body: this.#chunks.length === 1 ? (this.#chunks[0] ?? empty) : Buffer.concat(this.#chunks),
      latencyMs: this.#latencyMs,
    };
    this.#settle({ type: "response", response });
  }

  onResponseError(_controller: Dispatcher.DispatchController, error: Error): void {
    this.fail(error);
  }

  fail(error: Error): void {
    this.#settle({ type: "failed", sent: this.#isSent, error: explain(error) });
  }

  /** Aborts the request. If it's still queued, it fails immediately and is never sent. */
  #abort(reason: Error): void {
    if (this.#controller === null) this.fail(reason);
    else this.#controller.abort(reason);
  }

  #settle(outcome: ExchangeOutcome): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.#request.signal.removeEventListener("abort", this.#onAbort);
    this.#resolve(outcome);
  }
}

/** Adds a likely cause to OpenSSL's cryptic TLS errors. */
function explain(error: Error): Error {
  const code = "code" in error ? error.code : null;
  if (code === "EPROTO" && error.message.includes("wrong version number")) {
    return new Error("no TLS there: an address with http:// may work", { cause: error });
  }
  // Add the local time to a certificate validity error, since this machine's clock may be wrong.
  if (code !== "CERT_HAS_EXPIRED" && code !== "CERT_NOT_YET_VALID") return error;
  const now = new Date().toISOString();
  return new Error(`${error.message}: this machine's clock says ${now}`, { cause: error });
}

const empty: Buffer = Buffer.alloc(0);

function abortReason(signal: AbortSignal): Error {
  return signal.reason instanceof Error
    ? signal.reason
    : new Error(`aborted: ${String(signal.reason)}`);
}

/** Sends a request and collects its response. The promise always resolves. */
export function exchange(
  dispatcher: Dispatcher,
  request: ExchangeRequest,
): Promise<ExchangeOutcome> {
  if (request.signal.aborted) {
    const error = abortReason(request.signal);
    return Promise.resolve({ type: "failed", sent: false, error });
  }
  return new Promise((resolve) => {
    const handler = new ExchangeHandler(request, resolve);
    const { origin, method, path, headers, body } = request;
    try {
      dispatcher.dispatch({ origin, method, path, headers, body }, handler);
    } catch (error) {
      // Fail the request if undici throws, as it does for a closed pool or an invalid request.
      handler.fail(error instanceof Error ? error : new Error(String(error)));
    }
  });
}
