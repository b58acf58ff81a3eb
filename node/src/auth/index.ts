/**
 * Access control: JWT and certificate authentication (tokens/), authorization by key prefix
 * (policies/), and the tamper-evident audit log (audit/). It implements the service's `Authorizer`
 * and `Audit` ports.
 */

export { AuditFileError, type AuditLog, openAuditLog } from "./audit/open-audit.ts";
export { type Auth, type AuthStats, openAuth } from "./auth.ts";
export { AuthConfigurationError, type AuthFailureReason, authFailureReasons } from "./failures.ts";
export { mintOwnToken } from "./tokens/own-token.ts";
