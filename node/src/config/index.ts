/** Exports of the configuration: one typed schema, loaded from file, environment and flags. */
export { algorithms } from "./auth-schema.ts";
export { ConfigError, effectiveConfig, loadConfig } from "./load.ts";
export { renderConfigReference } from "./reference.ts";
export { type Setting, settings } from "./settings.ts";
export type {
  AuditConfig,
  AuthAlgorithm,
  AuthConfig,
  AuthKeyConfig,
  Config,
  LimitsConfig,
  LogLevel,
  PeerTlsConfig,
  TimeoutsConfig,
  TlsConfig,
  TlsMode,
} from "./types.ts";
