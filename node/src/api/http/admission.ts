/**
 * Admits a request by its headers alone: authentication, the client's limits and the route's verb.
 * This runs before the body is read, so a rejected request costs almost nothing.
 */
import type { IncomingHttpHeaders } from "node:http";
import { lacksLength } from "@kvcluster/protocol";
import { ApiError, type Identity, type Service } from "../../service/index.ts";
import { type CertificateSource, certificateOf } from "../../tls/index.ts";
import type { Exchange, RawExchange } from "./exchange.ts";

interface AdmissionSetup {
  readonly service: Service;
  readonly certificate: CertificateSource | null;
}

/** Authenticates a request and counts it toward its client's limits. @throws ApiError */
export function admit(
  setup: AdmissionSetup,
  exchange: Exchange,
  request: RawExchange["request"],
): void {
  const { route, socket: peer } = exchange;
  if (route === null || route.access === "public") return;
  if (lacksLength(request)) throw new ApiError("BAD_REQUEST", "Content-Length is missing");
  rejectUnsupportedHeaders(request.headers, route.headerNames);
  const { gate, clients, connections } = setup.service;
  const { access } = route;
  const identity = identify(setup, exchange, request.headers);
  exchange.identity = identity;
  connections.identified(peer, identity);
  // Forbidden requests count too, or a client could send them without limit.
  exchange.client = clients.enter(identity);
  if (access !== "token") gate.authorizeVerb({ identity, peer }, access);
}

/** Any website can make a browser send requests, with its visitor's client certificate. */
function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  return headers["origin"] !== undefined || headers["sec-fetch-site"] !== undefined;
}

export function identify(
  setup: AdmissionSetup,
  exchange: Exchange,
  headers: IncomingHttpHeaders,
): Identity {
  const { gate } = setup.service;
  const { socket } = exchange;
  const { authorization } = headers;
  const needsToken = authorization !== undefined || isFromBrowser(headers);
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

/**
 * @param honored headers of the list above that the route implements
 * @throws ApiError UNSUPPORTED_ENCODING, UNSUPPORTED_HEADER
 */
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
