/** `Idempotency-Key`: the request takes effect once, however often it arrives. */
import type { IncomingHttpHeaders } from "node:http";
import { ApiError, type Caller } from "../../../service/index.ts";
import type { Target } from "./target.ts";

/** In quotes, as the IETF's draft has it, or a plain word, as most clients send it. */
const KEY_PATTERN = /^(?:"([\x20\x21\x23-\x5b\x5d-\x7e]{1,128})"|([\w.:~+/=-]{1,128}))$/;

const noKey: Pick<Caller, "idempotency"> = {};

/** A copy of the request may have another deadline. */
function isPartOfRequest(parameter: string): boolean {
  return !/^timeout(=|$)/.test(parameter);
}

/** @throws ApiError INVALID_HEADER */
export function readIdempotency(
  method: string,
  target: Target,
  { headers, body }: { readonly headers: IncomingHttpHeaders; readonly body: Uint8Array },
): Pick<Caller, "idempotency"> {
  const header = headers["idempotency-key"];
  if (header === undefined) return noKey;
  const found = KEY_PATTERN.exec(String(header));
  const key = found?.[1] ?? found?.[2];
  if (key === undefined) {
    const rule = "1 to 128 characters in quotes, or letters, digits and any of . _ : ~ + / = -";
    throw new ApiError("INVALID_HEADER", `Idempotency-Key must have ${rule}`);
  }
  const query = target.query.split("&").filter(isPartOfRequest);
  const conditions = [headers["if-match"] ?? null, headers["if-none-match"] ?? null];
  const asks = JSON.stringify([method, target.route, target.key, query, conditions]);
  return { idempotency: { key, asks, body } };
}
