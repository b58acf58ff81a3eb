/** `Idempotency-Key`: a request takes effect once, however often it is retried. */
import type { IncomingHttpHeaders } from "node:http";
import Type, { type TProperties } from "typebox";
import type { Context } from "../../../service/index.ts";
import type { Target } from "./target.ts";

/** The schema of the Idempotency-Key header, for routes that can be retried safely. */
export const idempotencyHeaders: TProperties = {
  "Idempotency-Key": Type.String({
    description: "Identifies the request. A retry has no effect and gets the same response",
    // The key may be quoted, as in the IETF draft, or bare, as most clients send it.
    pattern: String.raw`^(?:"[\x20\x21\x23-\x5b\x5d-\x7e]{1,128}"|[\w.:~+/=-]{1,128})$`,
    patternErrorMessage:
      "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -",
  }),
};

const noKey: Pick<Context, "idempotency"> = {};

/** Reports whether a parameter identifies the request. A retry may have another timeout. */
function isPartOfRequest(parameter: string): boolean {
  return !/^timeout(=|$)/.test(parameter);
}

/** Returns a validated request's idempotency key, with the data that identifies the request. */
export function readIdempotency(
  method: string,
  target: Target,
  { headers, body }: { readonly headers: IncomingHttpHeaders; readonly body: Uint8Array },
): Pick<Context, "idempotency"> {
  const header = headers["idempotency-key"];
  if (header === undefined) return noKey;
  const text = String(header);
  const key = text.startsWith('"') ? text.slice(1, -1) : text;
  const query = target.query.split("&").filter(isPartOfRequest);
  const conditions = [headers["if-match"] ?? null, headers["if-none-match"] ?? null];
  const parameters = JSON.stringify([method, target.route, target.key, query, conditions]);
  return { idempotency: { key, parameters, body } };
}
