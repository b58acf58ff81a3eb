/**
 * What the `kv` command shares with the library. It isn't part of the published package.
 *
 * Every run of `kv` loads this, so it must not import the client itself, undici or the schemas.
 */
export { createTokenSource, readPassword, withoutLineBreak } from "./credentials.ts";
export { fromBase64, textOf, toBase64 } from "./encoding.ts";
export { KVClientError, UnknownOutcomeError } from "./errors.ts";
export { secure } from "./http/secure.ts";
export { pause, TIMER_MS_MAX } from "./pause.ts";
