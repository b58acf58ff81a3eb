/** Rejects requests whose headers ask for something that their route doesn't implement. */
import type { IncomingHttpHeaders } from "node:http";
import { lacksLength } from "@kvcluster/protocol";
import { ApiError } from "../../../service/index.ts";

/**
 * Rejects a request that lacks a needed length, or has headers that its route does not support.
 * @param honored the lower-case names of the headers that the route declares
 * @throws ApiError BAD_REQUEST, UNSUPPORTED_ENCODING, UNSUPPORTED_HEADER
 */
export function checkSupported(
  request: Parameters<typeof lacksLength>[0] & { readonly headers: IncomingHttpHeaders },
  honored: readonly string[],
): void {
  if (lacksLength(request)) throw new ApiError("BAD_REQUEST", "Content-Length is missing");
  rejectUnsupportedHeaders(request.headers, honored);
}

/**
 * Headers that change what a request does. Ignoring one could overwrite or delete what its caller
 * wanted to protect, so a route must declare that it honors it. `If-Modified-Since` and `Range` are
 * not among them: a server without them responds with the complete value (RFC 9110 §13.1.3 and
 * §14.2).
 */
const meaningful = [
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "idempotency-key",
  "content-range",
] as const;

function rejectUnsupportedHeaders(headers: IncomingHttpHeaders, honored: readonly string[]): void {
  const encoding = headers["content-encoding"];
  if (encoding !== undefined && encoding.toLowerCase() !== "identity") {
    const shown = encoding.slice(0, 32);
    throw new ApiError("UNSUPPORTED_ENCODING", `Content-Encoding ${shown} is not accepted`);
  }
  const transfer = headers["transfer-encoding"];
  if (transfer !== undefined && transfer.toLowerCase() !== "chunked") {
    const shown = transfer.slice(0, 32);
    throw new ApiError("UNSUPPORTED_ENCODING", `Transfer-Encoding ${shown} is not accepted`);
  }
  for (const name of meaningful) {
    if (headers[name] !== undefined && !honored.includes(name)) {
      throw new ApiError("UNSUPPORTED_HEADER", `this route doesn't support ${name}`);
    }
  }
}
