/**
 * A request's body in the balancer. A short one is buffered and can be sent any number of times. A
 * long one is streamed, and can't be resent once its first byte has been sent.
 */
import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";

export type UpstreamBody = Buffer | Readable | null;

export interface RequestBody {
  /** Whether the body can still be sent. False once a byte of a streamed body was read. */
  canSend(): boolean;
  /** Returns the request's body for one attempt to forward the request to a node. */
  open(): UpstreamBody;
}

const none: RequestBody = { canSend: () => true, open: () => null };

/** True for a request without a body: neither of the headers that announce one (RFC 9112 §6). */
function isBodiless(request: IncomingMessage): boolean {
  const length = request.headers["content-length"];
  const isEmpty = length === undefined || length === "0";
  return isEmpty && request.headers["transfer-encoding"] === undefined;
}

/** Returns the length of a body that is short enough to buffer, or null. */
function shortLength(request: IncomingMessage, bytesMax: number): number | null {
  const length = Number(request.headers["content-length"] ?? Number.NaN);
  return Number.isSafeInteger(length) && length <= bytesMax ? length : null;
}

/**
 * Passes a request's body to the callback: a long one at once as a stream, and a short one after
 * buffering it. The callback isn't called if the client disconnects first.
 */
export function takeBody(
  request: IncomingMessage,
  bytesMax: number,
  then: (body: RequestBody) => void,
): void {
  if (isBodiless(request)) {
    then(none);
  } else if (shortLength(request, bytesMax) === null) {
    then(streamed(request));
  } else {
    collect(request, then);
  }
}

function collect(request: IncomingMessage, then: (body: RequestBody) => void): void {
  const chunks: Buffer[] = [];
  request.on("data", (chunk: Buffer) => chunks.push(chunk));
  request.once("end", () => {
    const [first] = chunks;
    const bytes = chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks);
    then({ canSend: () => true, open: () => bytes });
  });
}

function streamed(request: IncomingMessage): RequestBody {
  let isStarted = false;
  /** Each attempt gets its own stream, because a failed attempt destroys it even if it's unread. */
  const open = (): Readable => {
    const onData = (chunk: Buffer): void => {
      if (!body.push(chunk)) request.pause();
    };
    const onEnd = (): void => void body.push(null);
    const pull = (): void => {
      if (body.destroyed) return;
      if (!isStarted) request.on("data", onData).once("end", onEnd);
      isStarted = true;
      request.resume();
    };
    const body = new Readable({
      // Defer reading, as undici calls `read(0)` even for a request that it never sends.
      read: () => queueMicrotask(pull),
      // If the node responds early, as with 413, read and discard the rest of the client's upload,
      // so that the client gets the response and can reuse its connection.
      destroy: (error, done) => {
        request.off("data", onData).off("end", onEnd);
        if (isStarted) request.resume();
        done(error);
      },
    });
    return body;
  };
  return { canSend: () => !isStarted, open };
}
