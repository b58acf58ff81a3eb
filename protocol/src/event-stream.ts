/** How nodes and the balancer report errors as Server-Sent Events (WHATWG HTML, §9.2). */
import { type ErrorCode, errorInfo } from "./errors.ts";

/** Events are always UTF-8, but Python's `requests` assumes Latin-1 unless it's told. */
export const EVENT_STREAM_MEDIA_TYPE = "text/event-stream; charset=utf-8";

/**
 * Returns the last event of a watch that has failed. An EventSource reconnects a second later.
 * @param problem a problem document, as JSON on one line
 */
export function errorEventOf(problem: string): string {
  return `retry: 1000\nevent: error\ndata: ${problem}\n\n`;
}

/**
 * Reports whether a request must be rejected with status 200 and an error event. Any other status
 * closes an EventSource for good, which is wrong if a retry can succeed.
 */
export function needsErrorEvent(
  request: {
    readonly url?: string | undefined;
    readonly headers: Readonly<Record<string, unknown>>;
  },
  code: ErrorCode,
): boolean {
  return (
    String(request.headers["accept"]).startsWith("text/event-stream") &&
    request.url?.split("?")[0] === "/v1/watch" &&
    errorInfo(code).retryable
  );
}
