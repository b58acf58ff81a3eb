/** Ids of requests: what a client gave, or one of our own. */
import { randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { REQUEST_ID_PATTERN } from "@kvcluster/protocol";

/** Ids of requests that bring none: unique over restarts, and cheap. */
export function requestIds(): (request: { readonly headers: IncomingHttpHeaders }) => string {
  const life = randomBytes(4).toString("hex");
  let count = 0;
  return (request) => {
    const given = request.headers["x-request-id"];
    if (typeof given === "string" && REQUEST_ID_PATTERN.test(given)) return given;
    count += 1;
    return `${life}-${count.toString(36)}`;
  };
}
