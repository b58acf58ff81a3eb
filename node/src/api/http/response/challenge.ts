/** The WWW-Authenticate header of a rejection (RFC 6750 §3). Says no more than the error code. */
import type { ErrorCode } from "@kvcluster/protocol";

const REALM = 'Bearer realm="kvcluster"';

/** The header's value for an error code; null when the code needs none. */
export function challengeFor(code: ErrorCode): string | null {
  switch (code) {
    case "UNAUTHENTICATED":
      // RFC 6750 §3.1: a request without credentials gets no error attribute.
      return REALM;
    case "TOKEN_INVALID":
    case "TOKEN_EXPIRED":
    case "TOKEN_NOT_YET_VALID":
      return `${REALM}, error="invalid_token"`;
    case "FORBIDDEN":
      return `${REALM}, error="insufficient_scope"`;
    default:
      return null;
  }
}
