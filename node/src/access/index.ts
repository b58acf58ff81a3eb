// Exports of access control: what the API and the composition root may use.

export { type Auth, type AuthStats, openAuth, tokenCharsMax } from "./auth.ts";
export { readSecretFile } from "./auth-files.ts";
export { mintOwnToken } from "./own-token.ts";
export { AuthConfigurationError, type AuthFailureReason, authFailureReasons } from "./reasons.ts";
