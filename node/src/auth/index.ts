// Exports of access control: what the API and the composition root may use.

export { AuditFileError, type AuditLog, openAuditLog } from "./audit/open-audit.ts";
export { type Auth, type AuthStats, openAuth, TOKEN_CHARS_MAX } from "./auth.ts";
export { readSecretFile } from "./auth-files.ts";
export { AuthConfigurationError, type AuthFailureReason, authFailureReasons } from "./reasons.ts";
export { mintOwnToken } from "./tokens/own-token.ts";
