/** Lets the pages of the origins in `cors.origins` call the API (Fetch standard, §3.3). */
import type { RequestListener } from "node:http";
import { headers } from "@kvcluster/protocol";
import cors from "cors";

/** How long a browser may cache a preflight response. */
const PREFLIGHT_SECONDS = 600;

/**
 * Wraps a listener so that it responds to these origins' preflight requests, and lets them read all
 * responses. It doesn't allow credentials such as client certificates, so a page needs a token.
 * It isn't a fastify plugin, because responses bypass fastify's reply.
 */
export function allowOrigins(origins: readonly string[], serve: RequestListener): RequestListener {
  if (origins.length === 0) return serve;
  const addHeaders = cors({
    origin: true,
    exposedHeaders: ["etag", "retry-after", "www-authenticate", ...Object.values(headers)],
    maxAge: PREFLIGHT_SECONDS,
  });
  return (request, response) => {
    if (!origins.includes(request.headers.origin ?? "")) serve(request, response);
    else addHeaders(request, response, () => serve(request, response));
  };
}
