/** A node's configuration: settings from a file, the environment and flags, and derived values. */
import type { Config } from "./load.ts";

export { portOf } from "./conflicts.ts";
export { type Config, ConfigError, effectiveConfig, effectiveTuning, loadConfig } from "./load.ts";
export { renderConfigReference } from "./reference.ts";
export { algorithms } from "./schema.ts";
export { settings } from "./settings.ts";
export { TUNING_FLAG, tuningRules } from "./tuning.ts";

export type AuditConfig = Config["audit"];
export type AuthConfig = Config["auth"];
/** An auth key entry: one key with its algorithm, or an issuer's key set in a file or at a URL. */
export type AuthKeyConfig = AuthConfig["keys"][number];
export type AuthAlgorithm = NonNullable<AuthKeyConfig["algorithm"]>;
export type LimitsConfig = Config["limits"];
export type PeerTlsConfig = Config["peers"]["tls"];
export type TimeoutsConfig = Config["timeouts"];
export type TlsConfig = Config["tls"];
export type TlsMode = TlsConfig["mode"];
