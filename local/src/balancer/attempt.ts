/**
 * One attempt to proxy a request to one node. It streams both ways with back pressure, or reports
 * why there is no response. A retryable 503 is held back until it's known whether the request may
 * be retried on another node.
 */
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import { Readable } from "node:stream";
import { decodeProblem, type Picked, type RequestKind } from "@kvcluster/client/balancing";
import { closeAfterUpload, concernsNode, QUEUED_MS_MAX } from "@kvcluster/protocol";
import type { Dispatcher } from "undici";
import type { UpstreamBody } from "./body.ts";
import { clientHeaders } from "./headers.ts";

/** Why an attempt brought no response for the client. */
export type AttemptEnd =
  /** The attempt failed. If `sent` is false, no byte of the request was sent. */
  | { readonly type: "failed"; readonly sent: boolean; readonly error: Error }
  /** The node rejected the request without effect, and a retry may succeed. */
  | { readonly type: "rejected"; readonly relay: () => void };

export interface AttemptOwner {
  readonly response: ServerResponse;
  /** Maximum size of a 503 body to buffer for a retry decision, or 0 if no retry is possible. */
  readonly problemBytesMax: number;
  /** Called once if the attempt ends with nothing forwarded and the client still connected. */
  attemptEnded(attempt: Attempt, end: AttemptEnd): void;
  /** Called if the node closes the connection with its response, as when it's about to stop. */
  connectionEnds(attempt: Attempt): void;
  /** Called when the response has been forwarded completely, or either side has disconnected. */
  responseEnded(attempt: Attempt): void;
}

export interface AttemptRequest {
  readonly kind: RequestKind;
  /** The request's body. If it's a stream, the attempt destroys it on failure. */
  readonly body: UpstreamBody;
}

interface HeldResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly chunks: Buffer[];
}

export class Attempt implements Dispatcher.DispatchHandler {
  readonly picked: Picked;
  readonly #owner: AttemptOwner;
  readonly #request: AttemptRequest;
  readonly #startedMs = performance.now();
  #controller: Dispatcher.DispatchController | null = null;
  #cancelled: Error | null = null;
  #isSettled = false;
  #isOver = false;
  #isResponding = false;
  #held: HeldResponse | null = null;

  constructor(picked: Picked, owner: AttemptOwner, request: AttemptRequest) {
    this.#request = request;
    this.picked = picked;
    this.#owner = owner;
  }

  /** Whether the response's headers were forwarded, after which no other node can be tried. */
  get isResponding(): boolean {
    return this.#isResponding;
  }

  /** Ends the attempt because the client has disconnected or the node has stopped responding. */
  cancel(reason: Error): void {
    this.#cancelled = reason;
    if (this.#controller === null) this.onResponseError(null, reason);
    else this.#controller.abort(reason);
  }

  /** Cancels the attempt because the client disconnected. It isn't counted against the node. */
  abandon(): void {
    this.#settle({ type: "abandoned" });
    this.#isOver = true;
    this.cancel(new Error("the client disconnected"));
  }

  /** Runs just before sending. Throws to drop a request, as aborting closes the connection. */
  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#cancelled !== null) throw this.#cancelled;
    // Throw if undici tries to resend this request after its connection closed.
    if (this.#controller !== null) throw new Error("the connection closed before the response");
    const queuedMs = performance.now() - this.#startedMs;
    if (this.#request.kind === "write" && queuedMs > QUEUED_MS_MAX) {
      // Drop a write that queued too long, as its elapsed-time header is now too low.
      throw new Error(`waited ${Math.round(queuedMs)} ms for a connection`);
    }
    this.#controller = controller;
  }

  onResponseStart(
    _controller: Dispatcher.DispatchController,
    status: number,
    headers: IncomingHttpHeaders,
  ): void {
    if (status < 200) return;
    if (headers.connection === "close") this.#owner.connectionEnds(this);
    if (status === 503 && this.#isShortProblem(headers)) {
      this.#held = { status, headers, chunks: [] };
      return;
    }
    this.#settle({ type: "responded", latencyMs: performance.now() - this.#startedMs });
    this.#isResponding = true;
    const { response } = this.#owner;
    // If the node responds before the client's upload ends, close the connection afterwards.
    if (!response.req.complete) {
      response.shouldKeepAlive = false;
      closeAfterUpload(response.req);
    }
    response.writeHead(status, clientHeaders(headers));
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Buffer): void {
    if (this.#held !== null) {
      this.#held.chunks.push(chunk);
      return;
    }
    const { response } = this.#owner;
    if (response.write(chunk)) return;
    controller.pause();
    response.once("drain", () => controller.resume());
  }

  onResponseEnd(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#held === null) {
      this.#owner.response.end();
      this.#owner.responseEnded(this);
    } else {
      this.#judgeHeld(this.#held);
    }
  }

  onResponseError(_controller: Dispatcher.DispatchController | null, error: Error): void {
    if (this.#request.body instanceof Readable) this.#request.body.destroy();
    if (this.#isOver) return;
    this.#isOver = true;
    this.#settle({ type: "failed", reason: error.message });
    if (this.#isResponding) {
      // Part of the response was forwarded, so only closing the connection signals the error.
      this.#owner.response.destroy(error);
      this.#owner.responseEnded(this);
      return;
    }
    const sent = this.#controller !== null;
    this.#owner.attemptEnded(this, { type: "failed", sent, error });
  }

  #isShortProblem(headers: IncomingHttpHeaders): boolean {
    const length = Number(headers["content-length"] ?? Number.NaN);
    return length <= this.#owner.problemBytesMax;
  }

  #judgeHeld(held: HeldResponse): void {
    const body = Buffer.concat(held.chunks);
    const problem = decodeProblem({ headers: held.headers, body });
    const relay = (): void => {
      this.#isResponding = true;
      this.#owner.response.writeHead(held.status, clientHeaders(held.headers));
      this.#owner.response.end(body);
      this.#owner.responseEnded(this);
    };
    // Always retry a HEAD request after a 503: it's a read, and no body says what went wrong.
    const isHead = this.#owner.response.req.method === "HEAD";
    const isRejection = isHead || (problem?.retryable === true && problem.outcome === undefined);
    const reason = problem?.code ?? `status ${held.status}`;
    const speaksOfNode = problem === null ? !isHead : concernsNode(problem.code);
    this.#settle(speaksOfNode ? { type: "failed", reason } : { type: "abandoned" });
    // SHARD_UNAVAILABLE isn't retried, because every other node would need the same shard.
    if (isRejection && problem?.code !== "SHARD_UNAVAILABLE")
      this.#owner.attemptEnded(this, { type: "rejected", relay });
    else relay();
  }

  #settle(outcome: Parameters<Picked["settle"]>[0]): void {
    if (this.#isSettled) return;
    this.#isSettled = true;
    this.picked.settle(outcome);
  }
}
