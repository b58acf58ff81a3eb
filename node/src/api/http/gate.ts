/**
 * What happens before a body is read: requests that must not be served are rejected here, while
 * they have cost nothing. Headers only; knows no route's meaning.
 */
import type { IncomingHttpHeaders } from "node:http";
import { lacksLength } from "@kvcluster/protocol";
import { ApiError, type Identity, type Service } from "../../service/index.ts";
import { type CertificateSource, certificateOf } from "../../tls/index.ts";
import type { Exchange, RawExchange } from "./exchange.ts";

interface GateSetup {
  readonly service: Service;
  readonly certificate: CertificateSource | null;
}

/** Finds out whose request it is, and counts it as one of theirs. @throws ApiError */
export function admit(setup: GateSetup, exchange: Exchange, request: RawExchange["request"]): void {
  const { route, socket: peer } = exchange;
  if (route === null || route.access === "public") return;
  if (lacksLength(request)) throw new ApiError("BAD_REQUEST", "Content-Length is missing");
  checkHeaders(request.headers, route.headerNames);
  const { gate, clients } = setup.service;
  const { access } = route;
  const identity = identify(setup, exchange, request.headers);
  exchange.identity = identity;
  // Also what a client may not have counts: it can ask for that without an end.
  exchange.client = clients.enter(identity);
  if (access !== "token") gate.authorizeVerb({ identity, peer }, access);
}

/** Any website can make a browser send requests, with the certificate of whoever visits it. */
function isOfBrowser(headers: IncomingHttpHeaders): boolean {
  return headers["origin"] !== undefined || headers["sec-fetch-site"] !== undefined;
}

export function identify(
  setup: GateSetup,
  exchange: Exchange,
  headers: IncomingHttpHeaders,
): Identity {
  const { gate } = setup.service;
  const { socket } = exchange;
  const { authorization } = headers;
  const needsToken = authorization !== undefined || isOfBrowser(headers);
  const certificate = needsToken ? null : certificateOf(socket, setup.certificate);
  if (certificate === null) return gate.authenticate(authorization, null, socket);
  try {
    return gate.authenticateCertificate(certificate, socket);
  } catch (error) {
    // It has expired, and clients show a new one only when they connect again.
    exchange.endConnection();
    throw error;
  }
}

/**
 * Headers that change what a request does. Ignoring one could overwrite or delete what its caller
 * wanted to protect, so a route must declare that it honors it. `If-Modified-Since` and `Range` are
 * not among them: a server without them answers with the complete value (RFC 9110 §13.1.3 and
 * §14.2).
 */
const meaningful = [
  "if-match",
  "if-none-match",
  "if-unmodified-since",
  "idempotency-key",
  "content-range",
] as const;

/**
 * @param honored headers of the list above that the route implements
 * @throws ApiError UNSUPPORTED_ENCODING, UNSUPPORTED_HEADER
 */
function checkHeaders(headers: IncomingHttpHeaders, honored: readonly string[]): void {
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
