/** How long the body of a request may be, by route. */
import type { LimitsConfig } from "../../../config/index.ts";
import { ApiError } from "../../../service/index.ts";
import type { Route } from "../route.ts";

/** Bodies of routes that take none are read and forgotten up to so many bytes. */
const IGNORED_BODY_BYTES_MAX = 1024;

/** @param route null when none was found */
export function bodyBytesMax(route: Route | null, limits: LimitsConfig): number {
  switch (route?.body) {
    case "value":
      return limits.valueBytesMax;
    case "json":
      return limits.bodyBytesMax;
    case "none":
    case undefined:
      return IGNORED_BODY_BYTES_MAX;
  }
}

/** The rejection of a longer one. */
export function tooLong(route: Route | null, bytesMax: number): ApiError {
  return route?.body === "value"
    ? new ApiError("VALUE_TOO_LARGE", `the value is longer than ${bytesMax} bytes`)
    : new ApiError("BODY_TOO_LARGE", `the body is longer than ${bytesMax} bytes`);
}
